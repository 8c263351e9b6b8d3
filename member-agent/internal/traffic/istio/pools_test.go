package istio

import (
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/release/split"
	"tripod.dev/tripod/member-agent/internal/traffic/targets"
)

func TestACanaryGetsItsShareOnlyWhileTheClusterMayServe(t *testing.T) {
	g := &v1alpha1.GlobalService{Spec: v1alpha1.GlobalServiceSpec{
		Mode: v1alpha1.Nearest, Endpoints: []v1alpha1.ServiceEndpoint{{Cluster: "north", Weight: 1}}, HTTP: &v1alpha1.HTTPRouting{},
	}}
	g.Name, g.Status.Active = "ledger-api", []string{"north"}
	r := route{view: targets.View{Service: g, Cluster: "north"}, gateway: &gateway{peerPort: 9443}, localityFailover: true}.
		withSplit(split.Split{Main: "main-1", Canary: "canary-1", Percent: 10, Header: v1alpha1.CanaryHeader{Name: "X-Beta", Value: "true"}})
	for suspended, want := range map[bool]string{
		false: "proof canary peer default canary-1 main-1 canary-1 main-1 canary-1 100 90 10 90 10",
		true:  "proof peer default",
	} {
		g.Status.Suspended = suspended
		object, _ := r.virtualService()
		if got := query(object.Object, `{.spec.http[*].name} {.spec.http[*].route[*].destination.host} {.spec.http[*].route[*].weight}`); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
