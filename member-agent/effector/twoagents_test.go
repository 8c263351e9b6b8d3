package effector_test

import (
	"context"
	"errors"
	"testing"

	"tripod.dev/tripod/failover/driver/guardclient"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// interceptedGuard calls before with each command, which it may delay, edit or fail.
type interceptedGuard struct {
	guard  guardclient.Host
	before func(*agentv1.GuardCommand) error
}

func (g interceptedGuard) Host(string, string) guardclient.Host         { return g }
func (g interceptedGuard) Status() (*agentv1.GuardStatus, string, bool) { return g.guard.Status() }

func (g interceptedGuard) Do(ctx context.Context, cmd *agentv1.GuardCommand) (*agentv1.GuardResult, error) {
	if err := g.before(cmd); err != nil {
		return nil, err
	}
	return g.guard.Do(ctx, cmd)
}

func (f *fleet) guardHost(name string) guardclient.Host {
	return f.centers[name].effector.Guards().Host(dataset.GetNamespace(), dataset.GetName())
}

func (f *fleet) lastChange(name string) string {
	status, _, _ := f.guardHost(name).Status()
	return status.GetLastChange()
}

// resyncByAnotherAgent makes a replica follow the primary, but ends before it would start the replica.
func (f *fleet) resyncByAnotherAgent(name string, before func(*agentv1.GuardCommand)) (wouldStart bool) {
	f.mu.Lock()
	role, incarnation := f.roleLocked(name), f.incarnation
	role.Primary, role.PrimaryAddress = f.primary, f.centers[f.primary].address
	f.mu.Unlock()
	errNotStarted := errors.New("the test does not start the replica yet")
	d, call, err := f.centers[name].effector.SecondAgent(interceptedGuard{f.guardHost(name), func(cmd *agentv1.GuardCommand) error {
		if before(cmd); cmd.GetStartReplica() != nil {
			return errNotStarted
		}
		return nil
	}}, role, incarnation)
	must(f.t, err)
	_, err = d.Resync(f.t.Context(), call, false)
	f.t.Log(err)
	return errors.Is(err, errNotStarted)
}

// A second pg_rewind would write a checkpoint on the primary's timeline, after which only a clone could repair the replica.
func TestAgentsThatOverlapRewindAFormerPrimaryOnce(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.form()
	f.exec("north-1", "INSERT INTO transfer VALUES (1)")
	f.off("south-1")
	f.off("north-2")
	f.superuser("north-1", "CHECKPOINT") // no standby gets this WAL
	f.off("north-1")
	f.commit(func() { f.mayReturnTo = "south-1" }) // north-1's own agent then has no primary to follow
	f.comeBack("north-2")
	f.failOver("north-2")
	f.comeBack("north-1")

	// Each agent pauses at one command, until the agents above it in this list have finished.
	var rewound string
	agents := func() {
		if !f.resyncByAnotherAgent("north-1", func(*agentv1.GuardCommand) {}) {
			t.Fatal("the first agent did not rewind the replica")
		}
		rewound = f.lastChange("north-1")
	}
	for _, agent := range []struct {
		name                    string
		pausesAtRewind, isOlder bool
	}{
		{name: "an agent that has read the primary's position"},
		{name: "an agent that has measured the replica", pausesAtRewind: true},
		{name: "an agent of an older release", pausesAtRewind: true, isOlder: true},
	} {
		others := agents
		agents = func() {
			wouldStart := f.resyncByAnotherAgent("north-1", func(cmd *agentv1.GuardCommand) {
				if agent.isOlder {
					cmd.IfLastChange = ""
				}
				if agent.pausesAtRewind && cmd.GetRewind() != nil || !agent.pausesAtRewind && cmd.GetMeasure() != nil {
					others()
				}
			})
			if wouldStart || !agent.isOlder && f.lastChange("north-1") != rewound {
				t.Errorf("the guard obeyed %s before the rewind", agent.name)
			}
		}
	}
	if agents(); rewound == "" {
		t.Fatal("the replica needed no rewind")
	}

	f.commit(func() { f.mayReturnTo = "" })
	f.exec("north-2", "INSERT INTO transfer VALUES (2)")
	f.answers("north-1", "SELECT count(*)::text FROM transfer", "2")
}
