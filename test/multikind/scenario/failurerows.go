package scenario

import (
	"cmp"
	"time"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/validate"
)

// failureRow is one failure that the benchmark measures at real distances.
type failureRow struct {
	component string
	failure   failure
	// The goal for the median pause is goalRatio times the peer's, or else goalSeconds.
	goalRatio, goalSeconds float64
	// profile is the hub's, or empty for the default.
	profile string
}

func (row failureRow) name() string {
	if row.profile != "" {
		return "failure/" + row.component + "-fast/real-distances"
	}
	return "failure/" + row.component + "/real-distances"
}

func failureRows() []failureRow {
	center := failure{ofPrimary: true, fault: ofCenter(fault.PowerOff)}
	node := failure{ofPrimary: true, fault: ofNode(fault.PowerOffNode)}
	return []failureRow{
		{component: "switchover", goalRatio: 0.5, failure: failure{ofPrimary: true, planned: switchOver}},
		{component: "primary-crash", goalRatio: 0.75, failure: failure{ofPrimary: true, cannotStart: true}},
		{component: "primary-center", goalRatio: 0.75, failure: center},
		{component: "primary-disk", goalRatio: 0.75, failure: failure{ofPrimary: true, fault: ofNode(fault.FailVolume)}},
		{component: "maintenance", goalRatio: 0.5, failure: failure{ofPrimary: true, planned: drainAndRestore}},
		{component: "primary-hang", goalRatio: 0.75, failure: failure{ofPrimary: true, fault: hangingDatabase}},
		{component: "primary-node", goalRatio: 0.75, failure: node},
		{component: "primary-center", goalRatio: 0.33, failure: center, profile: "Fast"},
		{component: "primary-node", goalRatio: 0.33, failure: node, profile: "Fast"},
		{component: "standby-link", goalSeconds: 0.5, failure: failure{fault: ofReplicationLink}},
		{component: "standby-node", goalSeconds: 0.5, failure: failure{fault: ofNode(fault.PowerOffNode)}},
		{component: "standby-center", goalSeconds: 0.5, failure: failure{fault: ofCenter(fault.PowerOff)}},
	}
}

// outage is what one round did to one system, as its write probe saw it.
type outage struct {
	// pause is the longest time without an acknowledged write.
	pause time.Duration
	// recovered is false if writes did not resume on the expected replica in time.
	recovered        bool
	lost, twoWriters int
}

// failureRound is the result of one round.
type failureRound struct {
	ours, theirs outage
	peer         string
	// clientPause is the pause of the ledger's clients, which depend on DNS and on their timeouts.
	clientPause time.Duration
	// phases divide the pause of a move; see phasesOf.
	phases map[string]time.Duration
	audit  validate.Report
}

// results returns the median pause with its goal, the worst pause, and the median pause of the ledger's clients.
// A pause is only a lower bound if the count unrecovered is not zero.
func (row failureRow) results(rounds []failureRound) []report.Row {
	median := report.Row{Bench: row.name(), Unit: "s", Better: report.Lower, Rounds: len(rounds), Peer: rounds[0].peer, Counts: map[string]int{"unrecovered": 0}}
	var ours, theirs, clients []float64
	phases := map[string][]time.Duration{}
	for _, r := range rounds {
		ours, theirs, clients = append(ours, seconds(r.ours.pause)), append(theirs, seconds(r.theirs.pause)), append(clients, seconds(r.clientPause))
		for phase, took := range r.phases {
			phases[phase] = append(phases[phase], took)
		}
		median.Incomplete = !r.addCounts(median.Counts) || median.Incomplete
	}
	for phase, took := range phases {
		median.Counts[phase+"Millis"] = int(stats.Median(took).Milliseconds())
	}
	median.Ours, median.Theirs = stats.Median(ours), stats.Median(theirs)
	if goal := cmp.Or(row.goalSeconds, row.goalRatio*median.Theirs); goal > 0 {
		median.Goal = &goal
	}
	return []report.Row{median,
		{Bench: row.name() + "/max", Ours: stats.Percentile(ours, 100), Peer: median.Peer, Theirs: stats.Percentile(theirs, 100),
			Unit: "s", Better: report.Lower, Rounds: len(rounds)},
		{Bench: row.name() + "/through-dns", Ours: stats.Median(clients), Unit: "s", Better: report.Lower, Rounds: len(rounds)},
	}
}

// addCounts reports whether the round is valid: both systems have recovered, and Tripod's audit is clean.
func (r failureRound) addCounts(counts map[string]int) (valid bool) {
	counts["lost"] += r.audit.Lost + r.audit.FoundLost + r.audit.ReadLost + r.ours.lost
	counts["duplicated"] += r.audit.Duplicated
	counts["twoWriters"] += r.audit.AcceptedByTwoEpochs + r.ours.twoWriters
	if !r.ours.recovered {
		counts["unrecovered"]++
	}
	if r.peer != "" {
		counts["peerLost"] += r.theirs.lost
		if !r.theirs.recovered {
			counts["peerUnrecovered"]++
		}
	}
	return r.ours.recovered && (r.peer == "" || r.theirs.recovered) && r.audit.Clean() && r.ours.lost+r.ours.twoWriters == 0
}
