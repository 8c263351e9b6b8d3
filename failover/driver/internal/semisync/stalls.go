package semisync

import (
	"maps"
	"slices"
	"time"
)

// stallLimit is how long a standby may lack a transaction that another standby has.
const stallLimit = 3 * time.Second

// backlogs holds the standbys that are behind another standby. In a quorum no commit waits for them,
// so nothing else reveals one that is connected but cannot write its relay log.
type backlogs map[string]backlog

// backlog is a number of transactions that another standby has had since some time.
type backlog struct {
	target int64
	since  time.Time
}

// next returns the backlogs after a reading of the standbys' reports, and the standbys that have stalled.
func (b backlogs) next(received map[string]int64, now time.Time) (next backlogs, stalled []string) {
	var lead int64
	for _, count := range received {
		lead = max(lead, count)
	}
	next = backlogs{}
	for _, name := range slices.Sorted(maps.Keys(received)) {
		switch open := b[name]; {
		case received[name] == lead:
		case received[name] >= open.target:
			next[name] = backlog{lead, now}
		default:
			if next[name] = open; now.Sub(open.since) >= stallLimit {
				stalled = append(stalled, name)
			}
		}
	}
	return next, stalled
}
