package process

import (
	"os"
	"strconv"
)

// Positions in the result of statFields.
const stateField, parentField, userTimeField, systemTimeField = 0, 1, 11, 12

// pollingTicks is the CPU time that a process without work may use between two looks.
const pollingTicks = 2

func cpuTicks(fields []string) int {
	user, _ := strconv.Atoi(fields[userTimeField])
	system, _ := strconv.Atoi(fields[systemTimeField])
	return user + system
}

// supervised reports whether the process with these stat fields descends from this one. A process that
// kubectl exec has started does not, and its activity says nothing about the database.
func supervised(fields []string) bool {
	for len(fields) > parentField {
		parent, _ := strconv.Atoi(fields[parentField])
		if parent == os.Getpid() {
			return true
		}
		fields = statFields(parent)
	}
	return false
}

// Activity tells whether the descendants of this process work. It is not safe for
// concurrent use.
type Activity struct{ ticks map[int]int }

// Look returns the command lines of the descendants. active is true when one of them waits
// for the disk, or has used more processor time since the last look than polling takes.
func (a *Activity) Look() (titles []string, active bool) {
	before := a.ticks
	a.ticks = map[int]int{}
	for _, pid := range Descendants() {
		fields := statFields(pid)
		if len(fields) <= systemTimeField || !supervised(fields) {
			continue
		}
		a.ticks[pid] = cpuTicks(fields)
		active = active || fields[stateField] == "D" || a.ticks[pid]-before[pid] > pollingTicks
		if title := Title(pid); title != "" {
			titles = append(titles, title)
		}
	}
	return titles, active
}
