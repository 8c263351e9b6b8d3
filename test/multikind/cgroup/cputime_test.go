package cgroup

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strconv"
	"testing"
)

func TestCPUTimeIncludesProcessesThatHaveEnded(t *testing.T) {
	needsRoot(t)
	group := Group("tripod-lab-cpu-" + strconv.Itoa(os.Getpid()) + "/a-1")
	if _, err := group.CPUTime(); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a missing group returned the error %v", err)
	}
	if err := group.Make(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(group.Kill(context.Background()), group.Remove(context.Background())); err != nil {
			t.Error(err)
		}
	})
	process := exec.Command("sh", "-c", `read start; i=0; while [ $i -lt 50000 ]; do i=$((i + 1)); done`)
	input, err := process.StdinPipe()
	if err := errors.Join(err, process.Start()); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(group.Add(process.Process.Pid), input.Close(), process.Wait()); err != nil {
		t.Fatal(err)
	}
	used := process.ProcessState.UserTime() + process.ProcessState.SystemTime()
	if got, err := group.CPUTime(); err != nil || got < used/2 || got > 2*used {
		t.Errorf("the group has used %s (%v), and its only process %s", got, err, used)
	}
}
