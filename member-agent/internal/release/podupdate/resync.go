package podupdate

import (
	"slices"
	"time"

	"tripod.dev/tripod/member-agent/internal/release/podupdate/plan"
)

// resyncDelay is the first wait for the EndpointSlice controller. Each further wait is four times as long.
const resyncDelay = 50 * time.Millisecond

// resync counts the changes of a Service that only wake the EndpointSlice controller. When two pods change in quick
// succession, that controller often finds its cache outdated and backs off for a second, unless another event arrives.
type resync struct {
	count int
	// delay is zero while the EndpointSlices match the pods.
	delay time.Duration
	due   time.Time
}

// observe returns the time until its next call is needed, or zero.
func (r *resync) observe(now time.Time, pods []*pod) time.Duration {
	outdated := slices.ContainsFunc(pods, func(pod *pod) bool {
		return !pod.Terminating && (pod.Serving == plan.NotServing && pod.Listed || pod.Serving == plan.Serving && pod.Ready && !pod.InService)
	})
	switch {
	case !outdated:
		r.delay, r.due = 0, now
	case r.delay == 0:
		r.delay, r.due = resyncDelay, now.Add(resyncDelay)
	case !now.Before(r.due):
		r.count, r.delay = r.count+1, 4*r.delay
		r.due = now.Add(r.delay)
	}
	return r.due.Sub(now)
}
