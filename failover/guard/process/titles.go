package process

import (
	"os"
	"strconv"
	"strings"
)

// maxTitleBytes omits the padding. PostgreSQL fills the whole space of its arguments and environment.
const maxTitleBytes = 512

// Title returns the start of the command line that ps shows for a process. It is empty if the process has ended.
func Title(pid int) string {
	file, err := os.Open("/proc/" + strconv.Itoa(pid) + "/cmdline")
	if err != nil {
		return ""
	}
	defer file.Close()
	title := make([]byte, maxTitleBytes)
	n, _ := file.Read(title)
	return strings.ReplaceAll(string(title[:n]), "\x00", " ")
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
