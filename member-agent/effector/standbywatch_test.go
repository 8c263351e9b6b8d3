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
	observations int
}

func (*waitingPrimary) Identity() driver.Identity { return driver.Identity{Name: "waiting"} }

func (p *waitingPrimary) Observe(context.Context, driver.Dataset) driver.Observation {
	p.observations++
	return driver.Observation{Role: driver.RolePrimary, Acknowledges: []string{"south-1"}, Streaming: p.streaming}
}

func TestAStandbyThatHasConnectedIsReportedAtOnce(t *testing.T) {
	primary, heartbeats := &waitingPrimary{}, 0
	e := &Effector{cfg: Config{Tick: time.Second, Active: func() bool { return true }, Hurry: func() { heartbeats++ }}.withDefaults(),
		grants: newGrants(), replicas: map[key]*replica{}, drivers: map[string]driver.Driver{"waiting": primary}}
	e.guards = newGuardSessions(e)
	role := &agentv1.RoleGrant{Dataset: &agentv1.DatasetKey{Namespace: "pay", Name: "db"}, Role: agentv1.Role_ROLE_PRIMARY, Driver: "waiting"}
	start, watch := time.Now(), standbyWatch{Effector: e}
	e.grants.update(&agentv1.Grant{Roles: []*agentv1.RoleGrant{role}}, start.Add(time.Hour))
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
