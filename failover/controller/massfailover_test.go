package controller

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/report"
)

var massFailover = flag.Bool("mass-failover", false, "measure the automatic failover of 1,000 and 10,000 applications")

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
	const commands = 3 // DETACH, PROMOTE and PROBE
	return report.Row{Bench: fmt.Sprintf("failover/automatic/%d-applications", applications), Ours: m.beyondDrivers(took, commands),
		Unit: "s beyond the drivers", Better: report.Lower, Counts: m.counts()}
}

func TestApplicationsWithThreeReplicasFailOverInOrderWithoutAPlan(t *testing.T) {
	failOverWithoutAPlan(t, 50)
}

func TestBenchMassFailover(t *testing.T) {
	if !*massFailover {
		t.Skip("make bench-engine runs it")
	}
	var small, large report.Row
	t.Run("1000", func(t *testing.T) { small = failOverWithoutAPlan(t, 1000) })
	t.Run("10000", func(t *testing.T) { large = failOverWithoutAPlan(t, 10000) })
	large.Peer, large.Theirs, large.Goal, large.Incomplete = "1,000 applications", small.Ours, new(12*small.Ours), t.Failed()
	for _, row := range []report.Row{small, large} {
		if err := row.Print(os.Stdout); err != nil {
			t.Error(err)
		}
	}
}
