package postgresql

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"tripod.dev/tripod/failover/guard/internal/dirmode"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/failover/guard/internal/passwd"
)

// claim makes the volume fit for the database's user. A storage class may hand out a volume that
// only root enters, and a pod's fsGroup opens files to the group that PostgreSQL wants private.
func (p *volumeFiles) claim() error {
	if err := p.checkOwner(); err != nil {
		return err
	}
	dirmode.UndoFSGroup(p.data())
	var errs []error
	for path, mode := range map[string]fs.FileMode{p.data(): 0o700, p.volume.Path("run"): 0o700, p.passfile(): 0o600, p.served(): 0o600} {
		if info, err := os.Stat(path); err == nil && info.Mode()&0o027 != 0 {
			errs = append(errs, nofollow.Chmod(path, mode))
		}
	}
	uid, gid := os.Geteuid(), os.Getegid()
	if user := p.cfg.User; user != nil {
		uid, gid = int(user.Uid), int(user.Gid)
	}
	for _, directory := range append(dirmode.ParentsOnClaim(p.volume.Path()), p.volume.Path(), p.volume.Path("tripod")) {
		errs = append(errs, dirmode.AllowTraversal(directory))
	}
	if _, err := passwd.Ensure(uid, gid, "postgres"); os.Getenv("NSS_WRAPPER_PASSWD") == "" { // nss_wrapper can supply the name instead.
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// checkOwner explains what PostgreSQL would refuse at its start. Only root could change the owner.
func (p *volumeFiles) checkOwner() error {
	var data syscall.Stat_t
	if syscall.Stat(p.data(), &data) == nil && os.Geteuid() != 0 && int(data.Uid) != os.Geteuid() {
		return fmt.Errorf("the data directory %s belongs to UID %d, but tripod-guard runs as UID %d. Set the container's runAsUser to %[2]d, "+
			"or change the owner of the volume's files, as docs/non-root.md describes", p.data(), data.Uid, os.Geteuid())
	}
	return nil
}
