package access

import (
	"context"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/client-go/dynamic/fake"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/kinds"
)

func TestInspectionRequiresThePermissionToUseEachCluster(t *testing.T) {
	meta, names := metav1.ObjectMeta{Namespace: "pay", Name: "ledger"}, []string{"missing", "ledger"}
	rules := &Rules{cfg: Config{Client: fake.NewSimpleDynamicClient(kinds.Scheme(),
		&v1alpha1.Dataset{ObjectMeta: meta, Spec: v1alpha1.DatasetSpec{Members: []v1alpha1.DatasetMember{{Cluster: "a"}}}},
		&v1alpha1.Placement{ObjectMeta: meta, Status: v1alpha1.PlacementStatus{Decisions: []v1alpha1.PlacementDecision{{Cluster: "b"}}}},
		&v1alpha1.GlobalService{ObjectMeta: meta, Spec: v1alpha1.GlobalServiceSpec{Endpoints: []v1alpha1.ServiceEndpoint{{Cluster: "c"}}}})}}
	deployer := principal{rbac: authorizer.AuthorizerFunc(func(_ context.Context, a authorizer.Attributes) (authorizer.Decision, string, error) {
		if a.GetResource() == "deployments" {
			return authorizer.DecisionAllow, "", nil
		}
		return authorizer.DecisionNoOpinion, "", nil
	})}
	before := &v1alpha1.Application{ObjectMeta: meta, Spec: v1alpha1.ApplicationSpec{Inspection: &v1alpha1.ApplicationInspection{}}}
	for cluster, spec := range map[string]v1alpha1.ApplicationSpec{"a": {Datasets: names}, "b": {Placements: names}, "c": {Services: names}} {
		spec.Inspection = before.Spec.Inspection
		c, after := &check{principal: deployer, rules: rules}, &v1alpha1.Application{ObjectMeta: meta, Spec: spec}
		if err := checkInspection(t.Context(), c, after, after); err != nil || len(c.refusals) > 0 {
			t.Errorf("an unchanged application is refused: %v, %v", c.refusals, err)
		}
		if err := checkInspection(t.Context(), c, before, after); err != nil || len(c.refusals) != 1 || c.refusals[0].Grant != toUse(cluster, "pay") {
			t.Errorf("got %v, %v, want a refusal for cluster %s", c.refusals, err, cluster)
		}
	}
}

func TestASignInMustNameOneOfTheApplicationsDatasets(t *testing.T) {
	rules := &Rules{cfg: Config{Client: fake.NewSimpleDynamicClient(kinds.Scheme())}}
	administrator := principal{rbac: authorizer.AuthorizerFunc(func(context.Context, authorizer.Attributes) (authorizer.Decision, string, error) {
		return authorizer.DecisionAllow, "", nil
	})}
	for dataset, refusals := range map[string]int{"ledger": 0, "cards": 1} {
		c := &check{principal: administrator, rules: rules}
		app := &v1alpha1.Application{Spec: v1alpha1.ApplicationSpec{Datasets: []string{"ledger"},
			Inspection: &v1alpha1.ApplicationInspection{SignIns: []v1alpha1.DatabaseSignIn{{Name: "web", Dataset: dataset}}}}}
		if err := checkInspection(t.Context(), c, nil, app); err != nil || len(c.refusals) != refusals {
			t.Errorf("with the dataset %s, got %v, %v", dataset, c.refusals, err)
		}
	}
}
