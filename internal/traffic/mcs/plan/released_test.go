package plan

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	mcsv1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"tripod.dev/tripod/test/released"
)

// A ServiceImport records its exports, so that a restarted hub keeps those of clusters that it cannot read.
func TestReleasedExports(t *testing.T) {
	want := []Export{{Cluster: "south-1", Created: 1795255200, Labels: map[string]string{"app": "ledger"}, Annotations: map[string]string{"team": "payments"},
		Spec: mcsv1.ServiceImportSpec{Type: mcsv1.ClusterSetIP, IPFamilies: []corev1.IPFamily{corev1.IPv4Protocol},
			Ports: []mcsv1.ServicePort{{Name: "http", Protocol: corev1.ProtocolTCP, Port: 80}}}}}
	released.SampleObject(t, "tripod-hub-service-import.yaml", func(*testing.T) *mcsv1.ServiceImport {
		local := Local{Cluster: "north-1"}
		local.Namespace, local.Name = "pay", "ledger"
		return New(local, Fleet{Exports: want}).renderServiceImport()
	}, func(t *testing.T, stored *mcsv1.ServiceImport) {
		released.Equal(t, RecordedExports(stored), want)
		if foreign(stored) {
			t.Error("the hub does not recognize the ServiceImport as its own")
		}
	})
}
