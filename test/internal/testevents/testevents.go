// Package testevents reads the output of commands that run `go test -json`, such as the Makefile's
// targets. The events may be mixed with the text that other commands print.
package testevents

import (
	"cmp"
	"encoding/json"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
)

const modulePrefix = "tripod.dev/tripod/"

// ID names a test, or a whole package if Test is empty. Package is relative to the module.
type ID struct{ Package, Test string }

func (id ID) String() string { return strings.TrimSuffix(id.Package+"."+id.Test, ".") }

// IsTopLevel reports whether the ID names a test function, and neither a subtest nor a package.
func (id ID) IsTopLevel() bool { return id.Test != "" && !strings.Contains(id.Test, "/") }

// Status is the way in which a test or a package ended.
type Status string

// The values are the actions of test2json.
const (
	Passed  Status = "pass"
	Failed  Status = "fail"
	Skipped Status = "skip"
)

// Result describes a test or a package that has ended.
type Result struct {
	ID
	Status  Status
	Elapsed time.Duration
	// Output excludes the output of subtests, and that of a package's tests.
	Output string
	// Attributes are those that the test has set with testing.T.Attr.
	Attributes map[string]string
}

var logLine = regexp.MustCompile(`(?m)^\s+\S+\.go:\d+: (.+)$`)

// LastMessages returns the first line of each of the test's last n log messages.
func (r Result) LastMessages(n int) (messages []string) {
	for _, match := range logLine.FindAllStringSubmatch(r.Output, -1) {
		messages = append(messages, match[1])
	}
	return messages[max(0, len(messages)-n):]
}

// LastMessage returns the first line of the test's last log message. For a skipped test, that is the reason.
func (r Result) LastMessage() string { return strings.Join(r.LastMessages(1), "") }

// Observer receives what a stream contains, in the order of the stream.
type Observer interface {
	// Started reports that a test or a package has started.
	Started(ID)
	// Printed reports output. The ID is empty for text that no test or package has printed.
	Printed(id ID, text string)
	// Ended reports a result. Tests that a panic or a timeout has interrupted fail with their package.
	Ended(Result)
}

type event struct {
	Action, Package, Test, Output, Key, Value string
	Elapsed                                   float64
}

type progress struct {
	output     strings.Builder
	attributes map[string]string
}

type reader struct {
	observer Observer
	running  map[ID]*progress
}

// To returns a function that passes a stream to the observer until the stream ends.
func To(observer Observer) func(io.Reader) error {
	return func(stream io.Reader) error {
		r := reader{observer: observer, running: map[ID]*progress{}}
		return Lines(stream, func(line string) {
			var e event
			if json.Unmarshal([]byte(line), &e) == nil && e.Action != "" {
				r.handle(e)
			} else {
				observer.Printed(ID{}, line)
			}
		})
	}
}

func (r reader) handle(e event) {
	id := ID{Package: strings.TrimPrefix(e.Package, modulePrefix), Test: e.Test}
	switch e.Action {
	case "start", "run":
		r.running[id] = &progress{attributes: map[string]string{}}
		r.observer.Started(id)
	case "output", "build-output":
		if p := r.running[id]; p != nil {
			p.output.WriteString(e.Output)
		}
		r.observer.Printed(id, e.Output)
	case "attr":
		if p := r.running[id]; p != nil {
			p.attributes[e.Key] = e.Value
		}
	case string(Passed), string(Failed), string(Skipped):
		if id.Test == "" && Status(e.Action) == Failed {
			r.failInterrupted(id.Package)
		}
		r.end(id, Status(e.Action), time.Duration(e.Elapsed*float64(time.Second)))
	}
}

func (r reader) failInterrupted(pkg string) {
	for _, id := range slices.SortedFunc(maps.Keys(r.running), func(a, b ID) int { return cmp.Compare(a.Test, b.Test) }) {
		if id.Package == pkg && id.Test != "" {
			// CI systems find failed tests by this line, which the test could not print.
			r.running[id].output.WriteString("--- FAIL: " + id.Test + " (interrupted)\n")
			r.end(id, Failed, 0)
		}
	}
}

func (r reader) end(id ID, status Status, elapsed time.Duration) {
	result := Result{ID: id, Status: status, Elapsed: elapsed}
	if p := r.running[id]; p != nil {
		result.Output, result.Attributes = p.output.String(), p.attributes
		delete(r.running, id)
	}
	r.observer.Ended(result)
}
