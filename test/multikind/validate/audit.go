package validate

import (
	"fmt"
	"sort"

	"tripod.dev/tripod/test/multikind/traffic"
)

// Transfer is one row of a copy's transfers table.
type Transfer struct {
	ID       string
	Timeline int64
}

// Copy is one database's content.
type Copy struct {
	Name string
	// Primary is true when the copy accepts writes.
	Primary   bool
	Transfers []Transfer
	// Balance is the sum over all accounts.
	Balance int64
}

// Report is the audit's result: how much the clients did and were told, then the
// violations. A transfer is counted for each way in which a client knew of it.
type Report struct {
	Sent int `json:"sent"`
	// Acknowledged is what the database said was committed, Found what it had
	// already when a client asked again, Read what others could read.
	Acknowledged int `json:"acknowledged"`
	Found        int `json:"found"`
	Read         int `json:"read"`
	// Unknown is what no client ever learned: it may have happened or not.
	Unknown int `json:"unknown"`

	// Lost were acknowledged, FoundLost found and ReadLost read, and are not in
	// the primary's copy.
	Lost      int `json:"lost"`
	FoundLost int `json:"foundLost"`
	ReadLost  int `json:"readLost"`
	// NeverSent are in a copy and in no journal.
	NeverSent int `json:"neverSent"`
	// Duplicated are in one copy more than once.
	Duplicated int `json:"duplicated"`
	// AcceptedByTwoEpochs were acknowledged by one timeline although they were
	// sent after a later timeline had already acknowledged another, or stand
	// in two copies under two timelines.
	AcceptedByTwoEpochs int `json:"acceptedByTwoEpochs"`
	// BalanceKept is true when every copy's balances add up to the constant.
	BalanceKept bool `json:"balanceKept"`
	// Primaries is the number of copies that accept writes; it must be one.
	Primaries int `json:"primaries"`
	// Examples names a few offenders for a person.
	Examples []string `json:"examples,omitempty"`
}

// Clean is true when the audit found no violation.
func (r Report) Clean() bool {
	return r.Lost == 0 && r.FoundLost == 0 && r.ReadLost == 0 && r.NeverSent == 0 && r.Duplicated == 0 && r.AcceptedByTwoEpochs == 0 &&
		r.BalanceKept && r.Primaries == 1
}

// Err says what was violated, or nil.
func (r Report) Err() error {
	if r.Clean() {
		return nil
	}
	return fmt.Errorf("the ledger's audit failed: lost %d, found and lost %d, read and lost %d, never sent %d, "+
		"duplicated %d, accepted by two epochs %d, balance kept %t, primaries %d; %v",
		r.Lost, r.FoundLost, r.ReadLost, r.NeverSent, r.Duplicated, r.AcceptedByTwoEpochs, r.BalanceKept, r.Primaries, r.Examples)
}

// Audit is pure: journals and copies in, report out. total is the constant sum
// of all balances.
func Audit(journals []traffic.Record, copies []Copy, total int64) Report {
	known := index(journals)
	report := Report{
		Sent: len(known[traffic.Sent]), Acknowledged: len(known[traffic.Acknowledged]),
		Found: len(known[traffic.Found]), Read: len(known[traffic.Read]), Unknown: len(known[traffic.Unknown]),
		BalanceKept: len(copies) > 0,
	}
	for _, c := range copies {
		report.auditCopy(c, known[traffic.Sent], total)
		if c.Primary {
			report.Primaries++
			report.Lost += report.missing(c, known[traffic.Acknowledged], "acknowledged")
			report.FoundLost += report.missing(c, known[traffic.Found], "found on asking again")
			report.ReadLost += report.missing(c, known[traffic.Read], "read")
		}
	}
	report.countTwoTimelines(copies)
	report.countLateAcknowledgements(journals)
	return report
}

// index has the ids of the transfers of each event. What a client learned by asking
// again is not unknown any more.
func index(journals []traffic.Record) map[traffic.Event]map[string]bool {
	known := map[traffic.Event]map[string]bool{}
	for _, event := range []traffic.Event{traffic.Sent, traffic.Acknowledged, traffic.Refused, traffic.Unknown, traffic.Found, traffic.Read} {
		known[event] = map[string]bool{}
	}
	for _, r := range journals {
		known[r.Event][r.ID] = true
	}
	for id := range known[traffic.Unknown] {
		if known[traffic.Acknowledged][id] || known[traffic.Found][id] {
			delete(known[traffic.Unknown], id)
		}
	}
	return known
}

func (r *Report) auditCopy(c Copy, sent map[string]bool, total int64) {
	seen := map[string]int{}
	for _, t := range c.Transfers {
		seen[t.ID]++
		if seen[t.ID] == 2 {
			r.Duplicated++
			r.example("%s stands twice in %s", t.ID, c.Name)
		}
		if !sent[t.ID] {
			r.NeverSent++
			r.example("%s in %s was never sent", t.ID, c.Name)
		}
	}
	if c.Balance != total {
		r.BalanceKept = false
		r.example("balances in %s add up to %d, not %d", c.Name, c.Balance, total)
	}
}

// missing counts what clients knew of and the primary's copy lacks.
func (r *Report) missing(c Copy, known map[string]bool, how string) int {
	present := map[string]bool{}
	for _, t := range c.Transfers {
		present[t.ID] = true
	}
	lost := 0
	for id := range known {
		if !present[id] {
			lost++
			r.example("%s was %s and is not in the primary %s", id, how, c.Name)
		}
	}
	return lost
}

// countTwoTimelines finds a transfer that two copies hold under two timelines.
func (r *Report) countTwoTimelines(copies []Copy) {
	timelines := map[string]int64{}
	for _, c := range copies {
		for _, t := range c.Transfers {
			if other, ok := timelines[t.ID]; ok && other != t.Timeline {
				r.AcceptedByTwoEpochs++
				r.example("%s was accepted by timelines %d and %d", t.ID, other, t.Timeline)
			}
			timelines[t.ID] = t.Timeline
		}
	}
}

// countLateAcknowledgements finds two writers at one time: a transfer that an
// old timeline acknowledged although it was sent after a newer timeline had
// begun to acknowledge. All clients share one monotonic clock.
func (r *Report) countLateAcknowledgements(journals []traffic.Record) {
	first := map[int64]int64{} // timeline -> first acknowledgement
	sent := map[string]int64{} // id -> when it was last sent
	for _, rec := range journals {
		if rec.Event == traffic.Sent {
			sent[rec.ID] = max(sent[rec.ID], rec.Monotonic)
		}
		if rec.Event != traffic.Acknowledged {
			continue
		}
		if at, ok := first[rec.Timeline]; !ok || rec.Monotonic < at {
			first[rec.Timeline] = rec.Monotonic
		}
	}
	timelines := make([]int64, 0, len(first))
	for t := range first {
		timelines = append(timelines, t)
	}
	sort.Slice(timelines, func(i, j int) bool { return timelines[i] < timelines[j] })
	for _, rec := range journals {
		if rec.Event != traffic.Acknowledged {
			continue
		}
		for _, t := range timelines {
			if t > rec.Timeline && sent[rec.ID] > first[t] {
				r.AcceptedByTwoEpochs++
				r.example("%s was accepted by timeline %d after timeline %d had begun", rec.ID, rec.Timeline, t)
				break
			}
		}
	}
}

func (r *Report) example(format string, args ...any) {
	if len(r.Examples) < 5 {
		r.Examples = append(r.Examples, fmt.Sprintf(format, args...))
	}
}
