// Package cgroup creates, freezes, kills and removes the cgroup of one node, on cgroup v2 or v1. The
// group is also the lab's record of the node's processes. On v1 the same path exists in every
// hierarchy, because a kubelet wants its root in all of them.
package cgroup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	mountPoint = "/sys/fs/cgroup"
	// system is the child that holds a center's own processes; its pods are beside it.
	system = "system"
	poll   = 2 * time.Millisecond
)

// Group is a center's path below every hierarchy's mount point, such as
// "tripod-lab-default/north-1".
type Group string

// parents keeps one center's Remove from taking the lab's group while another center's Make has
// put nothing into it yet. Other processes are kept out by the lab's lock.
var parents sync.Mutex

// Make creates the group in all hierarchies. It may be repeated.
func (g Group) Make() error {
	parents.Lock()
	defer parents.Unlock()
	v, err := current()
	if err != nil {
		return err
	}
	parts := append(strings.Split(string(g), "/"), system)
	for _, directory := range v.hierarchies {
		for depth, part := range parts {
			directory = filepath.Join(directory, part)
			err := os.Mkdir(directory, 0o755)
			if err == nil || errors.Is(err, fs.ErrExist) {
				err = v.prepare(directory, depth == len(parts)-1)
			}
			// A group weighs as much as one process outside of it; a lab is several machines.
			if err == nil && depth == 0 && exists(directory, v.weightFile) {
				err = set(directory, v.weightFile, v.labWeight)
			}
			if err != nil {
				return fmt.Errorf("create cgroup %s: %w", directory, err)
			}
		}
	}
	return nil
}

// Add moves the host process pid into the group's system part.
func (g Group) Add(pid int) error {
	v, err := current()
	if err != nil {
		return err
	}
	for _, hierarchy := range v.hierarchies {
		if err := set(filepath.Join(g.in(hierarchy), system), "cgroup.procs", strconv.Itoa(pid)); err != nil {
			return fmt.Errorf("join cgroup: %w", err)
		}
	}
	return nil
}

// Processes returns the host process numbers of everything in the group, pods
// included. A group that does not exist has none.
func (g Group) Processes() ([]int, error) {
	v, err := current()
	if err != nil {
		return nil, err
	}
	var pids []int
	err = eachGroup(g.in(v.freezer), func(directory string) error {
		own, err := processes(directory)
		pids = append(pids, own...)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list cgroup: %w", err)
	}
	return pids, nil
}

// processes returns those of one group, without its children's.
func processes(directory string) (pids []int, err error) {
	content, err := os.ReadFile(filepath.Join(directory, "cgroup.procs"))
	for field := range strings.FieldsSeq(string(content)) {
		// On v2 a process that is outside of this PID namespace, or is being reaped, is listed as 0.
		if pid, _ := strconv.Atoi(field); pid > 0 {
			pids = append(pids, pid)
		}
	}
	return pids, ignoreGone(err)
}

// Freeze stops every process of the group from running, all at once, and returns
// when the kernel says that none runs any more or the context ends.
func (g Group) Freeze(ctx context.Context) error {
	v, err := current()
	if err != nil {
		return err
	}
	if err := setIfPresent(g.in(v.freezer), v.freezeFile, v.frozen); err != nil {
		return err
	}
	return until(ctx, func() (bool, error) {
		state, err := os.ReadFile(filepath.Join(g.in(v.freezer), v.stateFile))
		return err != nil || slices.Contains(strings.Split(string(state), "\n"), v.frozenState), ignoreGone(err)
	})
}

// Thaw lets the processes of a frozen group go on.
func (g Group) Thaw() error {
	v, err := current()
	if err != nil {
		return err
	}
	return setIfPresent(g.in(v.freezer), v.freezeFile, v.thawed)
}

// LimitWrites bounds the writes a second to the disk MAJOR:MINOR, separately for each group
// at or below g that has processes now; 0 lifts the bound. A group that does not exist needs none.
func (g Group) LimitWrites(device string, perSecond int) error {
	v, err := current()
	if err != nil {
		return err
	}
	err = eachGroup(g.in(v.io), func(directory string) error {
		if perSecond == 0 {
			return setIfPresent(directory, v.throttleFile, v.throttle(device, 0))
		}
		// On v2 the limit of an inner group would be shared by all groups below it.
		if pids, err := processes(directory); err != nil || len(pids) == 0 {
			return err
		}
		err := write(directory, v.throttleFile, v.throttle(device, perSecond))
		if err != nil && exists(directory, "cgroup.procs") {
			return fmt.Errorf("%w; this fault needs the cgroup I/O controller, and the lab's state on a block device", err)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("limit writes to the disk %s: %w", device, err)
	}
	return nil
}

// Kill sends SIGKILL to everything in the group and returns when nothing of it is
// left. On a frozen group no process runs again before it dies.
func (g Group) Kill(ctx context.Context) error {
	return until(ctx, func() (bool, error) {
		pids, err := g.Processes()
		if err != nil {
			return false, err
		}
		for _, pid := range pids {
			if err := unix.Kill(pid, unix.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
				return false, fmt.Errorf("kill process %d: %w", pid, err)
			}
		}
		if len(pids) == 0 {
			return true, nil
		}
		return false, g.Thaw() // on v1 a frozen process does not die
	})
}

// Remove deletes the group from all hierarchies, deepest first, and its parents
// when they have become empty. No process may be left in it.
func (g Group) Remove(ctx context.Context) error {
	v, err := current()
	if err != nil {
		return err
	}
	for _, hierarchy := range v.hierarchies {
		root := g.in(hierarchy)
		// A process that just died leaves its group a moment after its number is gone.
		if err := until(ctx, func() (bool, error) { return removeTree(root) }); err != nil {
			return fmt.Errorf("remove cgroup %s: %w", root, err)
		}
		// Fails while other centers of the lab exist, as it should.
		parents.Lock()
		_ = unix.Rmdir(filepath.Dir(root))
		parents.Unlock()
	}
	return nil
}

// Children returns the groups directly below g, in any hierarchy: what a crashed
// lab may have left behind. The empty Group is the root.
func (g Group) Children() ([]Group, error) {
	v, err := current()
	if err != nil {
		return nil, err
	}
	var children []Group
	for _, hierarchy := range v.hierarchies {
		entries, err := os.ReadDir(g.in(hierarchy))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("list cgroups: %w", err)
		}
		for _, entry := range entries {
			child := Group(filepath.Join(string(g), entry.Name()))
			if entry.IsDir() && !slices.Contains(children, child) {
				children = append(children, child)
			}
		}
	}
	return children, nil
}

func (g Group) in(hierarchy string) string { return filepath.Join(hierarchy, string(g)) }

// eachGroup visits root and the groups below it, parents first.
func eachGroup(root string, visit func(directory string) error) error {
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return ignoreGone(err)
		}
		return visit(path)
	})
}

func write(directory, name, value string) error {
	file, err := os.OpenFile(filepath.Join(directory, name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteString(value)
	return errors.Join(err, file.Close())
}

func setIfPresent(directory, name, value string) error {
	return ignoreGone(write(directory, name, value))
}

// set writes a file that must exist. A directory that another process has just created is there
// a moment before its files are, and those a moment before they can be used.
func set(directory, name, value string) error {
	ticker := time.NewTicker(poll)
	defer ticker.Stop()
	for deadline := time.Now().Add(time.Second); ; <-ticker.C {
		if err := write(directory, name, value); err == nil || ignoreGone(err) != nil || time.Now().After(deadline) {
			return err
		}
	}
}

// removeTree removes root and all below it. It reports whether nothing is left.
func removeTree(root string) (bool, error) {
	var folders []string
	err := eachGroup(root, func(directory string) error {
		folders = append(folders, directory)
		return nil
	})
	if err != nil {
		return false, err
	}
	for _, folder := range slices.Backward(folders) {
		switch err := unix.Rmdir(folder); {
		case errors.Is(err, unix.EBUSY), errors.Is(err, unix.ENOTEMPTY):
			return false, nil
		case err != nil && !errors.Is(err, unix.ENOENT):
			return false, err
		}
	}
	return true, nil
}

func ignoreGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENODEV) {
		return nil
	}
	return err
}

func until(ctx context.Context, done func() (bool, error)) error {
	ticker := time.NewTicker(poll)
	defer ticker.Stop()
	for {
		if ok, err := done(); ok || err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}
	}
}
