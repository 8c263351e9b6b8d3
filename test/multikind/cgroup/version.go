package cgroup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// version is what differs between cgroup v1 and v2.
type version struct {
	// hierarchies are the mount points in which a group exists.
	hierarchies []string
	// freezer is the hierarchy that records a group's processes, and io the one that throttles them.
	freezer, io string
	// freezeFile takes the values frozen and thawed. stateFile has the line frozenState once all processes have stopped.
	freezeFile, frozen, thawed string
	stateFile, frozenState     string
	// cpu is the hierarchy that has weightFile, and cpuController its name in /proc/PID/cgroup.
	cpu, cpuController string
	// weightFile takes labWeight and clientsWeight, which are 64 and 8 times the default.
	weightFile, labWeight, clientsWeight string
	// throttleFile takes the result of throttle.
	throttleFile string
	throttle     func(device string, writesPerSecond int) string
	// prepare lets a new group take processes, or have children if it is no leaf.
	prepare func(directory string, leaf bool) error
}

var current = sync.OnceValues(func() (version, error) {
	if Unified() {
		return version2(), nil
	}
	return version1()
})

// Unified reports whether the host uses cgroup v2 alone.
func Unified() bool {
	var stat unix.Statfs_t
	return unix.Statfs(mountPoint, &stat) == nil && stat.Type == unix.CGROUP2_SUPER_MAGIC
}

func version2() version {
	return version{
		hierarchies: []string{mountPoint}, freezer: mountPoint, io: mountPoint, cpu: mountPoint,
		freezeFile: "cgroup.freeze", frozen: "1", thawed: "0", stateFile: "cgroup.events", frozenState: "frozen 1",
		weightFile: "cpu.weight", labWeight: "6400", clientsWeight: "800", throttleFile: "io.max",
		throttle: func(device string, writesPerSecond int) string {
			if writesPerSecond == 0 {
				return device + " wiops=max"
			}
			return fmt.Sprintf("%s wiops=%d", device, writesPerSecond)
		},
		prepare: func(directory string, leaf bool) error {
			if leaf {
				return nil
			}
			return setControllers(directory, "+", controllers(directory, "cgroup.controllers"))
		},
	}
}

// version1 includes a v2 hierarchy that is mounted beside the others, because runc creates a pod's group there too.
func version1() (version, error) {
	v := version{
		freezer: filepath.Join(mountPoint, "freezer"), io: filepath.Join(mountPoint, "blkio"),
		cpu: filepath.Join(mountPoint, "cpu"), cpuController: "cpu",
		freezeFile: "freezer.state", frozen: "FROZEN", thawed: "THAWED", stateFile: "freezer.state", frozenState: "FROZEN",
		weightFile: "cpu.shares", labWeight: "65536", clientsWeight: "8192", throttleFile: "blkio.throttle.write_iops_device",
		throttle: func(device string, writesPerSecond int) string { return fmt.Sprintf("%s %d", device, writesPerSecond) },
		prepare:  func(directory string, _ bool) error { return inheritCPUSet(directory) },
	}
	entries, err := os.ReadDir(mountPoint)
	if err != nil {
		return v, fmt.Errorf("list cgroup hierarchies: %w", err)
	}
	for _, entry := range entries {
		if hierarchy := filepath.Join(mountPoint, entry.Name()); entry.IsDir() && exists(hierarchy, "cgroup.procs") {
			v.hierarchies = append(v.hierarchies, hierarchy)
		}
	}
	if !slices.Contains(v.hierarchies, v.freezer) {
		return v, fmt.Errorf("%s is neither cgroup v2 nor has it a v1 freezer; run mount -t cgroup2 none %[1]s", mountPoint)
	}
	return v, nil
}

// inheritCPUSet is needed because a new v1 cpuset has neither CPUs nor memory, and refuses processes.
func inheritCPUSet(directory string) error {
	for _, file := range []string{"cpuset.cpus", "cpuset.mems"} {
		value, err := os.ReadFile(filepath.Join(filepath.Dir(directory), file))
		if errors.Is(err, fs.ErrNotExist) {
			return nil // another hierarchy
		}
		if err == nil {
			err = set(directory, file, string(value))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// CanLimitPods is false if cgroup v2 lacks a controller that a kubelet needs for requests and limits.
// That is so where a v1 hierarchy holds the controller, or the kernel command line disables it.
func CanLimitPods() bool {
	available := controllers(mountPoint, "cgroup.controllers")
	return !Unified() || !slices.ContainsFunc([]string{"cpu", "memory", "pids"}, func(name string) bool { return !slices.Contains(available, name) })
}

// DisabledControllers are the v2 controllers that the root group does not pass on to its children.
func DisabledControllers() []string {
	enabled := controllers(mountPoint, "cgroup.subtree_control")
	return slices.DeleteFunc(controllers(mountPoint, "cgroup.controllers"), func(name string) bool { return slices.Contains(enabled, name) })
}

// EnableControllers changes the host's root group. A kubelet would do the same.
func EnableControllers(names []string) error { return setControllers(mountPoint, "+", names) }

// DisableControllers undoes EnableControllers, except for controllers that another group has begun to use.
func DisableControllers(names []string) error {
	for _, name := range names {
		if err := setControllers(mountPoint, "-", []string{name}); err != nil && !errors.Is(err, unix.EBUSY) {
			return err
		}
	}
	return nil
}

func setControllers(directory, sign string, names []string) error {
	if len(names) == 0 {
		return nil
	}
	return set(directory, "cgroup.subtree_control", sign+strings.Join(names, " "+sign))
}

// controllers returns none on cgroup v1.
func controllers(directory, file string) []string {
	content, _ := os.ReadFile(filepath.Join(directory, file))
	return strings.Fields(string(content))
}

func exists(directory, file string) bool {
	_, err := os.Stat(filepath.Join(directory, file))
	return err == nil
}
