package postgresql

import (
	"context"
	"errors"
	"maps"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"

	"tripod.dev/tripod/failover/driver"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// The messages of this file have only fields that were released; test/released keeps their numbers.
// failover/guard has the other direction.
func released[M proto.Message](t *testing.T, m M, text string) M {
	t.Helper()
	if err := prototext.Unmarshal([]byte(text), m); err != nil {
		t.Fatal(err)
	}
	return m
}

// releasedGuard knows neither driver, lineage nor facts.
type releasedGuard struct {
	status *agentv1.GuardStatus
	heard  []*agentv1.GuardCommand
}

func (g *releasedGuard) Host(_, _ string) Host                        { return g }
func (g *releasedGuard) Status() (*agentv1.GuardStatus, string, bool) { return g.status, "", true }

func (g *releasedGuard) Do(_ context.Context, cmd *agentv1.GuardCommand) (*agentv1.GuardResult, error) {
	g.heard = append(g.heard, &agentv1.GuardCommand{Work: cmd.GetWork()})
	return &agentv1.GuardResult{Outcome: agentv1.Outcome_OUTCOME_DONE, Status: g.status}, nil
}

func TestAReleasedGuardIsUnderstoodAndToldAllInItsOwnFields(t *testing.T) {
	guard := &releasedGuard{status: released(t, &agentv1.GuardStatus{},
		`mode: DATABASE_MODE_STOPPED formed: true standby: true position: "0/3000060" timeline: 2 origins {key: 2 value: "north-1@2"}`)}
	d := New(guard, nil)
	g, err := d.begin(driver.Call{Epoch: 3, Dataset: driver.Dataset{Cluster: "north-1"}, Primary: "north-2", PrimaryAddress: "192.0.2.2:5432"})
	if err != nil {
		t.Fatal(err)
	}
	if own := d.lineage().ownOrigins(t.Context(), &g); !maps.Equal(own, map[int64]string{2: "north-1@2"}) {
		t.Errorf("the copy's origins are %v", own)
	}
	if at := fromStatus(g.Status).Position; at.Bytes != 0x3000060 || at.Timeline != 2 {
		t.Errorf("the copy is at %+v", at)
	}

	const origins = `origins {key: 3 value: "north-2@3"}`
	const source = `source {system_identifier: "7" timeline: 3 history {timeline: 2 end: "0/3000000"} ` + origins + `}`
	facts := released(t, &agentv1.RewindCopy{}, source).GetSource()
	_, measured := g.measure(t.Context(), proto.CloneOf(facts))
	_, rewound := g.apply(t.Context(), choice{method: driver.MethodRewind}, proto.CloneOf(facts))
	if err := errors.Join(measured, rewound, g.copy(t.Context(), proto.CloneOf(facts), true), g.follow(t.Context(), facts.GetOrigins())); err != nil {
		t.Fatal(err)
	}
	var want []*agentv1.GuardCommand
	for _, text := range []string{
		`measure {` + source + `}`, `rewind {` + source + `}`, `copy {keep_aside: true ` + source + `}`,
		`start_replica {settings {cluster: "north-1" primary_address: "192.0.2.2:5432"} ` + origins + `}`,
	} {
		want = append(want, released(t, &agentv1.GuardCommand{}, text))
	}
	if diff := cmp.Diff(want, guard.heard, protocmp.Transform()); diff != "" {
		t.Errorf("the guard is told otherwise (-want +got):\n%s", diff)
	}
}
