package storage

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// pauseLimit bounds the wait for a writer to stand still.
const pauseLimit = 5 * time.Second

var podOfMount = regexp.MustCompile(`/pods/([0-9a-f-]{36})/`)

// pauseWriters stops the processes of the pods that have one of the volumes mounted, as
// an array holds the writes of a consistency group: btrfs takes one snapshot at a time.
// resume is to be called after an error, too.
func pauseWriters(ctx context.Context, ids []string) (resume func(), err error) {
	pids, err := writers(ids)
	resume = func() { signal(pids, unix.SIGCONT) }
	if err != nil {
		return resume, err
	}
	signal(pids, unix.SIGSTOP)
	ctx, cancel := context.WithTimeout(ctx, pauseLimit)
	defer cancel()
	pace := time.NewTicker(time.Millisecond)
	defer pace.Stop()
	for slices.ContainsFunc(pids, moves) {
		select {
		case <-pace.C:
		case <-ctx.Done():
			return resume, fmt.Errorf("pause the writers: %w", ctx.Err())
		}
	}
	return resume, nil
}

func writers(ids []string) ([]int, error) {
	targets, err := mounts(ids...)
	if err != nil {
		return nil, err
	}
	var pods []string
	for _, target := range targets {
		if found := podOfMount.FindStringSubmatch(target); found != nil {
			pods = append(pods, "/pod"+found[1])
		}
	}
	files, err := filepath.Glob("/proc/[0-9]*/cgroup")
	var pids []int
	for _, file := range files {
		groups, _ := os.ReadFile(file) // of a process that has ended: none
		if slices.ContainsFunc(pods, func(pod string) bool { return bytes.Contains(groups, []byte(pod)) }) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			pids = append(pids, pid)
		}
	}
	return pids, err
}

func signal(pids []int, which unix.Signal) {
	for _, pid := range pids {
		_ = unix.Kill(pid, which) // a process may end at any time
	}
}

// moves is true while a thread of the process is neither stopped nor dead.
func moves(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	return slices.ContainsFunc(threads, func(file string) bool {
		stat, err := os.ReadFile(file)
		state := stat[bytes.LastIndexByte(stat, ')')+1:]
		return err == nil && len(state) > 1 && !bytes.ContainsAny(state[:2], "TZX")
	})
}
