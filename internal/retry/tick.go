package retry

import "time"

// origin is the phase of all ticks. It differs between processes, so a fleet does not act in lockstep.
var origin = time.Now()

// UntilTick returns the time until periodic work is due next, which is at most interval.
//
// Waking an idle process costs more CPU time than most periodic checks do. Ticks therefore fall on multiples of the interval since
// the process started, or on whole seconds if the interval consists of whole seconds, and one wakeup serves many checks.
func UntilTick(interval time.Duration) time.Duration {
	grain := interval
	if interval%time.Second == 0 {
		grain = time.Second
	}
	elapsed := time.Since(origin)
	if elapsed < 0 { // The clock of a synctest bubble starts in 2000, and its ticks must be the same in every run.
		elapsed = time.Duration(time.Now().UnixNano())
	}
	return interval - elapsed%grain
}

// NextTick is time.After(UntilTick(interval)). A loop that also waits for other events must keep the channel until it has
// fired, because a later call may skip a tick.
func NextTick(interval time.Duration) <-chan time.Time { return time.After(UntilTick(interval)) }
