package staged

import (
	"errors"
	"os"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement/catalog"
)

const chart = `
- {apiVersion: v1, kind: ConfigMap, metadata: {name: settings}}
- {apiVersion: v1, kind: Service, metadata: {name: front}, spec: {selector: {app: web}, ports: [{port: 80, targetPort: http}]}}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: server}
  spec:
    selector: {matchLabels: {track: one}}
    template:
      metadata: {labels: {app: web, track: one}}
      spec:
        containers: [{name: main, image: old, ports: [{name: http, containerPort: 8080}], envFrom: [{configMapRef: {name: settings}}]}]
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: cache}
  spec:
    replicas: 1
    template: {metadata: {labels: {app: cache}}, spec: {containers: [{name: main, image: "cache:1"}]}}
`

func TestRulesRefuseOnlyEditsWithoutASafeOrder(t *testing.T) {
	manual, err := os.ReadFile("../../../../docs/release-rules.md")
	if err != nil {
		t.Fatal(err)
	}
	skip := "metadata: {name: front, annotations: {" + v1alpha1.AnnotationSkipServiceChecks + ": 'True'}}"
	routes := []v1alpha1.GlobalService{{}}
	if err := yaml.Unmarshal([]byte("{http: {backend: {name: front, port: 80}}, endpoints: [{}]}"), &routes[0].Spec); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		edit []string
		want Rule
	}{
		"a hashed ConfigMap":            {[]string{"settings", "settings-2"}, ""},
		"a renamed workload":            {[]string{"name: server", "name: next", "track: one", "track: two", "app: web", "app: next"}, ""},
		"another number for a name":     {[]string{"8080", "9090"}, ""},
		"a number for the port's name":  {[]string{"targetPort: http", "targetPort: 8080"}, ""},
		"an accepted port change":       {[]string{"http", "web", "metadata: {name: front}", skip}, ""},
		"a deleted ConfigMap":           {[]string{"metadata: {name: settings}", "metadata: {name: other}"}, RuleObjectStillUsed},
		"a renamed backend":             {[]string{"name: front", "name: other"}, RuleRouteBackendLost},
		"another port of the backend":   {[]string{"port: 80", "port: 81"}, RuleRouteBackendLost},
		"pods without the label":        {[]string{"app: web, track", "app: other, track"}, RuleServiceLosesPods},
		"a renamed port":                {[]string{"http", "web"}, RuleServicePortChanged},
		"a port renamed in the pods":    {[]string{"name: http", "name: web"}, RuleServicePortChanged},
		"a selector without a new name": {[]string{"track: one", "track: two"}, RuleSelectorChanged},
		"a shared Service":              {[]string{"old", "new", "app: cache", "app: web"}, RuleSharedService},
		"a single replica":              {[]string{"cache:1", "cache:2"}, RuleSingleReplica},
	} {
		err := changeIn(t, chart, c.edit...).Check(withPods(v1alpha1.PodUpdateReplace), routes)
		got, _ := errors.AsType[*Refusal](err)
		if c.want == "" && err != nil || c.want != "" && (got == nil || got.Rule != c.want || !strings.Contains(string(manual), "`"+string(c.want)+"`")) {
			t.Errorf("%s: got %v, want the documented rule %q", name, err, c.want)
		}
	}

	policy := withPods(v1alpha1.PodUpdateReplace)
	if err := yaml.Unmarshal([]byte("[{kind: StatefulSet, name: cache, minAvailablePercent: 0}]"), &policy.Workloads); err != nil {
		t.Fatal(err)
	}
	if err := changeIn(t, chart, "cache:1", "cache:2").Check(policy, routes); err != nil {
		t.Errorf("the accepted downtime of one workload was refused: %v", err)
	}
}

func TestBudgetsAndAutoscalersDoNotCountACanary(t *testing.T) {
	const (
		autoscaler = "{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, spec: {scaleTargetRef: {kind: Deployment}, metrics: "
		cpu        = "{resource: {name: cpu}}"
		memory     = "{resource: {name: memory}}"
	)
	status := &v1alpha1.ReleaseStatus{Pods: &v1alpha1.PodUpdatePolicy{}}
	if err := yaml.Unmarshal([]byte("[{cluster: north, candidate: {canary: {}}}, {cluster: south}]"), &status.Clusters); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ cluster, manifest, has, lacks string }{
		{"south", "{apiVersion: policy/v1, kind: PodDisruptionBudget, spec: {selector: {}}}", `"key":"tripod.dev/idle"`, "Disabled"},
		{"north", autoscaler + "[" + memory + "]}}", `"scaleUp":{"selectPolicy":"Disabled"}`, "cpu"},
		{"north", autoscaler + "[" + memory + "," + cpu + "]}}", "cpu", "memory"},
		{"north", autoscaler + "[" + cpu + "]}}", "cpu", "Disabled"},
		{"south", autoscaler + "[" + memory + "]}}", "memory", "Disabled"},
	} {
		manifest := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte(c.manifest), manifest); err != nil {
			t.Fatal(err)
		}
		Adjust(manifest, &catalog.Content{}, status, c.cluster)
		if got, _ := manifest.MarshalJSON(); !strings.Contains(string(got), c.has) || strings.Contains(string(got), c.lacks) {
			t.Errorf("cluster %s gets %s, want %s and no %s", c.cluster, got, c.has, c.lacks)
		}
	}
}
