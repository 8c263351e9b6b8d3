package cloudnativepg

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/fake"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/claims"
	"tripod.dev/tripod/failover/driver/order"
	"tripod.dev/tripod/internal/cnpg"
	"tripod.dev/tripod/test/released"
)

// The driver keeps its state in an annotation of the Cluster. During a re-clone, a ConfigMap holds the only copy of that Cluster.
func TestReleasedCluster(t *testing.T) {
	type sample struct {
		Cluster *unstructured.Unstructured `json:"cluster"`
		Saved   *corev1.ConfigMapList      `json:"saved"`
	}
	dataset := driver.Dataset{Namespace: "pay", Name: "ledger", Cluster: "north-1"}
	want := state{Mark: order.Mark{Incarnation: 2, Epoch: 7, Revision: 1043}, Phase: phaseDiverged, Source: "south-1", Token: "demotion-token", Reason: "the timelines differ"}
	driverWith := func(objects ...runtime.Object) *Driver {
		return &Driver{agentNamespace: "tripod-system",
			api: &claims.Cluster{Core: fake.NewClientset(objects...).CoreV1(), Objects: dynamicfake.NewSimpleDynamicClient(runtime.NewScheme())}}
	}
	released.SampleObject(t, "tripod-agent-cloudnativepg.yaml", func(t *testing.T) sample {
		d, m := driverWith(), &member{Cluster: cnpg.New(dataset.Namespace, dataset.Name)}
		m.Set("north-1", "spec", "replica", "self")
		m.Set("north-1", "spec", "replica", "primary")
		m.Set("10Gi", "spec", "storage", "size")
		m.setState(want)
		if err := d.saveManifest(t.Context(), m); err != nil {
			t.Fatal(err)
		}
		saved, err := d.api.Core.ConfigMaps("").List(t.Context(), metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return sample{m.Unstructured, saved}
	}, func(t *testing.T, stored sample) {
		d := driverWith(stored.Saved)
		m, err := d.memberOf(cnpg.Cluster{Unstructured: stored.Cluster}, dataset)
		if err != nil {
			t.Fatal(err)
		}
		released.Equal(t, m.state, want)

		if err := d.recreate(t.Context(), driver.Call{Dataset: dataset, Incarnation: 2, Epoch: 7, Revision: 1043, Primary: "south-1"}); err != nil {
			t.Fatal(err)
		}
		clone, err := d.load(t.Context(), dataset)
		if err != nil {
			t.Fatal(err)
		}
		released.Equal(t, clone.state, state{Mark: want.Mark, Phase: phaseAttaching})
		released.Equal(t, clone.Text("spec", "storage", "size"), "10Gi")
	})
}
