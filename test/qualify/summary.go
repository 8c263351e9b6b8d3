package main

import (
	"fmt"
	"maps"
	"slices"
)

// notRun is the state of a check that has no result on the current commit.
const notRun status = "not run"

// stateOf returns what is known about a check on the run's commit.
func (r *run) stateOf(name string) status {
	if latest := r.results[name]; latest.commit == r.commit {
		return latest.status
	}
	return notRun
}

// printStatus lists the checks with their latest results.
func (r *run) printStatus(plan []check) {
	for _, c := range plan {
		latest := "has never run"
		if last, found := r.results[c.name]; found {
			latest = fmt.Sprintf("%s on %s  %s", last.status, last.commit, last.detail)
		}
		r.printf("%-65s %s\n", c.name, latest)
	}
}

// printSummary reports whether every result of the selected checks on this commit is a pass. Checks that have not run are only counted.
// Once the whole plan has run, the Go tests that every target has skipped count too.
func (r *run) printSummary(selected []check, whole bool) bool {
	var names []string
	for _, c := range selected {
		names = append(names, c.name)
	}
	if whole && !slices.ContainsFunc(names, func(name string) bool { return r.stateOf(name) == notRun }) {
		names = append(names, slices.DeleteFunc(slices.Sorted(maps.Keys(r.results)), func(name string) bool {
			return !isGoTest(name) || r.stateOf(name) != skipped
		})...)
	}
	counts := map[status]int{}
	r.printf("\n")
	for _, name := range names {
		state := r.stateOf(name)
		if counts[state]++; state != passed && state != notRun {
			r.printf("%-7s %s  %s\n", state, name, r.results[name].detail)
		}
	}
	r.printf("On %s: %d passed, %d flaky, %d failed, %d skipped, %d not run. The results are in %s.\n",
		r.commit, counts[passed], counts[flaky], counts[failed], counts[skipped], counts[notRun], r.path)
	switch {
	case isModified(r.commit):
		r.printf("The checkout has uncommitted changes, so these results qualify no commit.\n")
	case counts[notRun] > 0:
		r.printf("The qualification is incomplete: run `make qualify` to continue.\n")
	case whole && counts[passed] == len(names):
		r.printf("This commit is qualified.\n")
	}
	return counts[flaky]+counts[failed]+counts[skipped] == 0
}
