package access

import (
	"context"
	"testing"

	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// applicationsOfPay grants every verb on the Applications of the namespace pay.
type applicationsOfPay struct{ Server }

func (applicationsOfPay) RBAC() authorizer.Authorizer {
	return authorizer.AuthorizerFunc(func(_ context.Context, a authorizer.Attributes) (authorizer.Decision, string, error) {
		if a.GetResource() == "applications" && a.GetNamespace() == "pay" {
			return authorizer.DecisionAllow, "", nil
		}
		return authorizer.DecisionNoOpinion, "", nil
	})
}

func TestAnApplicationsOwnerMayOnlyReadItsHistory(t *testing.T) {
	rules := &Rules{cfg: Config{Server: applicationsOfPay{}}}
	for request, want := range map[[2]string]bool{
		{"list", "pay"}: true, {"list", "cards"}: false, {"list", ""}: false, {"update", "pay"}: false, {"delete", "pay"}: false,
	} {
		if got := rules.Allows(t.Context(), authorizer.AttributesRecord{User: &user.DefaultInfo{Name: "ann"}, ResourceRequest: true,
			APIGroup: v1alpha1.GroupVersion.Group, Resource: "applicationhistories", Verb: request[0], Namespace: request[1]}); got != want {
			t.Errorf("%v is allowed: %t, want %t", request, got, want)
		}
	}
}
