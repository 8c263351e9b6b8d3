package process

import (
	"os"
	"slices"
	"strconv"
)

// sampleSize bounds the processes that one sample reads, however many sessions a database has.
const sampleSize = 64

// Sampler tells a database that hangs from one that is busy, cheaply enough for every tick. It
// reads every process of the PID namespace, so its result means something only for PID 1. It is
// not safe for concurrent use.
type Sampler struct{ ticks map[int]int }

// Sample reports idle when no sampled process runs, waits for the CPU or the disk, or has used
// more CPU time since the last sample than polling takes. It reports suspended when a signal has
// stopped a child of this process.
func (s *Sampler) Sample() (idle, suspended bool) {
	self, before := os.Getpid(), s.ticks
	s.ticks, idle = map[int]int{}, true
	for _, pid := range sampled(slices.DeleteFunc(allProcesses(), func(pid int) bool { return pid == self })) {
		fields := statFields(pid)
		if len(fields) <= systemTimeField || !supervised(fields) {
			continue
		}
		state := fields[stateField]
		s.ticks[pid] = cpuTicks(fields)
		previous, known := before[pid]
		idle = idle && state != "R" && state != "D" && (!known || s.ticks[pid]-previous <= pollingTicks)
		suspended = suspended || state == "T" && fields[parentField] == strconv.Itoa(self)
	}
	return idle, suspended
}

// sampled picks the lowest IDs, which are the server and its background processes, and an even
// spread of the rest.
func sampled(pids []int) []int {
	if len(pids) <= sampleSize {
		return pids
	}
	const half = sampleSize / 2
	slices.Sort(pids)
	picked, rest := slices.Clone(pids[:half]), pids[half:]
	for i := range half {
		picked = append(picked, rest[i*len(rest)/half])
	}
	return picked
}
