package process

import (
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// KillAll sends SIGKILL to every process of the container, or, where this
// process is not PID 1, to all its descendants, and returns when none is alive
// or after five seconds, with what is left. PostgreSQL gives each backend a
// session of its own, so killing one process group would not do.
func (s *Supervisor) KillAll() (left []int) {
	deadline := time.After(5 * time.Second)
	// A killed process needs a moment in the kernel to be gone.
	again := time.NewTicker(2 * time.Millisecond)
	defer again.Stop()
	for {
		if os.Getpid() == 1 {
			_ = syscall.Kill(-1, syscall.SIGKILL)
		}
		left = Descendants()
		if len(left) == 0 {
			return nil
		}
		for _, pid := range left {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
		s.reap()
		select {
		case <-again.C:
		case <-deadline:
			return left
		}
	}
}

// Descendants lists the live processes below this one, zombies left out. For
// PID 1 these are all processes of its namespace.
func Descendants() []int {
	parents := map[int]int{}
	for _, pid := range allProcesses() {
		if parent, state, ok := stat(pid); ok && state != "Z" && state != "X" {
			parents[pid] = parent
		}
	}
	self := os.Getpid()
	var below []int
	for pid := range parents {
		if pid != self && (self == 1 || descends(parents, pid, self)) {
			below = append(below, pid)
		}
	}
	return below
}

// allProcesses lists the processes of this PID namespace.
func allProcesses() (pids []int) {
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

func descends(parents map[int]int, pid, ancestor int) bool {
	for range len(parents) {
		parent, ok := parents[pid]
		if !ok || parent == 0 {
			return false
		}
		if parent == ancestor {
			return true
		}
		pid = parent
	}
	return false
}

// stat reads a process's parent and state.
func stat(pid int) (parent int, state string, ok bool) {
	fields := statFields(pid)
	if len(fields) < 2 {
		return 0, "", false
	}
	parent, err := strconv.Atoi(fields[1])
	return parent, fields[0], err == nil
}

// statFields are those of /proc/PID/stat after the name in parentheses, which may hold
// anything.
func statFields(pid int) []string {
	b, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return nil
	}
	return strings.Fields(string(b[strings.LastIndexByte(string(b), ')')+1:]))
}
