package cnpgprotect

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/takeover"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cnpg"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newPlan(t *testing.T) *plan {
	scheme := runtime.NewScheme()
	must(t, v1alpha1.AddToScheme(scheme))
	p := &plan{source: cnpg.New("shop", "orders"), hub: fake.NewClientBuilder().WithScheme(scheme).Build(), Request: takeover.Request{
		Set: client.ObjectKey{Namespace: "shop", Name: "orders"}, Cluster: "north", To: []string{"south"}, Port: 30432, Host: "orders.example.test",
		Addresses: map[string]string{"north": "192.0.2.1", "south": "192.0.2.2"}}}
	p.source.Set(cnpg.PhaseHealthy, "status", "phase")
	p.clusters = map[string]client.Client{"south": fake.NewFakeClient(), "north": fake.NewFakeClient(
		&rbacv1.Role{ObjectMeta: p.named("orders"), Rules: []rbacv1.PolicyRule{{Resources: []string{"secrets"}, ResourceNames: []string{"orders-ca", "unused"}}}},
		&corev1.Secret{ObjectMeta: p.named("orders-ca"), Data: map[string][]byte{"ca.crt": []byte("north")}})}
	return p
}

func TestConflictsAreRefusedBeforeAnyChange(t *testing.T) {
	for want, arrange := range map[string]func(*plan){
		"Secret orders-ca differs": func(p *plan) {
			must(t, p.clusters["south"].Create(t.Context(), &corev1.Secret{ObjectMeta: p.named("orders-ca"), Data: map[string][]byte{"ca.crt": []byte("south")}}))
		},
		"another Cluster": func(p *plan) {
			must(t, p.clusters["south"].Create(t.Context(), cnpg.New("shop", "orders").Unstructured))
		},
		"existing Application": func(p *plan) {
			must(t, p.hub.Create(t.Context(), &v1alpha1.Application{ObjectMeta: p.named("orders")}))
		},
		"existing GlobalService": func(p *plan) {
			must(t, p.hub.Create(t.Context(), &v1alpha1.GlobalService{ObjectMeta: p.named("orders")}))
		},
		"existing Service": func(p *plan) {
			must(t, p.clusters["north"].Create(t.Context(), &corev1.Service{ObjectMeta: p.named("orders-primary"), Spec: p.nodePort().Spec}))
		},
		"NetworkPolicy clients": func(p *plan) {
			pod := &corev1.Pod{ObjectMeta: p.named("orders-1")}
			pod.Labels = cnpg.PrimarySelector("orders")
			must(t, p.clusters["north"].Create(t.Context(), pod))
			must(t, p.clusters["north"].Create(t.Context(), &networkingv1.NetworkPolicy{ObjectMeta: p.named("clients"),
				Spec: networkingv1.NetworkPolicySpec{PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress}}}))
		},
		"--allow-from 0.0.0.0/0": func(p *plan) { p.Host = "" },
		"--node-port-firewalled": func(p *plan) { p.AllowFrom = []string{"192.0.2.0/24"} },
		"another driver":         func(p *plan) { must(t, p.hub.Create(t.Context(), &v1alpha1.Dataset{ObjectMeta: p.named("orders")})) },
		"has a spec.replica":     func(p *plan) { p.source.Follow("west") },
		"was deleted":            func(p *plan) { p.source.SetAnnotations(map[string]string{cnpg.AnnotationState: "{}"}) },
		"when it is healthy":     func(p *plan) { p.source.Remove("status") },
		"--address south=IP":     func(p *plan) { delete(p.Addresses, "south") },
	} {
		p := newPlan(t)
		arrange(p)
		if err := p.prepare(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestAReplicaDoesNotWriteToThePrimarysArchive(t *testing.T) {
	p := newPlan(t)
	p.source.Set("s3://primary", "spec", "backup", "barmanObjectStore", "destinationPath")
	must(t, p.prepare(t.Context()))
	replica := p.replicaCluster("south")
	if text, _ := replica.MarshalJSON(); !replica.IsReplica() || strings.Contains(string(text), "s3://") {
		t.Errorf("got %s", text)
	}
}

func TestManifestsHaveTheirKinds(t *testing.T) {
	var out strings.Builder
	must(t, newPlan(t).printHubObjects(&out))
	for _, kind := range []string{"Dataset", "Application", "GlobalService"} {
		if !strings.Contains(out.String(), "kind: "+kind) {
			t.Errorf("there is no %s in %s", kind, &out)
		}
	}
}
