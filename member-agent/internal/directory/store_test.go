package directory

import (
	"log/slog"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func version(incarnation uint64, revision int64, content string) *agentv1.Directory {
	return &agentv1.Directory{
		Version: &agentv1.DirectoryVersion{Incarnation: incarnation, Revision: revision, Digest: []byte(content)},
		Peers:   []*agentv1.PeerAgent{{Cluster: content}},
	}
}

func TestARestartedAgentLoadsTheNewestDirectoryOfAnyReplica(t *testing.T) {
	for name, test := range map[string]struct {
		second *agentv1.Directory
		want   string
	}{
		"a newer revision wins":               {version(2, 11, "second"), "second"},
		"a lagging member's directory loses":  {version(2, 9, "second"), "first"},
		"a restored hub's directory wins":     {version(3, 1, "second"), "second"},
		"an older incarnation's always loses": {version(1, 99, "second"), "first"},
	} {
		t.Run(name, func(t *testing.T) {
			corrupt := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: configMapName}, BinaryData: map[string][]byte{dataKey: []byte("x")}}
			configMaps := fake.NewClientset(corrupt).CoreV1().ConfigMaps("ns")
			start := func() *Store {
				s := NewStore(configMaps, slog.New(slog.DiscardHandler))
				if err := s.Load(t.Context()); err != nil {
					t.Fatal(err)
				}
				return s
			}
			replicas := []*Store{start(), start()}
			for i, directory := range []*agentv1.Directory{version(2, 10, "first"), test.second} {
				replicas[i].Update(directory)
				if err := replicas[i].persist(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			replicas[0].Update(test.second)
			for name, s := range map[string]*Store{"running": replicas[0], "restarted": start()} {
				got := ""
				s.OnChange(func(d *agentv1.Directory) { got = d.GetPeers()[0].GetCluster() })
				if got != test.want {
					t.Errorf("the %s replica has %q, want %q", name, got, test.want)
				}
			}
		})
	}
}
