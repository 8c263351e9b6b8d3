package lease

import "time"

// pause is the hub's most recent pause between two renewals that was too short to restart the count of steady time. An
// election causes one, and can end the lease of a healthy cluster. All times are in that count.
type pause struct {
	newest      time.Duration // of the newest renewal
	end, length time.Duration
}

// applied notes a renewal, and returns the length of the pause that has just ended, or 0. A new leader watches for
// tolerance before it declares a cluster lost, so a cluster that is renewed within that time was never lost.
func (p *pause) applied(steady, tolerance time.Duration) time.Duration {
	if gap := steady - p.newest; p.newest > 0 && gap > tolerance {
		p.end, p.length = steady, gap
	}
	if p.newest = steady; steady+tolerance < p.end || steady > p.end+tolerance {
		p.length = 0
	}
	return p.length
}
