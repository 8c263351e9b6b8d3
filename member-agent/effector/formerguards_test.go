package effector

import (
	"slices"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes/fake"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestAGuardsSecretGoesWithItsCopy(t *testing.T) {
	secrets := NewClusterSecrets(fake.NewClientset())
	certify := func(e *Effector, datasets ...string) {
		for _, name := range datasets {
			if err := (certifier{e}).certify(t.Context(), e.replica(key{"pay", name}), nil); err != nil {
				t.Fatal(err)
			}
		}
	}
	agent := func() *Effector {
		o := newOffice(t)
		e, err := New(Config{Cluster: "north-1", Listen: "127.0.0.1:0", Identity: o, Certificates: o, Secrets: secrets, Active: func() bool { return true }})
		if err != nil {
			t.Fatal(err)
		}
		return e
	}
	s := &sweeper{Effector: agent(), secrets: secrets}
	leaves := func(when string, want ...string) {
		t.Helper()
		err := s.sweep(t.Context())
		list, _ := secrets.List(t.Context())
		var got []string
		for _, secret := range list {
			got = append(got, secret.Name[len(GuardSecret("")):])
		}
		if slices.Sort(got); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %v, %v, want %v", when, got, err, want)
		}
	}
	certify(s.Effector, "gone", "kept")
	certify(agent(), "other-fleet")
	grant := &agentv1.Grant{Roles: []*agentv1.RoleGrant{{Dataset: &agentv1.DatasetKey{Namespace: "pay", Name: "kept"}}}}
	leaves("before any grant", "gone", "kept", "other-fleet")
	s.Grant(grant, time.Now().Add(-time.Second))
	leaves("after the lease", "gone", "kept", "other-fleet")
	s.Grant(grant, time.Now().Add(time.Hour))
	leaves("under a lease", "kept", "other-fleet")
	certify(s.Effector, "gone")
	grant.Roles[0].Dataset.Name = "gone"
	leaves("when a copy returns", "gone", "other-fleet")
}
