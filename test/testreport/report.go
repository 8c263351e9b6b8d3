package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"tripod.dev/tripod/test/internal/testevents"
)

const (
	// A test that takes at least slowTest gets a progress line of its own.
	slowTest  = 30 * time.Second
	lineWidth = 150
	// The output of a failed test ends with its last recapMessages messages if it has more than longOutput lines.
	longOutput, recapMessages = 40, 10
)

// report prints the progress of several streams of test events. It is safe for concurrent use.
type report struct {
	out   io.Writer
	now   func() time.Time
	start time.Time

	mu      sync.Mutex
	running map[testevents.ID]bool
	passed  int
	failed  []testevents.ID
	// skipped lists the skipped tests by reason.
	skipped map[string][]testevents.ID
}

func newReport(out io.Writer, now func() time.Time) *report {
	return &report{out: out, now: now, start: now(), running: map[testevents.ID]bool{}, skipped: map[string][]testevents.ID{}}
}

func (r *report) Started(id testevents.ID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if id.Test == "" {
		r.running[id] = true
	}
}

func (r *report) Printed(id testevents.ID, text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if id.Package == "" {
		r.printf("%s", text)
	}
}

func (r *report) Ended(result testevents.Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.running, result.ID)
	switch result.Status {
	case testevents.Failed:
		r.printf("%s", withRecap(result))
		r.progressf("FAIL %s", result.ID)
		if result.Test != "" || !slices.ContainsFunc(r.failed, func(id testevents.ID) bool { return id.Package == result.Package }) {
			r.failed = append(r.failed, result.ID)
		}
	case testevents.Skipped:
		if result.Test != "" { // A package without tests also counts as skipped for test2json.
			reason := cmp.Or(result.LastMessage(), "no reason was given")
			r.skipped[reason] = append(r.skipped[reason], result.ID)
		}
	case testevents.Passed:
		if result.Test != "" {
			r.passed++
		}
		if result.Test == "" || result.IsTopLevel() && result.Elapsed >= slowTest {
			r.progressf("ok   %s (%s)", result.ID, result.Elapsed.Round(100*time.Millisecond))
		}
	}
}

// withRecap returns the output of a failed test. Server logs often follow the message that names the cause, and a CI system
// may keep only the lines before the result. So the last messages of a long output are repeated there.
func withRecap(result testevents.Result) string {
	end := strings.LastIndex(result.Output, "--- FAIL: ")
	if end < 0 || strings.Count(result.Output, "\n") <= longOutput {
		return result.Output
	}
	end = strings.LastIndex(result.Output[:end], "\n") + 1
	return result.Output[:end] + "The test's last messages were:\n  " + strings.Join(result.LastMessages(recapMessages), "\n  ") + "\n" + result.Output[end:]
}

func (r *report) printRunning() {
	r.mu.Lock()
	defer r.mu.Unlock()
	var packages []string
	for id := range r.running {
		packages = append(packages, id.Package)
	}
	slices.Sort(packages)
	r.progressf("so far %d tests have passed and %d have failed; running: %s", r.passed, len(r.failed), cmp.Or(strings.Join(packages, ", "), "the compiler"))
}

// printSummary reports whether the run has succeeded. Its last line has a form that CI systems parse.
func (r *report) printSummary(commandError error) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	skipped := 0
	for _, reason := range slices.Sorted(maps.Keys(r.skipped)) {
		tests := r.skipped[reason]
		skipped += len(tests)
		r.printf("\nSkipped %d: %s\n%s", len(tests), reason, byPackage(tests))
	}
	if len(r.failed) > 0 {
		r.printf("\nFailed, with the output above:\n%s", byPackage(r.failed))
	} else if commandError != nil {
		r.printf("\nA command has failed outside of any test: %v\n", commandError)
	}
	r.printf("\nThe tests took %s.\n%d passed, %d failed, %d skipped\n", r.elapsed(), r.passed, len(r.failed), skipped)
	return commandError == nil && len(r.failed) == 0
}

// byPackage lists each package once with its tests, in indented lines of limited width.
func byPackage(tests []testevents.ID) string {
	names := map[string][]string{}
	for _, id := range tests {
		names[id.Package] = append(names[id.Package], id.Test)
	}
	var text strings.Builder
	for _, pkg := range slices.Sorted(maps.Keys(names)) {
		line := "  " + pkg + ":"
		for _, name := range slices.Sorted(slices.Values(names[pkg])) {
			if len(line)+len(name) >= lineWidth {
				text.WriteString(line + "\n")
				line = "   "
			}
			line += " " + name
		}
		text.WriteString(line + "\n")
	}
	return text.String()
}

func (r *report) elapsed() time.Duration { return r.now().Sub(r.start).Round(time.Second) }

func (r *report) progressf(format string, arguments ...any) {
	r.printf("%7s  %s\n", r.elapsed(), fmt.Sprintf(format, arguments...))
}

func (r *report) printf(format string, arguments ...any) {
	_, _ = fmt.Fprintf(r.out, format, arguments...) // A closed terminal must not end the tests.
}
