package postgresql

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"tripod.dev/tripod/failover/guard/internal/dirmode"
	"tripod.dev/tripod/failover/guard/internal/passwd"
)

// claim makes the volume fit for the database's user. A storage class may hand out a volume that
// only root enters, and a pod's fsGroup opens files to the group that PostgreSQL wants private.
func (p *place) claim() error {
	if err := p.checkOwner(); err != nil {
		return err
	}
	errs := []error{dirmode.UndoFSGroup(p.data())}
	for path, mode := range map[string]fs.FileMode{p.data(): 0o700, p.volume.Path("run"): 0o700, p.passfile(): 0o600, p.served(): 0o600} {
		if info, err := os.Stat(path); err == nil && info.Mode()&0o027 != 0 {
			errs = append(errs, os.Chmod(path, mode))
		}
	}
	uid, gid := os.Geteuid(), os.Getegid()
	if user := p.cfg.User; user != nil {
		uid, gid = int(user.Uid), int(user.Gid)
	}
	for _, directory := range append(dirmode.ParentsOnClaim(p.volume.Path()), p.volume.Path(), p.volume.Path("tripod")) {
		errs = append(errs, dirmode.AllowTraversal(directory))
	}
	_, err := passwd.Ensure(uid, gid, "postgres")
	return errors.Join(append(errs, err)...)
}

// checkOwner explains what PostgreSQL would refuse at its start. Only root could change the owner.
func (p *place) checkOwner() error {
	if info, err := os.Stat(p.data()); err == nil && os.Geteuid() != 0 && dirmode.Owner(info) != os.Geteuid() {
		return fmt.Errorf("the data directory %s belongs to UID %d, but tripod-guard runs as UID %d. Set the container's runAsUser to %[2]d, "+
			"or change the owner of the volume's files, as docs/non-root.md describes", p.data(), dirmode.Owner(info), os.Geteuid())
	}
	return nil
}
