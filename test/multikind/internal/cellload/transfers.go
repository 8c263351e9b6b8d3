package cellload

import (
	"slices"
	"time"

	"tripod.dev/tripod/deploy/cells"
	"tripod.dev/tripod/test/bench/report/stats"
)

// Transfer is one transfer as its user saw it.
type Transfer struct {
	ID     string `json:"id"`
	From   int64  `json:"from"`
	To     int64  `json:"to"`
	Amount int64  `json:"amount"`
	// Sent is the start of the first attempt, and Done the end of the last.
	Sent time.Time `json:"sent"`
	Done time.Time `json:"done"`
	// Acknowledged is false if the load stopped before the user learned the outcome.
	Acknowledged bool   `json:"acknowledged"`
	Cluster      string `json:"cluster,omitempty"`
	// FirstError is empty if the first attempt succeeded.
	FirstError string `json:"firstError,omitempty"`
}

// Slot is the slot of the paying account.
func (t Transfer) Slot() int32 { return int32(t.From % cells.Slots) }

// Transfers are in the order in which they ended.
type Transfers []Transfer

// Where returns the transfers that keep accepts.
func (transfers Transfers) Where(keep func(Transfer) bool) Transfers {
	return slices.DeleteFunc(slices.Clone(transfers), func(t Transfer) bool { return !keep(t) })
}

// Failed returns the transfers whose first attempt failed.
func (transfers Transfers) Failed() Transfers {
	return transfers.Where(func(t Transfer) bool { return t.FirstError != "" })
}

// LongestPause is the longest time after since without an acknowledgement, including a pause that has not ended.
func (transfers Transfers) LongestPause(since time.Time) (longest time.Duration) {
	for _, t := range transfers {
		if longest = max(longest, t.Done.Sub(since)); t.Acknowledged && t.Done.After(since) {
			since = t.Done
		}
	}
	return longest
}

// Latency returns a percentile of the transfers' durations, including their retries. It is 0 without transfers.
func (transfers Transfers) Latency(percentile int) time.Duration {
	var durations []time.Duration
	for _, t := range transfers {
		durations = append(durations, t.Done.Sub(t.Sent))
	}
	return stats.Percentile(durations, percentile)
}
