package traffic

import (
	"errors"
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

func TestASplitNeedsTheProofOfEveryRoute(t *testing.T) {
	r := New(Config{Cluster: "north"})
	expect := func(when, service string, routed, proven bool) {
		t.Helper()
		if got := r.SplitStatus("", service, "u-2"); got.Routed != routed || got.Proven != proven {
			t.Errorf("%s: got %+v", when, got)
		}
	}
	record := func(key string, proof reconcile.SplitProof, err error) {
		r.controller.recordSplit(&reconcile.Pass{Key: key, Split: proof}, err)
	}
	expect("before the routes are loaded", "other", true, false)
	g := &v1alpha1.GlobalService{Spec: v1alpha1.GlobalServiceSpec{
		Endpoints: []v1alpha1.ServiceEndpoint{{Cluster: "north"}}, HTTP: &v1alpha1.HTTPRouting{Backend: v1alpha1.BackendReference{Name: "web"}},
	}}
	r.controller = &controller{table: &table{routes: map[string]*route{"a": {service: g}, "b": {service: g}}}}
	expect("without a route", "other", false, false)
	current := reconcile.SplitProof{ID: "u-2", Probed: true}
	record("a", current, nil)
	expect("before the first pass of a route", "web", true, false)
	record("b", reconcile.SplitProof{ID: "u-1", Probed: true}, nil)
	expect("with the proof of an earlier split", "web", true, false)
	record("b", current, errors.New("timeout"))
	expect("after an API error", "web", true, false)
	record("b", current, reconcile.Pending("NoDestination", "lost"))
	expect("with a lost peer", "web", true, true)
	record("b", reconcile.SplitProof{}, reconcile.Failed("GatewayMissing", "missing"))
	expect("with a route that has no gateway", "web", true, true)
}
