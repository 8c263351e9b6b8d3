package traffic

import (
	"slices"
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestEndpointsThatShareAnAddressAreToldApart(t *testing.T) {
	g := &v1alpha1.GlobalService{}
	g.Spec.Endpoints = []v1alpha1.ServiceEndpoint{
		{Cluster: "primary", Address: "192.0.2.1", Port: 1},
		{Cluster: "primary", Address: "192.0.2.1", Port: 2, State: v1alpha1.EndpointDrained},
		{Cluster: "standby", Address: "192.0.2.1", Port: 3},
	}
	g.Status = v1alpha1.GlobalServiceStatus{Epoch: 1, Active: []string{"primary"}, Answers: []string{"192.0.2.1"}}
	if got, want := RouteOf(g).Endpoints, []Endpoint{{Cluster: "primary", Address: "192.0.2.1", Port: 1}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
