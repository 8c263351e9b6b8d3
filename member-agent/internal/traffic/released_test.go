package traffic

import (
	"encoding/json"
	"log/slog"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clientfake "sigs.k8s.io/controller-runtime/pkg/client/fake"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/released"
)

// An upgraded agent must find its routes without the hub, and must update the same ConfigMaps.
func TestReleasedRoute(t *testing.T) {
	service := &v1alpha1.GlobalService{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "ledger"}}
	service.Spec.Mode, service.Status.Active = v1alpha1.AllHealthy, []string{"north-1"}
	service.Spec.Endpoints = []v1alpha1.ServiceEndpoint{{Cluster: "north-1", Weight: 3}}
	hubVersion := version{Incarnation: 2, Revision: 1043}
	released.SampleObject(t, "tripod-agent-route.yaml", func(t *testing.T) *corev1.ConfigMapList {
		text, err := json.Marshal(service)
		if err != nil {
			t.Fatal(err)
		}
		s, list := &store{client: clientfake.NewFakeClient(), namespace: "tripod-system"}, &corev1.ConfigMapList{}
		if err := s.save(t.Context(), &route{Version: hubVersion, NamespaceUID: "namespace-uid", Service: text, service: service}); err != nil {
			t.Fatal(err)
		}
		if err := s.client.List(t.Context(), list); err != nil {
			t.Fatal(err)
		}
		return list
	}, func(t *testing.T, stored *corev1.ConfigMapList) {
		s := &store{client: clientfake.NewFakeClient(stored), namespace: "tripod-system"}
		routes, err := s.load(t.Context(), slog.New(slog.DiscardHandler))
		got := routes["pay/ledger"]
		if err != nil || got == nil {
			t.Fatalf("the agent reads the routes %v (%v)", routes, err)
		}
		released.Equal(t, got.Version, hubVersion)
		released.Equal(t, got.NamespaceUID, "namespace-uid")
		released.Equal(t, got.service, service)
		released.Equal(t, s.configMap(got).Name, stored.Items[0].Name)
	})
}
