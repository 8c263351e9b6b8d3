package evidence

import (
	"fmt"
	"strings"
	"time"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Measured is what a chain says of its run. The RTO counts from the last moment at which
// writes were possible, and is the sum of the four other durations.
type Measured struct {
	Detect, Fence, Promote, Route, RTO time.Duration
	RPO                                string
	Approvers                          []string
}

// Measure recomputes RTO and RPO from the records alone.
func Measure(chain []Record) (Measured, error) {
	var m Measured
	at := map[failover.Mark]time.Duration{}
	var pause time.Duration
	for _, r := range chain {
		pause = max(pause, releasedPause(r))
		switch mark, since := failover.Mark(r.Mark), time.Duration(r.SinceHeardMicros)*time.Microsecond; {
		case mark == failover.MarkServed:
			for earlier := range at {
				at[earlier] = max(0, at[earlier]-since)
			}
		case mark != "":
			at[mark] = max(at[mark], since) // Of several datasets the last one to pass a mark counts.
		}
		if r.Kind == string(failover.NoteApproval) {
			m.Approvers = append(m.Approvers, r.Subject)
		}
		if r.Mark == string(failover.MarkRouted) {
			_, m.RPO, _ = strings.Cut(r.Text, "RPO ")
		}
	}
	for _, mark := range []failover.Mark{failover.MarkDetected, failover.MarkFenced, failover.MarkPromoted, failover.MarkRouted} {
		if _, ok := at[mark]; !ok {
			return m, fmt.Errorf("the RTO and RPO cannot be measured, because the run was not completed (its audit trail has no %q event)",
				mark)
		}
	}
	m.Detect = at[failover.MarkDetected]
	m.Fence = at[failover.MarkFenced] - m.Detect
	m.Promote = at[failover.MarkPromoted] - at[failover.MarkFenced]
	m.RTO = at[failover.MarkRouted]
	if pause > m.RTO+time.Millisecond { // the pause is rounded
		m.RTO = pause
	}
	m.Route = m.RTO - at[failover.MarkPromoted]
	return m, nil
}

// MeasureApplication reads from the records whether the application served after the move, and how long after the start
// of the RTO. The duration is 0 unless the result is Serving.
func MeasureApplication(chain []Record) (v1alpha1.ServingResult, time.Duration) {
	for _, r := range chain {
		if r.Mark == string(failover.MarkApplicationServing) {
			return v1alpha1.ResultServing, time.Duration(r.SinceHeardMicros) * time.Microsecond
		}
		if r.Mark == string(failover.MarkApplicationNotServing) {
			return v1alpha1.ResultNotServing, 0
		}
	}
	return v1alpha1.ResultNotMeasured, 0
}

// releasedPause reads a switchover's write pause from a record of formats 1 and 2, whose marks
// counted from a later moment and so gave a shorter RTO. The text is part of those formats.
func releasedPause(r Record) time.Duration {
	var seconds float64
	if r.Kind != string(failover.NoteResult) || r.Subject != r.Run {
		return 0
	}
	if _, err := fmt.Sscanf(r.Text, "open for writing; the pause was at most %f s", &seconds); err != nil {
		return 0
	}
	return time.Duration(seconds * float64(time.Second))
}

// LossBound reads the RPO of a record with the mark Routed, whose text is part of the format.
// bounded is false for every RPO but an unqualified 0 and "at most N s".
func LossBound(rpo string) (loss time.Duration, bounded bool) {
	var seconds int64
	_, err := fmt.Sscanf(rpo, "at most %d s", &seconds)
	return time.Duration(seconds) * time.Second, err == nil || rpo == "0"
}
