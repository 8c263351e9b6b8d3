package agent

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestBadValuesAreNamed(t *testing.T) {
	for text, want := range map[string]string{
		"nodeselector: {a: b}":                   `unknown field "nodeselector"`,
		"tolerations: [{kye: a}]":                "tolerations[0].kye",
		"resources: {limits: {memory: 2 GB}}":    "value resources",
		"resources: {requests: {memory: 2Gi}}":   "raise resources.limits.memory",
		"podLabels: {app.kubernetes.io/name: a}": "podLabels",
		"networkPolicy: {networks: [10.0.0.1]}":  "value networkPolicy",
		"replicas: 0":                            "Use 2",
		"logLevel: loud":                         "value logLevel",
		"registry: https://example.test":         "HOST/PATH",
		"proxy: proxy:3128":                      "http://HOST:PORT",
		"podSecurity: strict":                    "Use restricted",
		"replicas: 1\n---\nwithout: [gateway]":   "several YAML documents",
		"replicas: 1\nreplicas: 2":               "line 2",
		"hello":                                  "NAME: VALUE",
	} {
		values, err := ParseValues([]byte(text))
		if err == nil {
			err = values.Validate()
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

// Deleting a CRD deletes all its objects.
func TestOnlyClusterrolesWritesKindsOfTheWholeCluster(t *testing.T) {
	never := []string{"customresourcedefinitions", "storageclasses", "priorityclasses", "ingressclasses", "persistentvolumes", "mutatingwebhookconfigurations"}
	manifest, err := RenderChart("dev", Values{"without": []string{"clusterroles"}})
	if err != nil {
		t.Fatal(err)
	}
	for _, object := range decode(t, manifest) {
		if role, ok := object.(*rbacv1.ClusterRole); ok {
			for _, rule := range role.Rules {
				if slices.ContainsFunc(rule.Resources, func(r string) bool { return slices.Contains(never, r) }) {
					t.Errorf("%s may %v %v", role.Name, rule.Verbs, rule.Resources)
				}
			}
		}
	}
}

func TestOtherClustersCanReachTheAgentUnlessThatIsTurnedOff(t *testing.T) {
	for want, values := range map[string]Values{
		"tripod-agent-nodeport NodePort 0":  nil,
		"tripod-agent-peers NodePort 30743": {"peerPort": 30743},
		"tripod-agent-peers LoadBalancer 0": {"peerPort": 443},
		"":                                  {"autoNodePort": false},
	} {
		manifest, err := RenderChart("dev", values)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, object := range decode(t, manifest) {
			// No replica is ready while the hub is down.
			if s, ok := object.(*corev1.Service); ok && s.Spec.Type != "" && s.Spec.PublishNotReadyAddresses {
				got += fmt.Sprintf("%s %s %d", s.Name, s.Spec.Type, s.Spec.Ports[0].NodePort)
			}
		}
		if got != want {
			t.Errorf("with %v the exposed Services are %q, want %q", values, got, want)
		}
	}
}

func TestOneLabelFindsEveryObject(t *testing.T) {
	manifest, err := RenderChart("dev", Values{"joinToken": token, "proxy": "http://proxy", "peerPort": 443})
	if err != nil {
		t.Fatal(err)
	}
	for _, object := range decode(t, manifest) {
		if o := object.(metav1.Object); o.GetLabels()["app.kubernetes.io/name"] != "tripod-agent" {
			t.Errorf("%T %s has the labels %v", o, o.GetName(), o.GetLabels())
		}
	}
}
