package cgroup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// CPUTime returns the processor time that the group has used since it was created, including its children and the processes that have ended.
func (g Group) CPUTime() (time.Duration, error) {
	file, prefix, unit := filepath.Join(g.in(filepath.Join(mountPoint, "cpuacct")), "cpuacct.usage"), "", "ns"
	if Unified() {
		file, prefix, unit = filepath.Join(g.in(mountPoint), "cpu.stat"), "usage_usec ", "us"
	}
	content, err := os.ReadFile(file)
	if err != nil {
		return 0, fmt.Errorf("read the CPU time of cgroup %s: %w", g, err)
	}
	for line := range strings.Lines(string(content)) {
		if value, found := strings.CutPrefix(line, prefix); found {
			return time.ParseDuration(strings.TrimSpace(value) + unit)
		}
	}
	return 0, fmt.Errorf("%s contains no CPU time", file)
}
