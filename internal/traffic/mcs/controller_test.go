package mcs

import (
	"testing"
	"time"

	"go.uber.org/goleak"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	mcsv1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/mcs/plan"
	"tripod.dev/tripod/test/leaks"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m, leaks.IgnoreClosingHTTP) }

func TestWithTwoAPIServers(t *testing.T) {
	const (
		usesEast, usesWest = "Ready 192.0.2.1 ready=true", "Ready 192.0.2.2 ready=true"
		fallsBackToEast    = "Ready 192.0.2.1 ready=false"
	)
	hub := startHub(t)
	east, west := hub.east, hub.west
	exportedByEast := func(t *testing.T) string {
		ns := hub.namespace(t)
		east.export(t, ns)
		east.awaitExport(t, ns, "Ready", "Exported")
		east.awaitImport(t, ns, "Ready")
		west.awaitImport(t, ns, usesEast)
		return ns
	}

	t.Run("local pods are preferred, conflicts are reported, and the last unexport deletes everything", func(t *testing.T) {
		ns := exportedByEast(t)
		west.export(t, ns)
		west.awaitImport(t, ns, fallsBackToEast)
		west.patch(t, &corev1.Service{ObjectMeta: web(ns)},
			`{"spec":{"sessionAffinity":"ClientIP","ports":[{"name":"http","port":80},{"name":"quic","port":80,"protocol":"UDP"}]}}`)
		east.awaitExport(t, ns, "Conflict", "PortConflict,SessionAffinityConflict,SessionAffinityConfigConflict")
		west.awaitExport(t, ns, "Ready", "Exported")
		must(t, west.Delete(t.Context(), &discoveryv1.EndpointSlice{ObjectMeta: web(ns)}))
		west.awaitImport(t, ns, usesEast)
		east.awaitImport(t, ns, "Ready")
		must(t, east.Delete(t.Context(), &mcsv1.ServiceExport{ObjectMeta: web(ns)}))
		west.awaitExport(t, ns, "Conflict", "NoConflicts")
		must(t, west.Delete(t.Context(), &mcsv1.ServiceExport{ObjectMeta: web(ns)}))
		east.awaitNoDerivedObjects(t, ns)
		west.awaitNoDerivedObjects(t, ns)
	})

	t.Run("a new leader keeps the import from a cluster that it cannot read, and removes the endpoints of a lost one", func(t *testing.T) {
		ns := exportedByEast(t)
		before := west.awaitImport(t, ns, usesEast)
		east.hangReads.Store(true)
		defer east.hangReads.Store(false)
		hub.changeLeader()
		west.export(t, ns)
		west.awaitImport(t, ns, fallsBackToEast)
		must(t, west.Delete(t.Context(), &mcsv1.ServiceExport{ObjectMeta: web(ns)}))
		west.awaitImport(t, ns, usesEast)
		hub.setCluster("east", v1alpha1.ConditionLeased)
		west.awaitImport(t, ns, "NoReadyEndpoints")
		east.hangReads.Store(false)
		hub.setCluster("east")
		if after := west.awaitImport(t, ns, usesEast); after.UID != before.UID || after.Spec.IPs[0] != before.Spec.IPs[0] {
			t.Errorf("the ServiceImport changed from %v to %v", before, after)
		}
	})

	t.Run("a new leader rewrites nothing, and one changed address costs one write", func(t *testing.T) {
		ns := exportedByEast(t)
		service := &corev1.Service{ObjectMeta: web(ns)}
		east.patch(t, service, `{"spec":{"type":"LoadBalancer"}}`)
		setIP := func(ip string) {
			service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: ip}}
			must(t, east.Status().Update(t.Context(), service))
			west.awaitImport(t, ns, "Ready "+ip+" ready=true")
		}
		setIP("198.51.100.1")
		hub.changeLeader()
		before := west.writes.Load()
		setIP("198.51.100.2")
		if writes := west.writes.Load() - before; writes > 1 {
			t.Errorf("the importing cluster accepted %d writes", writes)
		}
	})

	t.Run("a cluster whose writes hang delays no other", func(t *testing.T) {
		ns := exportedByEast(t)
		hung := time.Now()
		east.hangWrites.Store(true)
		defer east.hangWrites.Store(false)
		west.export(t, ns)
		west.awaitImport(t, ns, fallsBackToEast)
		must(t, east.Delete(t.Context(), &discoveryv1.EndpointSlice{ObjectMeta: web(ns)}))
		west.awaitImport(t, ns, "Ready")
		if took := time.Since(hung); took >= writeTimeout {
			t.Errorf("the other cluster waited for %v", took)
		}
		east.hangWrites.Store(false)
		east.awaitImport(t, ns, usesWest)
	})

	t.Run("only opted-in namespaces export and import", func(t *testing.T) {
		ns := exportedByEast(t)
		optIn := func(c *testCluster, value string) {
			c.patch(t, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: ns}}, `{"metadata":{"labels":{"tripod.dev/hub-namespace":`+value+`}}}`)
		}
		optIn(west, "null")
		west.awaitNoDerivedObjects(t, ns)
		optIn(west, `"true"`)
		west.awaitImport(t, ns, usesEast)
		optIn(east, `"another-hub"`)
		east.awaitExport(t, ns, "Valid", "NamespaceNotOptedIn")
		east.awaitNoDerivedObjects(t, ns)
		west.awaitNoDerivedObjects(t, ns)
	})

	t.Run("a name collision and a quota are reported and retried", func(t *testing.T) {
		ns, none := hub.namespace(t), corev1.ResourceList{corev1.ResourceServicesNodePorts: resource.MustParse("0")}
		quota := &corev1.ResourceQuota{ObjectMeta: web(ns), Spec: corev1.ResourceQuotaSpec{Hard: none}}
		east.create(t, quota)
		quota.Status = corev1.ResourceQuotaStatus{Hard: none, Used: none}
		must(t, east.Status().Update(t.Context(), quota))
		foreign := &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: plan.ImportServiceName("web")}, Spec: corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone},
		}
		west.create(t, foreign)
		east.export(t, ns)
		east.awaitExport(t, ns, "Ready", "Failed")
		west.awaitImport(t, ns, "Failed")
		must(t, east.Delete(t.Context(), quota))
		must(t, west.Delete(t.Context(), foreign, client.Preconditions{ResourceVersion: &foreign.ResourceVersion}))
		west.awaitImport(t, ns, usesEast)
	})

	t.Run("an unready node loses its endpoints, and a disabled cluster its exports", func(t *testing.T) {
		ns := exportedByEast(t)
		must(t, east.Status().Patch(t.Context(), &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node"}},
			client.RawPatch(client.Merge.Type(), []byte(`{"status":{"conditions":[{"type":"Ready","status":"Unknown"}]}}`))))
		west.awaitImport(t, ns, "NoReadyEndpoints")
		hub.clusters.Modify(&v1alpha1.Cluster{ObjectMeta: metav1.ObjectMeta{Name: "east"}})
		west.awaitNoDerivedObjects(t, ns)
	})
}
