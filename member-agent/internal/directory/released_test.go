package directory

import (
	"log/slog"
	"testing"

	"google.golang.org/protobuf/testing/protocmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/released"
)

// An agent that is upgraded while the hub is down must still know its peers and DNS zones.
func TestReleasedDirectory(t *testing.T) {
	want := &agentv1.Directory{Version: &agentv1.DirectoryVersion{Incarnation: 2, Revision: 1043, Digest: []byte("digest")},
		Peers: []*agentv1.PeerAgent{{Cluster: "south-1", Addresses: []string{"198.18.0.21:30444"}}},
		Dns:   &agentv1.DNSZones{Zones: []string{"pay.example.test"}}}
	storeWith := func(objects ...runtime.Object) *Store {
		return NewStore(fake.NewClientset(objects...).CoreV1().ConfigMaps("tripod-system"), slog.New(slog.DiscardHandler))
	}
	released.SampleObject(t, "tripod-agent-directory.yaml", func(t *testing.T) *corev1.ConfigMapList {
		s := storeWith()
		s.Update(want)
		if err := s.persist(t.Context()); err != nil {
			t.Fatal(err)
		}
		list, err := s.configMaps.List(t.Context(), metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return list
	}, func(t *testing.T, stored *corev1.ConfigMapList) {
		s := storeWith(stored)
		if err := s.Load(t.Context()); err != nil {
			t.Fatal(err)
		}
		released.Equal(t, s.get(), want, protocmp.Transform())
	})
}
