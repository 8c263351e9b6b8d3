package fleetstate

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestOnlyARunningPrimaryVouchesForACopyWithoutAPosition(t *testing.T) {
	for state, want := range map[string]time.Duration{"Running": 12500 * time.Millisecond, "Closed": 0} {
		now := time.Second
		o := NewObservations(3*time.Second, func() time.Duration { return now })
		name := &agentv1.DatasetKey{Namespace: "shop", Name: "files"}
		for cluster, seen := range map[string]*agentv1.DatasetObservation{
			"north-1": {Dataset: name, Role: agentv1.Role_ROLE_PRIMARY, State: state, Epoch: 1, AgeMillis: 500, BehindMillis: map[string]int64{"south-1": 3000}},
			"south-1": {Dataset: name, Role: agentv1.Role_ROLE_REPLICA, State: "Streaming", Epoch: 1, PositionBytes: 1},
		} {
			o.Note(cluster, &agentv1.Heartbeat{Seq: 1, Replica: "a", Active: true, Datasets: []*agentv1.DatasetObservation{seen}})
		}
		now = 10 * time.Second
		var held time.Duration
		if got, _ := o.Get(CopyKey{types.NamespacedName{Namespace: "shop", Name: "files"}, "south-1"}); got.Held != nil {
			held = *got.Held
		}
		if held != want {
			t.Errorf("by the word of a %s primary the copy held everything %v ago, want %v", state, held, want)
		}
	}
}
