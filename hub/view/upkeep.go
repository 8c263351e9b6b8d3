package view

import (
	"context"
	"maps"
	"slices"
	"time"

	"tripod.dev/tripod/internal/retry"
)

// upkeepEvery is how much of the past a member loses when it is killed.
const upkeepEvery = 5 * time.Second

// Run writes the view to its folder and bounds its past, until ctx ends; then it writes once
// more. No failure of the disk ends it.
func (v *View) Run(ctx context.Context) error {
	defer v.closeFiles()
	for {
		select {
		case <-retry.NextTick(upkeepEvery):
			v.upkeep(ctx)
		case <-ctx.Done():
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), upkeepEvery)
			defer cancel()
			v.save(last)
			return ctx.Err()
		}
	}
}

// upkeep saves before it forgets: a file that has missed an event must be written anew.
func (v *View) upkeep(ctx context.Context) {
	v.forgetStrangers()
	v.save(ctx)
	v.boundPast()
}

func (v *View) allCollections() []*collection {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Collect(maps.Values(v.collections))
}

// forgetStrangers removes the clusters that left the fleet while they, or this member, were away.
func (v *View) forgetStrangers() {
	expected := v.config.Expected()
	if len(expected) == 0 {
		return
	}
	for _, name := range v.clusterNames() {
		v.mu.Lock()
		c := v.clusters[name]
		away := c != nil && c.replica == "" && !c.lost.IsZero()
		v.mu.Unlock()
		if away && !slices.Contains(expected, name) {
			v.forget(name)
		}
	}
}

func (v *View) boundPast() {
	now, collections := v.config.Clock.Now(), v.allCollections()
	// A grain of margin, for a request that has just read its moment.
	oldest, coarse := now.Add(-v.config.Past-grain).Truncate(grain), now.Add(-exactFor-grain).Truncate(grain)
	var sizes []int64
	for _, c := range collections {
		c.age(oldest.UnixNano(), coarse.UnixNano())
		sizes = append(sizes, c.pastSizes()...)
	}
	share, total := fairShare(sizes, v.config.PastBytes), int64(0)
	for _, c := range collections {
		c.shrink(share)
	}
	for _, size := range sizes {
		total += min(size, share)
	}
	v.metrics.pastBytes.Set(float64(total))
}
