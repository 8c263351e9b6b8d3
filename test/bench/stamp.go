package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"time"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/results"
)

var errModified = errors.New("--record needs an unmodified checkout, so that each result belongs to a commit")

// sourceStamp returns the commit that is measured, and its date. Uncommitted changes add the suffix -modified.
func (r *runner) sourceStamp(ctx context.Context, o options) (report.Stamp, error) {
	if o.skipBuild && o.commit == "" {
		return report.Stamp{Commit: "unknown"}, nil
	}
	line, err := r.output(ctx, "git", "log", "-1", "--abbrev=8", "--format=%h %cs", "--end-of-options", cmp.Or(o.commit, "HEAD"), "--")
	if err != nil && o.commit == "" && !o.record { // A source archive has no history.
		return report.Stamp{Commit: "unknown"}, nil
	}
	var stamp report.Stamp
	if stamp.Commit, stamp.Date, _ = strings.Cut(line, " "); err != nil || o.commit != "" {
		return stamp, err
	}
	changes, err := r.output(ctx, "git", "status", "--porcelain", "--untracked-files=normal", "--", ":!docs/data", ":!"+results.PageFile)
	switch {
	case err != nil || changes == "":
		return stamp, err
	case o.record:
		return stamp, fmt.Errorf("%w. Commit or remove these changes:\n%s", errModified, changes)
	}
	stamp.Commit += "-modified"
	return stamp, nil
}

// describeMachine returns the number and model of the CPUs. It adds "busy" if other processes use more than a fifth of them.
func describeMachine(ctx context.Context) string {
	model := runtime.GOARCH
	info, _ := os.ReadFile("/proc/cpuinfo") // Other systems show the architecture.
	if found := regexp.MustCompile(`model name\s*: (.*)`).FindSubmatch(info); found != nil {
		model = string(found[1])
	}
	description := fmt.Sprintf("%d × %s", runtime.NumCPU(), model)
	before, err := os.ReadFile("/proc/stat")
	if err != nil {
		return description
	}
	select {
	case <-ctx.Done():
	case <-time.After(2 * time.Second):
	}
	if after, err := os.ReadFile("/proc/stat"); err == nil && busyShare(string(before), string(after)) > 0.2 {
		description += ", busy"
	}
	return description
}

// busyShare returns the share of CPU time that was neither idle nor waiting for I/O between two readings of /proc/stat.
func busyShare(before, after string) float64 {
	const idle, ioWait, steal = 4, 5, 8
	var busy, total float64
	for sign, text := range map[float64]string{-1: before, 1: after} {
		line, _, _ := strings.Cut(text, "\n")
		for column, field := range strings.Fields(line) {
			ticks, err := strconv.ParseFloat(field, 64)
			if err != nil || column > steal { // The guests' times are also part of the first columns.
				continue
			}
			if total += sign * ticks; column != idle && column != ioWait {
				busy += sign * ticks
			}
		}
	}
	return busy / max(total, 1)
}
