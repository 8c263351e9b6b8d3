package effector_test

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// arbitraryUID has no entry in /etc/passwd, like a UID that OpenShift assigns. It is also the pod's fsGroup.
const arbitraryUID = 1000680000

var allNonRoot = flag.Int("guard-uid", 0, "run every guard as this UID instead of root; tests that act as root or postgres on a volume may fail")

// asUser returns the command that starts the guard as the center's UID, in the way that a kubelet would.
// The command must run in a new mount namespace.
func (f *fleet) asUser(c *center) []string {
	if c.uid == 0 {
		return nil
	}
	passwd := filepath.Join(c.dir, "passwd")
	must(f.t, os.WriteFile(passwd, []byte("root:x:0:0::/:\n"), 0o666)) // The tests log in to MySQL as UID 0.
	must(f.t, os.Chmod(passwd, 0o666))
	must(f.t, applyFSGroup(f.volume(c.name), arbitraryUID))
	return []string{"sh", "-c", `mount --bind "$0" /etc/passwd && exec "$@"`, passwd,
		"setpriv", fmt.Sprint("--reuid=", c.uid), "--regid=0", fmt.Sprint("--groups=", arbitraryUID), "--bounding-set=-all"}
}

// applyFSGroup changes a volume as the kubelet does with fsGroupChangePolicy Always.
func applyFSGroup(volume string, group int) error {
	return filepath.Walk(volume, func(path string, info fs.FileInfo, err error) error {
		if err != nil || info.Mode()&fs.ModeSymlink != 0 {
			return err
		}
		mode := info.Mode() | 0o660
		if info.IsDir() {
			mode |= 0o110 | fs.ModeSetgid
		}
		if err := syscall.Chown(path, -1, group); err != nil {
			return err
		}
		return os.Chmod(path, mode)
	})
}

// withoutRoot makes every guard run as arbitraryUID from its next start.
func (f *fleet) withoutRoot() *fleet {
	for _, c := range f.centers {
		c.uid = arbitraryUID
	}
	return f
}

// changeOver restarts a guard as another user, after it has handed the whole volume to that user.
func (f *fleet) changeOver(name string) {
	f.powerOff(name)
	must(f.t, filepath.WalkDir(f.volume(name), func(path string, _ fs.DirEntry, _ error) error { return os.Lchown(path, arbitraryUID, -1) }))
	f.centers[name].uid = arbitraryUID
	f.comeBack(name)
}
