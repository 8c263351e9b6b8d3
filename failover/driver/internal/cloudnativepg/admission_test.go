package cloudnativepg

import (
	"bytes"
	"context"
	"slices"
	"testing"
	"time"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/deploy/agent"
	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/claims"
	"tripod.dev/tripod/failover/driver/order"
	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/internal/cnpg"
	"tripod.dev/tripod/test/exhaustive"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

const clusterDefinition = `
metadata: {name: clusters.postgresql.cnpg.io}
spec:
  group: postgresql.cnpg.io
  names: {kind: Cluster, plural: clusters}
  scope: Namespaced
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]`

// startAPIServer returns a client of an API server that knows Clusters, and a driver for it.
func startAPIServer(t *testing.T) (client.Client, *Driver) {
	config, definition := kubeapi.Start(t), &apiextensionsv1.CustomResourceDefinition{}
	must(t, yaml.Unmarshal([]byte(clusterDefinition), definition))
	_, err := envtest.InstallCRDs(config, envtest.CRDInstallOptions{CRDs: []*apiextensionsv1.CustomResourceDefinition{definition}})
	must(t, err)
	api, err := client.New(config, client.Options{})
	must(t, err)
	cluster, err := claims.Connect(config)
	must(t, err)
	return api, &Driver{api: cluster}
}

func installAdmissionPolicy(t *testing.T, api client.Client) {
	manifest, err := agent.Render(agent.Params{Cluster: "north", Hub: []string{"127.0.0.1"}})
	must(t, err)
	for document := range bytes.SplitSeq(manifest, []byte("\n---\n")) {
		var object unstructured.Unstructured
		if must(t, yaml.Unmarshal(document, &object.Object)); object.GetName() == admissionPolicy {
			must(t, api.Create(t.Context(), &object))
		}
	}
}

func inPhase(p phase, epoch int64, changes ...func(*member)) func(*member) {
	return func(m *member) {
		m.setState(state{Mark: order.Mark{Incarnation: 1, Epoch: epoch}, Phase: p})
		for _, change := range changes {
			change(m)
		}
	}
}

func TestTheAdmissionPolicyAllowsOnlyRecordedRoleChanges(t *testing.T) {
	exhaustive.Only(t)
	api, d := startAPIServer(t)
	promote, follow := func(m *member) { m.Promote("") }, func(m *member) { m.Follow("south") }
	fence, unfence, removeReplica := (*member).Fence, (*member).Unfence, func(m *member) { m.Remove("spec", "replica") }
	update := func(before, change func(*member)) error {
		m := &member{Cluster: cnpg.New(metav1.NamespaceDefault, orders.Name)}
		must(t, client.IgnoreNotFound(api.Delete(t.Context(), m.DeepCopy())))
		m.Set(orders.Cluster, "spec", "replica", "self")
		promote(m)
		before(m)
		must(t, api.Create(t.Context(), m.Unstructured))
		change(m)
		return api.Update(t.Context(), m.Unstructured, client.DryRunAll)
	}
	failsCheck := func() bool {
		o := d.Observe(t.Context(), driver.Dataset{Namespace: metav1.NamespaceDefault, Name: orders.Name, Cluster: orders.Cluster})
		return slices.ContainsFunc(o.Checks, func(c driver.Check) bool { return traits.IsSafetyCheck(c.Name) && c.Advisory && c.Problem != "" })
	}
	primary, replica, fenced := inPhase(phasePrimary, 2), inPhase(phaseReplica, 2, follow), inPhase(phaseFenced, 2, fence)
	if must(t, update(replica, promote)); !failsCheck() {
		t.Error("the missing policy is not reported")
	}
	installAdmissionPolicy(t, api)
	must(t, wait.PollUntilContextTimeout(t.Context(), 50*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
		return update(replica, promote) != nil && !failsCheck(), nil
	}))

	for name, test := range map[string]struct {
		before, change func(*member)
		allowed        bool
	}{
		"the agent promotes":                   {replica, inPhase(phasePrimary, 10, promote), true},
		"the agent closes":                     {primary, inPhase(phaseClosed, 2, fence), true},
		"the agent demotes":                    {inPhase(phaseClosed, 2, fence), (*member).Detach, true},
		"the operator ends a demotion":         {inPhase(phaseClosed, 2, fence, (*member).Detach), unfence, true},
		"the agent reopens":                    {fenced, inPhase(phasePrimary, 2, unfence), true},
		"the agent changes the source":         {replica, func(m *member) { m.Follow("west") }, true},
		"a user unfences the primary":          {inPhase(phasePrimary, 2, fence), unfence, true},
		"a user resizes a fenced Cluster":      {fenced, func(m *member) { m.Set("2Gi", "spec", "storage", "size") }, true},
		"the protection is removed":            {fenced, removeState, true},
		"an unprotected Cluster is promoted":   {follow, promote, true},
		"a replica is promoted":                {replica, promote, false},
		"a replica is disabled":                {replica, func(m *member) { m.Set(false, "spec", "replica", "enabled") }, false},
		"a replica is replaced":                {replica, func(m *member) { removeReplica(m); removeState(m) }, false},
		"an exported primary is applied again": {replica, inPhase(phasePrimary, 1, promote), false},
		"a former primary is unfenced":         {fenced, unfence, false},
		"all annotations are removed":          {fenced, func(m *member) { m.SetAnnotations(nil) }, false},
		"the primary is demoted":               {primary, follow, false},
		"the primary leaves the topology":      {primary, removeReplica, false},
	} {
		if err := update(test.before, test.change); (err == nil) != test.allowed || err != nil && !apierrors.IsForbidden(err) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
