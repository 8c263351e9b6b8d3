package process

import (
	"os"
	"strconv"
	"strings"
)

// Title returns the command line that ps shows for a process. It is empty if the process has ended.
func Title(pid int) string {
	title, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cmdline")
	return strings.ReplaceAll(string(title), "\x00", " ")
}

// ChildTitles returns the titles of a process's children by their process IDs.
func ChildTitles(parent int) map[int]string {
	titles := map[int]string{}
	for _, pid := range allProcesses() {
		if actual, _, ok := stat(pid); ok && actual == parent {
			titles[pid] = Title(pid)
		}
	}
	return titles
}
