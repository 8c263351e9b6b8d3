package cloudnativepg

import (
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/fake"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/claims"
	"tripod.dev/tripod/failover/driver/order"
	"tripod.dev/tripod/internal/cnpg"
)

// These tests cover what needs no running instance. Scenarios S146, S147 and S150 use the real operator.
func newPrimary() (*Driver, *member) {
	m := &member{Cluster: cnpg.New(orders.Namespace, orders.Name)}
	m.Set(orders.Cluster, "spec", "replica", "self")
	m.Set("teller", "spec", "bootstrap", "initdb", "owner")
	m.Set("orders-1", "status", "currentPrimary")
	m.Promote("")
	m.setState(state{Mark: order.Mark{Incarnation: 1, Epoch: 1}, Phase: phasePrimary, Source: orders.Cluster})
	m.api = &claims.Cluster{Core: fake.NewClientset().CoreV1(), Objects: dynamicfake.NewSimpleDynamicClient(runtime.NewScheme(), m.DeepCopy())}
	return &Driver{api: m.api, agentNamespace: "tripod-system"}, m
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestAFormerPrimaryIsFencedAgainAfterItsFenceIsLifted(t *testing.T) {
	d, _ := newPrimary()
	for range 2 {
		if o := d.Observe(t.Context(), orders); o.State == driver.StateDiverged {
			t.Fatal("the hub would leave the unfenced Cluster alone")
		}
		r, err := d.Resync(t.Context(), callAt(2), false)
		if !errors.As(err, new(*driver.Diverged)) || r.Observation.State != driver.StateDiverged {
			t.Fatalf("got %+v, %v", r, err)
		}
		must(t, d.reconcile(t.Context(), orders, func(m *member) (string, error) {
			defer m.Unfence()
			return "", m.checkNoWriter(t.Context())
		}))
	}
}

func TestTheFenceAnnotationAloneProvesNothing(t *testing.T) {
	_, m := newPrimary()
	m.Fence()
	_, err := m.api.Core.Pods("shop").Create(t.Context(), &corev1.Pod{Spec: corev1.PodSpec{NodeName: "lost"},
		ObjectMeta: metav1.ObjectMeta{Name: "orders-2", Labels: map[string]string{cnpg.LabelCluster: "orders", "cnpg.io/podRole": "instance"}}},
		metav1.CreateOptions{})
	must(t, err)
	if err := m.checkNoWriter(t.Context()); err == nil || !strings.Contains(err.Error(), "orders-2") {
		t.Errorf("got %v for a pod that cannot be checked", err)
	}
}

func TestAnInterruptedRecloneContinues(t *testing.T) {
	d, m := newPrimary()
	m.Fence()
	m.setState(state{Mark: order.Mark{Incarnation: 1, Epoch: 3}, Phase: phaseDiverged})
	must(t, d.saveManifest(t.Context(), m))
	must(t, d.api.Objects.Resource(clusters).Namespace("shop").Delete(t.Context(), "orders", metav1.DeleteOptions{}))
	if _, err := d.Resync(t.Context(), callAt(2), false); !errors.Is(err, driver.ErrOlder) {
		t.Fatalf("a stale call returned %v", err)
	}
	r, err := d.Resync(t.Context(), callAt(3), false)
	must(t, err)
	m, err = d.load(t.Context(), orders)
	must(t, err)
	if r.Observation.State != driver.StateCopying || !m.IsReplica() || m.IsFenced() || m.Text("spec", "bootstrap", "pg_basebackup", "owner") != "teller" {
		t.Errorf("got %+v and %v", r, m.Object)
	}
	if _, err := m.state.promote(callAt(4), true); !errors.Is(err, driver.ErrRefused) {
		t.Errorf("the unfinished clone can be promoted: %v", err)
	}
}

func TestADrillInheritsNoConnectionToProduction(t *testing.T) {
	_, m := newPrimary()
	for _, path := range []string{"backup.barmanObjectStore", "plugins", "inheritedMetadata.labels", "managed.services", "postgresql.synchronous",
		"postgresql.parameters.max_logical_replication_workers"} {
		m.Set("production", strings.Split("spec."+path, ".")...)
	}
	m.SetExternal(m.NewExternal("south", "production", "5432"))
	if text, err := drillCluster(m.Cluster, "drill").MarshalJSON(); err != nil || strings.Contains(string(text), "production") {
		t.Errorf("got %s, %v", text, err)
	}
}
