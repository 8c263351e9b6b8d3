package memberagent

import (
	"log/slog"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	"sigs.k8s.io/yaml"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/released"
)

func TestReleasedMetrics(t *testing.T) {
	none := func() float64 { return 0 }
	metrics, err := released.Metrics(newHealth("", nil, nil, newLeaseMargins(), none, none, none, none).gauges)
	if err != nil {
		t.Fatal(err)
	}
	released.Hold(t, "tripod-agent.metrics.tsv", metrics)
}

const home = "tripod-system"

func TestReleasedMemory(t *testing.T) {
	quiet := slog.New(slog.DiscardHandler)
	released.Sample(t, "tripod-agent-memory.yaml", func(t *testing.T) []byte {
		local := fake.NewClientset()
		m := newMemory(local, home, quiet)
		m.seen = func() (uint64, int64) { return 3, 1043 }
		m.remember(3)
		m.rememberMembers([]*agentv1.HubMember{{Name: "hub-b", Address: "198.18.0.2:6444"}, {Name: "hub-a", Address: "198.18.0.1:6444"}})
		if err := m.write(t.Context()); err != nil {
			t.Fatal(err)
		}
		return dump(t, local, MemoryConfigMap)
	}, func(t *testing.T, content []byte) {
		m := newMemory(restore(t, content), home, quiet)
		incarnation, revision, err := m.load(t.Context())
		if err != nil || incarnation != 3 || revision != 1043 {
			t.Errorf("the agent remembers incarnation %d, revision %d (%v), want 3 and 1043", incarnation, revision, err)
		}
		if told := m.told(); len(told) != 2 || told[0].GetName() != "hub-a" || told[0].GetAddress() != "198.18.0.1:6444" {
			t.Errorf("the agent remembers the members %v", told)
		}
	})
}

func TestReleasedGrant(t *testing.T) {
	quiet := slog.New(slog.DiscardHandler)
	granted := &agentv1.Grant{TtlMillis: 5000, Incarnation: 3, Term: 4, Revision: 1043, Roles: []*agentv1.RoleGrant{{
		Dataset: &agentv1.DatasetKey{Namespace: "pay", Name: "ledger-db"}, Role: agentv1.Role_ROLE_PRIMARY, Epoch: 7,
	}}}
	released.Sample(t, "tripod-agent-grant.yaml", func(t *testing.T) []byte {
		local := fake.NewClientset()
		l := newLastGrant(local, home, quiet)
		l.granted(granted)
		if err := l.write(t.Context()); err != nil {
			t.Fatal(err)
		}
		return dump(t, local, GrantConfigMap)
	}, func(t *testing.T, content []byte) {
		got, err := newLastGrant(restore(t, content), home, quiet).load(t.Context())
		if err != nil || !proto.Equal(got, granted) {
			t.Errorf("the agent remembers the grant %v (%v), want %v", got, err, granted)
		}
	})
}

// An agent that could not read its Secrets would need a new join token and rewrite every placed object.
func TestReleasedSecrets(t *testing.T) {
	released.SampleObject(t, "tripod-agent-secrets.yaml", func(t *testing.T) *corev1.SecretList {
		h, local := newHub(t), fake.NewClientset()
		if err := h.enrol(local, h.token.String()).attempt(t.Context()); err != nil {
			t.Fatal(err)
		}
		secrets := local.CoreV1().Secrets(home)
		if _, err := (&sealKey{secrets: secrets}).get(t.Context()); err != nil {
			t.Fatal(err)
		}
		list, err := secrets.List(t.Context(), metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return list
	}, func(t *testing.T, stored *corev1.SecretList) {
		local := fake.NewClientset(stored)
		e := newHub(t).enrol(local, "")
		e.now = func() time.Time { return time.Time{} } // The sample's certificate has expired since.
		if err := e.attempt(t.Context()); err != nil {
			t.Fatalf("the agent does not accept its stored identity: %v", err)
		}
		if name := e.credentials.present.Load().certificate.Leaf.Subject.CommonName; name != "tripod:agent:north-1" {
			t.Errorf("the identity is that of %q", name)
		}
		secrets := local.CoreV1().Secrets(home)
		key, err := (&sealKey{secrets: secrets}).get(t.Context())
		if err != nil || len(key) == 0 {
			t.Errorf("the seal key is %q (%v)", key, err)
		}
		if now, err := secrets.List(t.Context(), metav1.ListOptions{}); err != nil || len(now.Items) != len(stored.Items) {
			t.Errorf("the agent has created a new Secret instead of reading the stored one (%v)", err)
		}
	})
}

func dump(t *testing.T, local kubernetes.Interface, name string) []byte {
	t.Helper()
	stored, err := local.CoreV1().ConfigMaps(home).Get(t.Context(), name, metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	text, err := yaml.Marshal(stored)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func restore(t *testing.T, content []byte) kubernetes.Interface {
	t.Helper()
	var stored corev1.ConfigMap
	if err := yaml.UnmarshalStrict(content, &stored); err != nil {
		t.Fatal(err)
	}
	return fake.NewClientset(&stored)
}
