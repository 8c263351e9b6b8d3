package scenario

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/traffic"
	"tripod.dev/tripod/test/multikind/validate"
)

const (
	// outageTimeout is how long a round waits for writes to resume before it repairs the lab.
	outageTimeout = 30 * time.Second
	// observation is the least time for which a round keeps the fault in force. It includes
	// the end of a lease and a change of the sync set, either of which may pause writes again.
	observation = 12 * time.Second
)

// failureRow is one failure at one set of distances.
type failureRow struct {
	name string
	// goal is the longest acceptable time without an acknowledged write, in seconds.
	goal      float64
	failure   failure
	distances fault.Preset
	// profile is the hub's, or empty for the default.
	profile string
}

// failureRows alternates faults of the primary with others, which fill the time until the engine
// answers such a fault again.
func failureRows() (rows []failureRow) {
	for _, distances := range []struct {
		name   string
		preset fault.Preset
	}{{"0ms", fault.NoDistances}, {"real-distances", fault.RealDistances}} {
		add := func(name string, goal float64, x failure) {
			rows = append(rows, failureRow{"failure/" + name + "/" + distances.name, goal, x, distances.preset, ""})
		}
		center := failure{ofPrimary: true, fault: ofCenter(fault.PowerOff)}
		add("primary-crash", 5, failure{ofPrimary: true, cannotStart: true})
		add("primary-center", leaseSeconds+1, center)
		add("primary-disk", 5, failure{ofPrimary: true, fault: ofNode(fault.FailVolume)})
		add("maintenance", 1, failure{ofPrimary: true, planned: true})
		add("primary-hang", 10, failure{ofPrimary: true, fault: hangingDatabase})
		add("standby-link", 0.5, failure{fault: ofReplicationLink})
		add("standby-node", 0.5, failure{fault: ofNode(fault.PowerOffNode)})
		add("primary-node", leaseSeconds+1.5, failure{ofPrimary: true, fault: ofNode(fault.PowerOffNode)})
		add("standby-center", 0.5, failure{fault: ofCenter(fault.PowerOff)})
		rows = append(rows, failureRow{"failure/primary-center-fast/" + distances.name, 2.5, center, distances.preset, "Fast"})
	}
	return rows
}

// failureRound is the result of one round.
type failureRound struct {
	// pause is the longest time without an acknowledged write while the fault was in force.
	pause time.Duration
	// recovered is false if writes did not resume, or the primary did not move, in time.
	recovered bool
	audit     validate.Report
}

// result is the 95th percentile of the pauses. It is only a lower bound if the count unrecovered is not zero.
// The count twoWriters is the number of transfers that an old primary accepted after a new one had begun to.
func (row failureRow) result(rounds []failureRound) report.Row {
	result := report.Row{Bench: row.name, Unit: "s", Better: report.Lower, Rounds: len(rounds), Goal: &row.goal, Counts: map[string]int{"unrecovered": 0}}
	var pauses []float64
	for _, r := range rounds {
		pauses = append(pauses, seconds(r.pause))
		if !r.recovered {
			result.Counts["unrecovered"]++
		}
		result.Counts["lost"] += r.audit.Lost + r.audit.FoundLost + r.audit.ReadLost
		result.Counts["duplicated"] += r.audit.Duplicated
		result.Counts["twoWriters"] += r.audit.AcceptedByTwoEpochs
		result.Incomplete = result.Incomplete || !r.recovered || !r.audit.Clean()
	}
	result.Ours = stats.Percentile(pauses, 95)
	return result
}

// benchFailures measures the rows of each profile in a lab of its own.
func benchFailures(ctx context.Context, config BenchConfig, rows []failureRow, tell func(string)) error {
	for _, profile := range []string{"", "Fast"} {
		chosen := slices.DeleteFunc(slices.Clone(rows), func(row failureRow) bool { return row.profile != profile })
		if config.Lab.Profile = profile; len(chosen) == 0 {
			continue
		}
		results, err := benchInLab(ctx, config, chosen, tell)
		for i, rounds := range results {
			if len(rounds) == 0 {
				continue
			}
			result := chosen[i].result(rounds)
			if err == nil && config.Peer != nil {
				err = chosen[i].comparePeer(ctx, config, &result, tell)
			}
			err = errors.Join(err, result.Print(config.Out))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// comparePeer plays as many rounds on the peer, and adds its result to the row.
func (row failureRow) comparePeer(ctx context.Context, config BenchConfig, result *report.Row, tell func(string)) error {
	var pauses []float64
	for range result.Rounds {
		round, err := config.Peer(ctx, config.Lab, strings.Split(row.name, "/")[1], row.distances)
		if err != nil {
			return fmt.Errorf("measure %s on the peer: %w", row.name, err)
		}
		tell(fmt.Sprintf("%s: %s had no acknowledged write for %.3f s", row.name, round.System, round.Pause.Seconds()))
		if pauses = append(pauses, seconds(round.Pause)); !round.Recovered {
			result.Counts["peerUnrecovered"]++
		}
		result.Peer, result.Theirs = round.System, stats.Percentile(pauses, 95)
	}
	return nil
}

// benchInLab measures rows in a lab with workers and volumes, which it creates and removes.
func benchInLab(ctx context.Context, config BenchConfig, rows []failureRow, tell func(string)) (results [][]failureRound, err error) {
	// The audit needs a ledger without the transfers of an earlier, interrupted run.
	down := func() error { return lab.Down(context.WithoutCancel(ctx), config.Lab.StateRoot, config.Lab.Name, tell) }
	if err := down(); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, down()) }()
	f, err := Boot(ctx, withWorkers(config.Lab), tell)
	if err != nil {
		return nil, err
	}
	if err := f.Deploy(ctx); err != nil {
		return nil, err
	}
	journals, err := f.journalsIn(ctx, config.Folder)
	if err != nil {
		return nil, err
	}
	return measureInTurn(ctx, f, rows, journals, config.Rounds)
}

// measureInTurn gives every row one round before any has its next. It stops at the first violation,
// because every later audit would count that violation again.
func measureInTurn(ctx context.Context, f *Fleet, rows []failureRow, journals string, count int) ([][]failureRound, error) {
	results := make([][]failureRound, len(rows))
	for n := range count {
		for i, row := range rows {
			f.tell(fmt.Sprintf("%s: round %d of %d", row.name, n+1, count))
			if _, err := f.Inject(ctx, fault.Fault{Kind: fault.Distances, Preset: row.distances}); err != nil {
				return results, err
			}
			round, err := row.failure.measure(ctx, f, journals, n%2 == 1)
			if err == nil {
				results[i], err = append(results[i], round), round.audit.Err()
			}
			if err != nil {
				return results, fmt.Errorf("measure %s: %w", row.name, err)
			}
		}
	}
	return results, nil
}

// measure injects the failure under load, repairs the lab and audits the ledger. The hub's
// leader is in the affected center if withLeader is set, and otherwise in the other center
// of that region.
func (x failure) measure(ctx context.Context, f *Fleet, journals string, withLeader bool) (round failureRound, err error) {
	r, err := x.awaitRoles(ctx, f)
	if err != nil {
		return round, err
	}
	leader := r.primary
	if x.ofPrimary != withLeader {
		leader = r.standby
	}
	if err := f.LeadFrom(ctx, leader); err != nil {
		return round, err
	}
	b, err := f.OpenBusiness(ctx, journals, fmt.Sprintf("bench%d", time.Now().Unix()))
	if err != nil {
		return round, err
	}
	b.Start(ctx)
	defer func() { err = errors.Join(err, b.Stop()) }()
	if err := b.AwaitTransfers(ctx, 500, time.Minute); err != nil {
		return round, err
	}
	effect, err := x.inject(ctx, f, r)
	if err != nil {
		return round, err
	}
	if x.planned {
		round.recovered = true
	} else if err := x.observe(ctx, b, r); err != nil {
		f.tell("no recovery: " + err.Error())
	} else {
		round.recovered = true
	}
	if round.pause, err = b.longestPauseSoFar(int64(effect.Monotonic)); err != nil {
		return round, err
	}
	f.tell(fmt.Sprintf("the longest time without an acknowledged write was %.3f s", round.pause.Seconds()))
	if err := x.repair(ctx, f, r); err != nil {
		return round, err
	}
	round.audit, err = b.AwaitCopies(ctx, 2*time.Minute)
	return round, err
}

// observe keeps the fault in force, and returns an error unless the ledger recovers from it.
func (x failure) observe(ctx context.Context, b *Business, r roles) error {
	ctx, cancel := context.WithTimeout(ctx, outageTimeout)
	defer cancel()
	if err := b.fleet.outlive(ctx, observation); err != nil {
		return err
	}
	if x.ofPrimary {
		if err := b.fleet.awaitPromotion(ctx, r, outageTimeout); err != nil {
			return err
		}
	}
	return b.AwaitTransfers(ctx, 100, outageTimeout)
}

// longestPauseSoFar is longestPause, but it also counts a pause that has not ended yet.
func (b *Business) longestPauseSoFar(since int64) (time.Duration, error) {
	current := time.Duration(traffic.Monotonic() - max(since, b.ledger.Counters().LastAcknowledged.Load()))
	ended, err := b.longestPause(since)
	return max(ended, current), err
}
