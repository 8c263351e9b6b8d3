package planning

import "time"

// Intervals and limits of a plan run, by wall clock.
const (
	// ProgressInterval is the interval at which the states alone are recorded. The interval grows with the
	// number of applications, because the journal of a thousand is 400 KB.
	ProgressInterval               = time.Second
	ProgressIntervalPerApplication = 5 * time.Millisecond
	// TargetTimeout is how long an application may look for a target before it counts as stuck. The next
	// timeout is how long its run may take. After either, the next wave stops waiting for it.
	TargetTimeout = 10 * time.Second
	RunTimeout    = 2 * time.Minute
	// MaxStartsPerTurn limits the runs that one turn creates, so that the first ones progress while the last
	// are written.
	MaxStartsPerTurn = 64
)
