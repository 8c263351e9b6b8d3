package lab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/internal/volume"
	"tripod.dev/tripod/test/multikind/machine"
)

// detachTimeout is how long a boot waits for the loop device of the previous boot to be detached.
const detachTimeout = time.Minute

// diskLink is the symbolic link in a node's directory through which the host reaches the node's
// disk. It exists only while the node has power, because the disk is mounted only inside the node.
const diskLink = "disk"

// diskShortcuts are symbolic links in a node's directory, with their targets.
var diskShortcuts = map[string]string{"tmp": diskLink + "/tmp", "lib/tripod-hub": "../" + diskLink + "/lib/tripod-hub"}

// attachDisk returns a loop device with the node's disk. The image is in the directory lib, so removing lib erases the node.
func (l *Lab) attachDisk(ctx context.Context, node center.Plan) (*os.File, error) {
	for link, target := range diskShortcuts {
		path := l.path(node.Name, link)
		if err := os.Symlink(target, path); err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, fmt.Errorf("link to the disk of %s: %w", node.Name, err)
		}
		if _, err := os.Readlink(path); err != nil {
			return nil, fmt.Errorf("lab %s was created by a version whose nodes had no disk image; run multikind down first", l.name)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, detachTimeout)
	defer cancel()
	return volume.Disk{Image: l.path(node.Name, "lib", "disk.img"), Node: node.Address.String(), Toolbox: l.state.Toolbox}.Attach(ctx)
}

// linkDisk makes the disk of a running node reachable from the node's directory.
func (l *Lab) linkDisk(b *box) error {
	link, root := l.path(b.plan.Name, diskLink), b.root(machine.DiskDir)
	if _, err := os.Stat(root); err != nil {
		return fmt.Errorf("%s has mounted no disk; run multikind down and make build: %w", b.plan.Name, err)
	}
	if err := os.Symlink(root, link); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("link to the disk of %s: %w", b.plan.Name, err)
	}
	return os.MkdirAll(root+"/lib/tripod-hub", 0o700)
}

// filesystems returns those that a node has mounted from its own devices. A node without power has none.
func (l *Lab) filesystems(node center.Plan) ([]volume.Filesystem, error) {
	pid, err := l.findInit(node)
	if err != nil || pid == 0 {
		return nil, err
	}
	return volume.Filesystems(pid, node.Address.String())
}

// discardUnsyncedWrites crashes the file systems of a frozen node. Otherwise the kernel would
// write their dirty pages when the node's processes are killed and its mounts are removed.
func (l *Lab) discardUnsyncedWrites(node center.Plan) error {
	filesystems, err := l.filesystems(node)
	for _, filesystem := range filesystems {
		err = errors.Join(err, filesystem.Crash())
	}
	if err := errors.Join(err, os.RemoveAll(l.path(node.Name, diskLink))); err != nil {
		return fmt.Errorf("discard the unsynced writes of %s: %w", node.Name, err)
	}
	return nil
}

// slowDiskWrites is how many writes a second a slow disk accepts, so an fdatasync waits at least 50 ms.
const slowDiskWrites = 20

// limitDisks bounds the writes a second of everything that runs on the nodes now. A
// container that starts later is not bounded. Zero is no bound.
func (l *Lab) limitDisks(nodes []center.Plan, writes int) error {
	for _, node := range nodes {
		filesystems, err := l.filesystems(node)
		if err != nil {
			return err
		}
		for _, filesystem := range filesystems {
			if err := node.Cgroup.LimitWrites(filesystem.Device(), writes); err != nil {
				return err
			}
		}
	}
	return nil
}
