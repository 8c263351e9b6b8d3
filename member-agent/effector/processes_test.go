package effector_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// process returns the PID of a center's first process with a name, or 0. A parent is listed before its children.
func (f *fleet) process(center, name string) int {
	for _, pid := range below(f.centers[center].guard.Process.Pid) {
		if command, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid)); strings.TrimSpace(string(command)) == name {
			return pid
		}
	}
	return 0
}

// below lists the descendants of a process.
func below(ancestor int) []int {
	var found []int
	paths, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", ancestor))
	for _, path := range paths {
		b, _ := os.ReadFile(path)
		for field := range strings.FieldsSeq(string(b)) {
			if pid, err := strconv.Atoi(field); err == nil {
				found = append(append(found, pid), below(pid)...)
			}
		}
	}
	return found
}
