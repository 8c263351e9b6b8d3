package controller

import (
	"flag"
	"fmt"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/report"
)

var massFailover = flag.Bool("mass-failover", false, "measure the automatic failover of 1,000 and 10,000 applications")

// quorumCommands are DETACH, PROMOTE and PROBE.
const quorumCommands = 3

// quorumDataset has a third replica, and commits on either standby.
func quorumDataset(name string) *v1alpha1.Dataset {
	d := manyDataset(name)
	d.Spec.Members = append(d.Spec.Members, v1alpha1.DatasetMember{Cluster: "south-1", Link: v1alpha1.LinkAsynchronous})
	d.Status.SyncSet, d.Status.Quorum = []string{"north-1"}, &v1alpha1.Quorum{Standbys: []string{"north-2", "south-1"}}
	return d
}

// failOverWithoutAPlan uses the defaults: each application gets its own run, which compares both standbys.
func failOverWithoutAPlan(t *testing.T, applications int) report.Row {
	m := newManyOf(t, applications, quorumDataset)
	took := m.recoverAll(t)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.detached < 2*applications {
		t.Errorf("only %d standbys of %d applications were compared", m.detached, applications)
	}
	return report.Row{Bench: fmt.Sprintf("failover/automatic/%d-applications", applications), Ours: m.beyondDrivers(took, quorumCommands),
		Unit: "s beyond the drivers", Better: report.Lower, Counts: m.counts()}
}

func TestApplicationsWithThreeReplicasFailOverInOrderWithoutAPlan(t *testing.T) {
	failOverWithoutAPlan(t, 50)
}

// consecutiveCommits counts the commits that each wave of an automatic failover waits for one after the other. In a synctest
// bubble only the commits and the drivers take time, so the result does not depend on the machine.
func consecutiveCommits(t *testing.T, applications int) (perWave float64) {
	synctest.Test(t, func(t *testing.T) {
		m := newManyOf(t, applications, quorumDataset)
		m.store.takes = 30 * time.Millisecond // between two regions
		perWave = m.beyondDrivers(m.recoverAll(t), quorumCommands) / m.store.takes.Seconds() / layers
	})
	return perWave
}

func TestBenchMassFailover(t *testing.T) {
	if !*massFailover {
		t.Skip("make bench-engine runs it")
	}
	var small, large report.Row
	t.Run("1000", func(t *testing.T) { small = failOverWithoutAPlan(t, 1000) })
	t.Run("10000", func(t *testing.T) { large = failOverWithoutAPlan(t, 10000) })
	large.Peer, large.Theirs, large.Goal, large.Incomplete = "1,000 applications", small.Ours, new(12*small.Ours), t.Failed()
	commits := report.Row{Bench: "failover/automatic/commits-per-wave", Ours: consecutiveCommits(t, 1000), Unit: "consecutive commits",
		Better: report.Lower}
	for _, row := range []report.Row{small, large, commits} {
		if err := row.Print(os.Stdout); err != nil {
			t.Error(err)
		}
	}
}
