package fleetstate

import (
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/types"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestObservationsAreTheNewest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := NewObservations(2*time.Second, Monotonic())
		report := func(seq uint64, active bool, state string, age int64) {
			o.Note("north-1", &agentv1.Heartbeat{Seq: seq, Replica: "r1", Active: active, Datasets: []*agentv1.DatasetObservation{
				{Dataset: &agentv1.DatasetKey{Namespace: "pay", Name: "ledger"}, State: state, AgeMillis: age},
			}})
		}
		key := CopyKey{types.NamespacedName{Namespace: "pay", Name: "ledger"}, "north-1"}
		expect := func(what, state string, age time.Duration) {
			t.Helper()
			if got, ok := o.Get(key); !ok || got.GetState() != state || got.Age != age {
				t.Errorf("%s: got %v, age %v", what, got.GetState(), got.Age)
			}
		}
		report(5, true, "Running", 300)
		expect("the age is the agent's plus ours", "Running", 300*time.Millisecond)
		<-time.After(time.Second)
		report(4, true, "Stopped", 0)
		expect("a late heartbeat changes nothing", "Running", 1300*time.Millisecond)
		report(6, false, "Stopped", 0)
		expect("a passive replica has no say", "Running", 1300*time.Millisecond)
		<-time.After(2 * time.Second)
		report(1, true, "Streaming", 0)
		expect("a replica that started anew is heard", "Streaming", 0)
	})
}

// For how long a copy runs is counted from the first word in a row, to the newest.
func TestObservationsTellForHowLongACopyRuns(t *testing.T) {
	now := time.Duration(0)
	o := NewObservations(3*time.Second, func() time.Duration { return now })
	key := CopyKey{types.NamespacedName{Namespace: "pay", Name: "ledger"}, "north-1"}
	for i, tc := range []struct {
		state string
		want  time.Duration
	}{
		{"Streaming", 0}, {"CatchingUp", time.Second}, {"Streaming", 2 * time.Second}, {"Copying", 0}, {"Stopped", 0},
		{"Detached", 0}, {"Running", time.Second},
	} {
		now += time.Second
		o.Note("north-1", &agentv1.Heartbeat{Seq: uint64(i + 1), Replica: "r1", Active: true, Datasets: []*agentv1.DatasetObservation{
			{Dataset: &agentv1.DatasetKey{Namespace: "pay", Name: "ledger"}, State: tc.state}}})
		if got, _ := o.Get(key); got.Runs != tc.want {
			t.Errorf("word %d, %s: %v, want %v", i, tc.state, got.Runs, tc.want)
		}
	}
}

// A copy holds what was acknowledged until the primary said where its log ended.
func TestObservationsTellUpToWhenACopyIsWhole(t *testing.T) {
	now := time.Duration(0)
	o := NewObservations(3*time.Second, func() time.Duration { return now })
	name := &agentv1.DatasetKey{Namespace: "pay", Name: "ledger-db"}
	seq := uint64(0)
	note := func(cluster string, role agentv1.Role, state string, position int64) {
		seq++
		o.Note(cluster, &agentv1.Heartbeat{Seq: seq, Replica: "a", Active: true, Datasets: []*agentv1.DatasetObservation{
			{Dataset: name, Role: role, State: state, Epoch: 1, Timeline: 1, PositionBytes: position, AgeMillis: 500}}})
	}
	held := func() time.Duration {
		got, _ := o.Get(CopyKey{types.NamespacedName{Namespace: "pay", Name: "ledger-db"}, "south-1"})
		if got.Held == nil {
			return -1
		}
		return *got.Held
	}
	now = time.Second
	note("north-1", agentv1.Role_ROLE_PRIMARY, "Running", 100)
	note("south-1", agentv1.Role_ROLE_REPLICA, "Detached", 100)
	if got := held(); got != -1 {
		t.Errorf("a copy that receives nothing is said to be whole: %v", got)
	}
	note("south-1", agentv1.Role_ROLE_REPLICA, "Streaming", 150)
	now = 10 * time.Second
	note("north-1", agentv1.Role_ROLE_PRIMARY, "Running", 200)
	note("south-1", agentv1.Role_ROLE_REPLICA, "Detached", 150)
	if got := held(); got != 9500*time.Millisecond {
		t.Errorf("held everything %v ago, want 9.5 s", got)
	}
}

func TestOnlyAStreamingStandbyWithAKnownLagProvesWrites(t *testing.T) {
	for name, c := range map[string]struct {
		state                string
		lagSeconds, lagBytes *int64
		interval             time.Duration
		want                 time.Duration
	}{
		"no lag":               {"Streaming", new(int64(0)), nil, time.Second, 2 * time.Second},
		"a lag in seconds":     {"Streaming", new(int64(30)), nil, time.Second, 32 * time.Second},
		"a small lag in bytes": {"Streaming", nil, new(int64(100)), time.Second, 2 * time.Second},
		"a large lag in bytes": {"Streaming", nil, new(int64(1 << 30)), time.Second, 0},
		"an unknown lag":       {"Streaming", nil, nil, time.Second, 0},
		"catching up":          {"CatchingUp", new(int64(0)), nil, time.Second, 0},
		"queued heartbeats":    {"Streaming", new(int64(0)), nil, time.Millisecond, 0},
	} {
		now := time.Duration(0)
		o := NewObservations(3*time.Second, func() time.Duration { return now })
		for seq := range uint64(5) {
			now += c.interval
			o.Note("north-2", &agentv1.Heartbeat{Seq: seq + 1, Replica: "r1", Active: true, Datasets: []*agentv1.DatasetObservation{{
				Dataset: &agentv1.DatasetKey{Namespace: "pay", Name: "ledger"}, Role: agentv1.Role_ROLE_REPLICA, State: c.state,
				PositionBytes: int64(now), LagSeconds: c.lagSeconds, LagBytes: c.lagBytes}}})
		}
		if got, _ := o.Get(CopyKey{types.NamespacedName{Namespace: "pay", Name: "ledger"}, "north-2"}); got.SinceReceived != c.want {
			t.Errorf("%s: got %v, want %v", name, got.SinceReceived, c.want)
		}
	}
}
