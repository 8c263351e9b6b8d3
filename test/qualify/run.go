package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/test/internal/testevents"
)

// run is one execution of the qualification. One goroutine uses it at a time.
type run struct {
	out      io.Writer
	checkout checkout
	lab      string
	// commit is what the checkout had when the run started.
	commit string
	// path is the file of the results, and logs is the directory for the commands' output.
	path, logs string
	results    results
}

// forgetRemovedChecks drops the results of checks that have been renamed or deleted.
func (r *run) forgetRemovedChecks(plan []check) {
	maps.DeleteFunc(r.results, func(name string, _ result) bool {
		return !isGoTest(name) && !slices.ContainsFunc(plan, func(c check) bool { return c.name == name })
	})
}

// executeWithin runs the queue until it is empty, no check fits into the rest of the budget, or ctx ends.
// A budget of zero sets no limit. A check that fails runs once more, alone.
func (r *run) executeWithin(ctx context.Context, budget time.Duration, queue []check) error {
	if budget != 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, budget)
		defer cancel()
	}
	r.printf("%d checks have to run on %s\n", len(queue), r.commit)
	for ctx.Err() == nil {
		batch := nextBatch(queue, r.results, remainingTime(ctx))
		if len(batch) == 0 {
			return nil
		}
		ended, err := r.attempt(ctx, batch)
		for _, c := range batch {
			if err == nil && ended[c.name] == failed && ctx.Err() == nil {
				_, err = r.attempt(ctx, []check{c})
			}
		}
		if err != nil {
			return err
		}
		queue = slices.DeleteFunc(queue, func(c check) bool { return ended[c.name] != "" })
		r.printf("%d checks are left\n", len(queue))
	}
	return nil
}

func remainingTime(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline)
	}
	return math.MaxInt64
}

// record saves the result of a check. It refuses if the checkout has changed, because the result would then describe no commit.
func (r *run) record(name string, latest result) error {
	if err := r.checkout.requireUnchanged(r.commit); err != nil {
		return fmt.Errorf("the result of %s is not recorded: %w", name, err)
	}
	r.set(name, latest)
	recorded := r.results[name]
	r.printf("%-7s %s (%s) %s\n", recorded.status, name, latest.duration.Round(time.Second), recorded.detail)
	return r.results.save(r.path)
}

func (r *run) set(name string, latest result) {
	latest.commit, latest.ended = r.commit, time.Now()
	r.results[name] = latest.after(r.results[name])
}

// recordGoTests keeps a result for each Go test that some target skips, until another target runs
// it. This finds tests that no target runs. If complete, tests are all that exist, and the results of others are deleted.
func (r *run) recordGoTests(tests map[testevents.ID]testevents.Result, complete bool) error {
	if r.checkout.requireUnchanged(r.commit) != nil {
		return nil // Recording the target has reported that.
	}
	exists := map[string]bool{}
	for id, test := range tests {
		function, _, _ := strings.Cut(id.Test, "/")
		if id.Package == scenarioPackage || notTests.MatchString(function) {
			continue // Each scenario is a check of its own.
		}
		exists[id.String()] = true
		if _, tracked := r.results[id.String()]; tracked || test.Status == testevents.Skipped {
			r.set(id.String(), resultOf(test))
		}
	}
	if complete {
		maps.DeleteFunc(r.results, func(name string, _ result) bool { return isGoTest(name) && !exists[name] })
	}
	return r.results.save(r.path)
}

// isGoTest tells the results that recordGoTests keeps from those of checks.
func isGoTest(name string) bool { return strings.Contains(name, ".") }

func (r *run) printf(format string, arguments ...any) {
	_, _ = fmt.Fprintf(r.out, format, arguments...) // A closed terminal must not end the run.
}
