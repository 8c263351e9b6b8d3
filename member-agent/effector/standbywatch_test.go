package effector

import (
	"context"
	"sync"
	"testing"
	"time"

	"tripod.dev/tripod/failover/driver"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// waitingPrimary is a driver whose primary waits for the standby in south-1.
type waitingPrimary struct {
	driver.Driver
	streaming    []string
	alsoAwaits   []string
	observations int
}

func (*waitingPrimary) Identity() driver.Identity { return driver.Identity{Name: "waiting"} }

func (p *waitingPrimary) Observe(context.Context, driver.Dataset) driver.Observation {
	p.observations++
	return driver.Observation{Role: driver.RolePrimary, Acknowledges: append([]string{"south-1"}, p.alsoAwaits...), Streaming: p.streaming}
}

func (p *waitingPrimary) Promote(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return p.Observe(ctx, c.Dataset), nil
}

// managing returns an active effector that has been granted the primary role, and counts the heartbeats that it requests.
func managing(primary *waitingPrimary, heartbeats *int) (*Effector, *agentv1.RoleGrant) {
	e := &Effector{cfg: Config{Tick: time.Second, Active: func() bool { return true }, Hurry: func() { *heartbeats++ }}.withDefaults(),
		grants: newGrants(), replicas: map[key]*replica{}, results: newResultCache(), drivers: map[string]driver.Driver{"waiting": primary}}
	e.guards = newGuardSessions(e)
	role := &agentv1.RoleGrant{Dataset: &agentv1.DatasetKey{Namespace: "pay", Name: "db"}, Role: agentv1.Role_ROLE_PRIMARY, Driver: "waiting"}
	e.grants.update(&agentv1.Grant{Roles: []*agentv1.RoleGrant{role}}, time.Now().Add(time.Hour))
	return e, role
}

func TestAStandbyThatHasConnectedIsReportedAtOnce(t *testing.T) {
	primary, heartbeats := &waitingPrimary{}, 0
	e, role := managing(primary, &heartbeats)
	start, watch := time.Now(), standbyWatch{Effector: e}
	e.observe(t.Context(), e.replica(keyOf(role.GetDataset())), role)
	for _, round := range []struct {
		what                     string
		at                       time.Duration
		streaming                []string
		observations, heartbeats int
	}{
		{"the primary waits", 0, nil, 1, 0},
		{"it has waited for long", time.Minute, nil, 0, 0},
		{"the standby connects early", time.Second, []string{"south-1"}, 1, 1},
		{"the primary commits", 2 * time.Second, []string{"south-1"}, 0, 0},
	} {
		var work sync.WaitGroup
		primary.streaming, primary.observations, heartbeats = round.streaming, 0, 0
		watch.round(t.Context(), &work, start.Add(round.at))
		if work.Wait(); primary.observations != round.observations || heartbeats != round.heartbeats {
			t.Errorf("%s: %d observations and %d heartbeats", round.what, primary.observations, heartbeats)
		}
	}
}

func TestAPromotedPrimaryThatWaitsForAStandbyIsReportedAtOnce(t *testing.T) {
	for _, c := range []struct {
		what       string
		primary    waitingPrimary
		heartbeats int
	}{
		{"the standby has not connected", waitingPrimary{}, 1},
		{"the standby has connected", waitingPrimary{streaming: []string{"south-1"}}, 0},
		{"a switchover attaches the standby", waitingPrimary{alsoAwaits: []string{"north-1"}}, 0},
	} {
		heartbeats := 0
		e, role := managing(&c.primary, &heartbeats)
		result := e.Carry(t.Context(), &agentv1.Directive{Id: "promote", Verb: agentv1.Verb_VERB_PROMOTE, Dataset: role.GetDataset(), Role: role})
		if result.GetOutcome() != agentv1.Outcome_OUTCOME_DONE || heartbeats != c.heartbeats {
			t.Errorf("%s: the result is %v after %d heartbeats", c.what, result, heartbeats)
		}
	}
}
