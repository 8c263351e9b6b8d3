package cgroup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// clientsGroup is shared by all processes that drive a lab.
const clientsGroup = "tripod-clients"

// JoinClients gives this process and its future children an eighth of a lab's CPU weight, until leave is called.
// With the default weight, a busy lab leaves them under 2% of the machine, and their requests time out.
func JoinClients() (leave func(), _ error) {
	v, err := current()
	if err != nil {
		return nil, err
	}
	membership, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, err
	}
	group, pid := filepath.Join(v.cpu, clientsGroup), strconv.Itoa(os.Getpid())
	if err := os.Mkdir(group, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("create cgroup: %w", err)
	}
	leave = func() {
		_ = write(filepath.Join(v.cpu, pathOf(string(membership), v.cpuController)), "cgroup.procs", pid) // the previous group may be gone
		_ = unix.Rmdir(group)                                                                             // fails while another process uses it
	}
	if err = set(group, v.weightFile, v.clientsWeight); err == nil {
		err = set(group, "cgroup.procs", pid)
	}
	if err != nil {
		leave()
		return nil, fmt.Errorf("join cgroup %s: %w", group, err)
	}
	return leave, nil
}

// pathOf finds a controller's group in the contents of /proc/PID/cgroup. The controller is "" on v2.
func pathOf(membership, controller string) string {
	for line := range strings.Lines(membership) {
		if fields := strings.SplitN(strings.TrimSpace(line), ":", 3); len(fields) == 3 && slices.Contains(strings.Split(fields[1], ","), controller) {
			return fields[2]
		}
	}
	return "/"
}
