package hub

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"tripod.dev/tripod/hub/store/dbfile"
)

// ownFiles are what a member makes in its data folder, but for the audit log and the lock.
var ownFiles = []string{"store", "store.before-incarnation-*", "pki", viewFolder, terminalFolder, "admin.kubeconfig", "apiserver/audit/policy.yaml"}

// Erase names the data and keys of a member that does not run, and deletes them if confirmed.
// It refuses while the member's data hold a Dataset or a Cluster.
func Erase(_ context.Context, config Config, confirmed bool, out io.Writer) error {
	lock, err := lockDataDirectory(config.DataDir)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }() // nothing is written to it
	for _, resource := range []string{"datasets", "clusters"} {
		names, err := dbfile.LiveKeys(filepath.Join(config.DataDir, "store", "db"), "/registry/tripod.dev/"+resource+"/")
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if len(names) > 0 {
			return fmt.Errorf(
				"nothing was erased, because the hub still has %d %s (%s). To erase the whole hub, start its members and run `tripodctl remove hub` first. "+
					"To erase only this member, empty directory %s manually",
				len(names), resource, strings.Join(names[:min(5, len(names))], ", "), config.DataDir)
		}
	}
	for _, pattern := range ownFiles {
		names, _ := fs.Glob(os.DirFS(config.DataDir), pattern) // the patterns are well-formed
		for _, name := range names {
			path := filepath.Join(config.DataDir, name)
			fmt.Fprintln(out, "delete", path)
			if !confirmed {
				continue
			}
			if err := os.RemoveAll(path); err != nil {
				return err
			}
		}
	}
	fmt.Fprintf(out, "Not erased (keep or delete them yourself): the audit log, backups, the configuration file and %s.\n", config.HubTokenFile)
	if !confirmed {
		fmt.Fprintln(out,
			"Nothing was changed. Add --yes to erase this hub member's data. Before you do, copy the pki directory, "+
				"which holds the keys that decrypt your backups.")
		return nil
	}
	return os.Remove(lock.Name())
}
