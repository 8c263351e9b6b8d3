package fleetstate

import (
	"testing"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestOneReplicaIsTheCaretakerWhileNoneIsActive(t *testing.T) {
	now := time.Hour
	o := NewObservations(3*time.Second, func() time.Duration { return now })
	const active, caretaker, observable, old = 1, 2, 4, 8
	for _, step := range []struct {
		what  string
		beats map[string]int
		after time.Duration
		want  string
	}{
		{"an election is in progress", map[string]int{"a": observable, "b": observable}, time.Second, ""},
		{"b is active", map[string]int{"a": observable, "b": active | observable}, time.Second, ""},
		{"only a has lost the API server", map[string]int{"a": 0, "b": active | observable}, time.Second, ""},
		{"b cannot renew its Lease", map[string]int{"a": 0, "b": observable}, time.Second, "b"},
		{"b continues", map[string]int{"a": 0, "b": caretaker}, time.Minute, "b"},
		{"b is gone", map[string]int{"a": 0}, 4 * time.Second, "a"},
		{"the API server is back", map[string]int{"a": caretaker | observable, "b": observable}, time.Second, "a"},
		{"b is elected", map[string]int{"a": caretaker | observable, "b": active | observable}, time.Second, ""},
		{"b is of an older release", map[string]int{"a": 0, "b": old}, time.Minute, ""},
	} {
		now += step.after
		for name, is := range step.beats {
			o.Note("north-2", &agentv1.Heartbeat{Replica: name, Active: is&active != 0, Caretaker: is&caretaker != 0, Observable: is&observable != 0,
				GuardPledges: is&old == 0})
		}
		for _, name := range []string{"a", "b"} {
			g := &agentv1.Grant{}
			if o.Appoint(g, "north-2", name); g.GetCaretaker() != (name == step.want) {
				t.Errorf("%s: the grant for %s has caretaker %t", step.what, name, g.GetCaretaker())
			}
		}
	}
}
