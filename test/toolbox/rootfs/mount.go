package rootfs

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Mount puts the toolbox in the place of /usr and /etc, read-only. The caller must have a mount namespace of
// its own, from which no mount propagates to the host.
func (r Root) Mount() error {
	for _, name := range []string{"bin", "sbin", "lib", "lib64"} {
		// These are directories only on a host without a merged /usr.
		if info, err := os.Lstat("/" + name); err == nil && info.IsDir() {
			if err := bind(r.Path("usr/"+name), "/"+name); err != nil {
				return err
			}
		}
	}
	if err := bind(r.Path("etc"), "/etc"); err != nil {
		return err
	}
	return bind(r.Path("usr"), "/usr")
}

func bind(source, target string) error {
	for _, flags := range []uintptr{unix.MS_BIND, unix.MS_BIND | unix.MS_REMOUNT | unix.MS_RDONLY} {
		if err := unix.Mount(source, target, "", flags, ""); err != nil {
			return fmt.Errorf("mount %s on %s: %w", source, target, err)
		}
	}
	return nil
}

// MountForTests is Mount for a process that still needs the host's name servers, trusted
// certificates and Go toolchain. The host's /usr remains visible at /usr/host.
func (r Root) MountForTests() error {
	kept := map[string][]string{
		hostUsr:           {"/usr"},
		"etc/hosts":       {"/etc/hosts"},
		"etc/resolv.conf": {"/etc/resolv.conf"},
		certificates:      {os.Getenv("SSL_CERT_FILE"), "/" + certificates, "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"},
	}
	clones := map[string]int{}
	for target, sources := range kept {
		for _, source := range sources {
			if _, err := os.Stat(source); err != nil {
				continue
			}
			clone, err := unix.OpenTree(unix.AT_FDCWD, source, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_RECURSIVE)
			if err != nil {
				return fmt.Errorf("keep %s visible: %w", source, err)
			}
			defer unix.Close(clone)
			clones["/"+target] = clone
			break
		}
	}
	if err := r.Mount(); err != nil {
		return err
	}
	for target, clone := range clones {
		if err := unix.MoveMount(clone, "", unix.AT_FDCWD, target, unix.MOVE_MOUNT_F_EMPTY_PATH); err != nil {
			return fmt.Errorf("mount the host's %s: %w", target, err)
		}
	}
	return nil
}
