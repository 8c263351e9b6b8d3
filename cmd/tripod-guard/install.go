package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
)

func installCommand() *cobra.Command {
	return &cobra.Command{
		Use: "install DEST", Short: "Copy this binary to DEST, and create an empty passwd file beside it, for use in an init container",
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return install(args[0]) },
	}
}

func install(dest string) error {
	if info, err := os.Stat(dest); err == nil && info.IsDir() {
		dest = filepath.Join(dest, "tripod-guard")
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	in, err := os.Open(self)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(dest+".new", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o755)
	if err != nil {
		return fmt.Errorf("cannot copy the tripod-guard binary to %s: %w", dest, err)
	}
	_, err = io.Copy(out, in)
	if err = errors.Join(err, out.Chmod(0o755), out.Close()); err != nil {
		return fmt.Errorf("cannot copy the tripod-guard binary to %s: %w", dest, err)
	}
	return errors.Join(os.Rename(dest+".new", dest), createPasswd(filepath.Join(filepath.Dir(dest), "passwd")))
}

// createPasswd creates the file that a pod can mount at /etc/passwd, so that the guard can name its user
// on a read-only root file system. That user may differ from the init container's.
func createPasswd(path string) error {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o666)
	if errors.Is(err, fs.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	return errors.Join(file.Chmod(0o666), file.Close())
}

// lowerUser takes a name or UID:GID, and is nil when the guard has no privileges to drop. The user
// keeps the groups that the pod has given the guard, but for root's.
func lowerUser(name string) (*syscall.Credential, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	ids := name
	if !strings.Contains(name, ":") {
		u, err := user.Lookup(name)
		if err != nil {
			return nil, fmt.Errorf("cannot look up the database's operating system user (set --user to a name or to UID:GID): %w", err)
		}
		ids = u.Uid + ":" + u.Gid
	}
	var c syscall.Credential
	if _, err := fmt.Sscanf(ids+"\n", "%d:%d\n", &c.Uid, &c.Gid); err != nil || c.Uid == 0 {
		return nil, fmt.Errorf("--user is %q, but must be the name or UID:GID of a user other than root", name)
	}
	groups, err := os.Getgroups()
	for _, group := range groups {
		if group != 0 {
			c.Groups = append(c.Groups, uint32(group))
		}
	}
	return &c, err
}
