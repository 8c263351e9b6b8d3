package main

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// maxBatch bounds the expected duration of the scenarios that share one lab.
const maxBatch = 30 * time.Minute

// pending returns the checks that still have to run on a commit, the stalest first. The function
// age returns how many commits ago a result was recorded. Checks of equal age keep the plan's order.
func pending(plan []check, all results, commit string, again bool, age func(commit string) int) []check {
	queue := slices.DeleteFunc(slices.Clone(plan), func(c check) bool {
		r := all[c.name]
		// A skipped check is tried again, because the machine may have what it lacked.
		return !again && !isModified(commit) && r.commit == commit && r.status != skipped
	})
	staleness := func(c check) int {
		r, found := all[c.name]
		if !found || r.status != passed && r.commit != commit {
			return math.MaxInt // No commit is known on which it passes.
		}
		return age(r.commit)
	}
	slices.SortStableFunc(queue, func(a, b check) int { return cmp.Compare(staleness(b), staleness(a)) })
	return queue
}

// expected is how long a check is likely to take. A failure or a skip says nothing about that.
func expected(c check, all results) time.Duration {
	if r := all[c.name]; r.status == passed || r.status == flaky {
		return r.duration
	}
	return c.estimate
}

// nextBatch returns the first check of the queue that fits into the remaining time, or nothing.
// A scenario takes along those that follow it directly, as long as they belong to the same feature and fit too.
func nextBatch(queue []check, all results, remaining time.Duration) []check {
	first := slices.IndexFunc(queue, func(c check) bool { return expected(c, all) <= remaining })
	if first < 0 {
		return nil
	}
	batch, total := []check{queue[first]}, expected(queue[first], all)
	for _, c := range queue[first+1:] {
		total += expected(c, all)
		if batch[0].scenario == nil || c.scenario == nil || !slices.Equal(c.features, batch[0].features) || total > min(remaining, maxBatch) {
			break
		}
		batch = append(batch, c)
	}
	return batch
}
