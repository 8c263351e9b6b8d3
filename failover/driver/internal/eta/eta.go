// Package eta estimates how long replication or a copy needs to catch up. It reads no clock.
package eta

import (
	"slices"
	"time"

	"tripod.dev/tripod/failover/driver"
)

const (
	// window is the longest period over which a speed is measured.
	window = 30 * time.Second
	// SettleTime is how long work must lag before only its measured speed counts. Until then, the work may just have arrived.
	SettleTime = 2 * time.Second
)

// Estimator follows work whose goal can move. Its zero value is ready for use by one goroutine at a time.
type Estimator struct{ samples []Sample }

// Sample is the progress at one time, in any unit.
type Sample struct {
	At         time.Time
	Done, Goal int64
}

// Left records a sample and returns the time to its goal, or driver.Never. The assumed speed is in units per second.
func (e *Estimator) Left(now Sample, assumed float64) time.Duration {
	e.samples = slices.DeleteFunc(e.samples, func(s Sample) bool { return now.At.Sub(s.At) > window || s.Done > now.Done })
	e.samples = append(e.samples, now)
	if now.Done >= now.Goal {
		return 0
	}
	speedSince := func(s Sample) float64 { return float64(now.Done-s.Done) / max(now.At.Sub(s.At).Seconds(), 0.001) }
	unmet := slices.IndexFunc(e.samples, func(s Sample) bool { return s.Goal > now.Done })
	speed := speedSince(e.samples[unmet])
	if now.At.Sub(e.samples[unmet].At) < SettleTime {
		speed = max(assumed, speedSince(e.samples[0]))
	}
	if rest := float64(now.Goal - now.Done); rest < speed*driver.Never.Seconds() {
		return time.Duration(rest / speed * float64(time.Second))
	}
	return driver.Never
}
