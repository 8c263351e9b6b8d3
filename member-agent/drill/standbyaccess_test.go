package drill

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestOnlyAnIsolatedStandbyGetsAPolicyForTheDrill(t *testing.T) {
	for name, c := range map[string]struct {
		policy string
		want   bool
	}{
		"default deny":         {"{metadata: {name: p}, spec: {podSelector: {}, policyTypes: [Ingress]}}", true},
		"another pod's policy": {"{metadata: {name: p}, spec: {podSelector: {matchLabels: {app: web}}, policyTypes: [Ingress]}}", false},
		"an egress policy":     {"{metadata: {name: p}, spec: {podSelector: {}, policyTypes: [Egress]}}", false},
		"another drill's":      {"{metadata: {name: p, labels: {tripod.dev/drill: 'true'}}, spec: {podSelector: {}, policyTypes: [Ingress]}}", false},
	} {
		client, ctx := cluster(), t.Context()
		must(client.CoreV1().Pods("pay").Create(ctx, decode[corev1.Pod](`{metadata: {name: ledger-db-0, labels: {app: db},
			ownerReferences: [{kind: StatefulSet, name: ledger-db, controller: true}]}, status: {podIPs: [{ip: 10.1.2.3}]}}`), metav1.CreateOptions{}))
		policies := client.NetworkingV1().NetworkPolicies("pay")
		must(policies.Create(ctx, decode[networkingv1.NetworkPolicy](c.policy), metav1.CreateOptions{}))
		for range 2 {
			if _, _, err := NewCenter(client).begin(ctx, order); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		policy, err := policies.Get(ctx, order.Place(), metav1.GetOptions{})
		if (err == nil) != c.want {
			t.Errorf("%s: reading the drill's policy gives %v", name, err)
		} else if c.want && (metav1.GetControllerOf(policy).Name != order.Place() || policy.Spec.PodSelector.MatchLabels["app"] != "db" ||
			policy.Spec.Ingress[0].From[0].NamespaceSelector.MatchLabels[corev1.LabelMetadataName] != order.Place()) {
			t.Errorf("%s: the policy is %+v", name, policy)
		}
	}
}
