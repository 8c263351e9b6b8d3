package pledging

import (
	"testing"

	"k8s.io/client-go/kubernetes/fake"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func grantOf(uid string, revision, epoch int64) *agentv1.Grant {
	return grant(epoch, func(g *agentv1.Grant) { g.Revision, g.Roles[0].Uid = revision, uid })
}

func TestEpochsBelongToADatasetsUID(t *testing.T) {
	record := ClusterRecord{Client: fake.NewClientset(), Namespace: "tripod-system"}
	if _, err := record.Keep(t.Context(), Promises{Epochs: map[string]int64{db: 7}}); err != nil { // as a release without UIDs does
		t.Fatal(err)
	}
	start := func(g *agentv1.Grant) *replica {
		r := newReplica(record)
		r.granted(g)
		r.begin(t)
		return r
	}
	r := start(grantOf("first", 100, 6))
	if r.asks("a", 6) == "" {
		t.Error("the upgraded agent has forgotten epoch 7")
	}

	r.granted(grantOf("second", 200, 1))
	r.begin(t)
	if refusal := r.asks("a", 1); refusal != "" {
		t.Errorf("the new Dataset gets no pledge: %s", refusal)
	}
	r.granted(grantOf("second", 201, 2))
	r.begin(t)

	start(grantOf("first", 100, 7)) // a replica that has missed the deletion
	r = start(grantOf("second", 200, 1))
	if old, current := r.asks("a", 1), r.asks("a", 2); old == "" || current != "" {
		t.Errorf("after a restart, epoch 1 gets %q and epoch 2 gets %q", old, current)
	}
}
