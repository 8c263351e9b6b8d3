package process

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// minLandlockABI (Linux 6.2) is the first version that controls truncation.
	minLandlockABI = 3
	// signalScopeABI (Linux 6.12) is the first version that controls signals.
	signalScopeABI = 6

	readAccess = unix.LANDLOCK_ACCESS_FS_READ_FILE
	// fileAccess are the permissions that a rule for a file other than a directory may have.
	fileAccess  = readAccess | unix.LANDLOCK_ACCESS_FS_WRITE_FILE | unix.LANDLOCK_ACCESS_FS_TRUNCATE
	writeAccess = unix.LANDLOCK_ACCESS_FS_WRITE_FILE | unix.LANDLOCK_ACCESS_FS_TRUNCATE | unix.LANDLOCK_ACCESS_FS_REFER |
		unix.LANDLOCK_ACCESS_FS_REMOVE_DIR | unix.LANDLOCK_ACCESS_FS_REMOVE_FILE | unix.LANDLOCK_ACCESS_FS_MAKE_DIR |
		unix.LANDLOCK_ACCESS_FS_MAKE_REG | unix.LANDLOCK_ACCESS_FS_MAKE_SOCK | unix.LANDLOCK_ACCESS_FS_MAKE_FIFO | unix.LANDLOCK_ACCESS_FS_MAKE_SYM
)

// LandlockAvailable reports whether the kernel and the container's seccomp profile support Sandbox.Landlock.
func LandlockAvailable() bool { return landlockABI() >= minLandlockABI }

func landlockABI() int {
	version, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_VERSION)
	if errno != 0 {
		return 0
	}
	return int(version)
}

// enforceLandlock restricts the calling thread.
func (b *Sandbox) enforceLandlock() error {
	attributes := unix.LandlockRulesetAttr{Handled_access_fs: readAccess | writeAccess}
	if landlockABI() >= signalScopeABI {
		attributes.Scoped = unix.LANDLOCK_SCOPE_SIGNAL
	}
	fd, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, uintptr(unsafe.Pointer(&attributes)), unsafe.Sizeof(attributes), 0)
	if errno != 0 {
		return errno
	}
	defer unix.Close(int(fd))
	rules := ruleset(fd)
	err := errors.Join(rules.allowExcept("/", readAccess, resolve(b.Secret...)), rules.allowExcept("/", writeAccess, resolve(b.State)))
	entries, _ := os.ReadDir(b.State) // If the directory is unreadable, its subdirectories stay read-only.
	for _, entry := range entries {
		if entry.IsDir() {
			err = errors.Join(err, rules.allow(filepath.Join(b.State, entry.Name()), writeAccess))
		}
	}
	if err != nil {
		return err
	}
	if _, _, errno := unix.Syscall(unix.SYS_LANDLOCK_RESTRICT_SELF, fd, 0, 0); errno != 0 {
		return errno
	}
	return nil
}

// resolve returns absolute paths without symbolic links. It leaves a path that does not exist unresolved.
func resolve(paths ...string) (resolved []string) {
	for _, path := range paths {
		path, _ = filepath.Abs(path) // It fails only without a working directory.
		if target, err := filepath.EvalSymlinks(path); err == nil {
			path = target
		}
		resolved = append(resolved, path)
	}
	return resolved
}

// ruleset is the file descriptor of a Landlock ruleset.
type ruleset uintptr

// allowExcept allows access to everything below path but the excluded directories. Landlock has no
// deny rules, so it adds a rule for each sibling of an excluded directory and of its ancestors.
func (r ruleset) allowExcept(path string, access uint64, excluded []string) error {
	if slices.Contains(excluded, path) {
		return nil
	}
	if !slices.ContainsFunc(excluded, func(e string) bool { return strings.HasPrefix(e, strings.TrimSuffix(path, "/")+"/") }) {
		return r.allow(path, access)
	}
	entries, err := os.ReadDir(path)
	err = ignoreInaccessible(err)
	for _, entry := range entries {
		err = errors.Join(err, r.allowExcept(filepath.Join(path, entry.Name()), access, excluded))
	}
	return err
}

// allow does not follow a symbolic link, whose target may be excluded.
func (r ruleset) allow(path string, access uint64) error {
	file, err := os.OpenFile(path, unix.O_PATH|unix.O_NOFOLLOW, 0)
	if err != nil {
		return ignoreInaccessible(err)
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil || info.Mode()&fs.ModeSymlink != 0 {
		return ignoreInaccessible(err)
	}
	if !info.IsDir() {
		access &= fileAccess
	}
	rule := unix.LandlockPathBeneathAttr{Allowed_access: access, Parent_fd: int32(file.Fd())}
	if _, _, errno := unix.Syscall6(unix.SYS_LANDLOCK_ADD_RULE, uintptr(r), unix.LANDLOCK_RULE_PATH_BENEATH, uintptr(unsafe.Pointer(&rule)), 0, 0, 0); errno != 0 {
		return &fs.PathError{Op: "landlock_add_rule", Path: path, Err: errno}
	}
	return nil
}

func ignoreInaccessible(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return err
}
