package access

import (
	"context"
	"testing"

	"k8s.io/apiserver/pkg/authorization/authorizer"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestAProxyRequiresThePermissionToRunWorkloads(t *testing.T) {
	router := principal{rbac: authorizer.AuthorizerFunc(func(_ context.Context, a authorizer.Attributes) (authorizer.Decision, string, error) {
		if a.GetAPIGroup() == "apps" {
			return authorizer.DecisionNoOpinion, "", nil
		}
		return authorizer.DecisionAllow, "", nil
	})}
	before := &v1alpha1.GlobalService{Spec: v1alpha1.GlobalServiceSpec{Drivers: []string{v1alpha1.TrafficService}, Proxy: &v1alpha1.ServiceProxy{Image: "a"}}}
	for name, tc := range map[string]struct {
		change  func(*v1alpha1.GlobalServiceSpec)
		refused bool
	}{
		"another field":   {func(s *v1alpha1.GlobalServiceSpec) { s.MaxLagSeconds = 1 }, false},
		"no proxy":        {func(s *v1alpha1.GlobalServiceSpec) { s.Proxy = nil }, false},
		"another image":   {func(s *v1alpha1.GlobalServiceSpec) { s.Proxy.Image = "b" }, true},
		"another cluster": {func(s *v1alpha1.GlobalServiceSpec) { s.ClientClusters = []string{"c"} }, true},
	} {
		c, after := &check{principal: router, rules: &Rules{}}, before.DeepCopy()
		tc.change(&after.Spec)
		if err := checkService(t.Context(), c, before, after); err != nil || (len(c.refusals) > 0) != tc.refused {
			t.Errorf("%s: got %v, %v", name, c.refusals, err)
		}
	}
}
