package staged

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/proto/agent/delta"
)

const templates = `
- {apiVersion: v1, kind: ConfigMap, metadata: {name: settings, labels: {chart: one}}, data: {color: blue}}
- {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}}}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web, uid: first}
  spec:
    strategy: {type: RollingUpdate}
    template:
      metadata: {labels: {app: web}}
      spec:
        initContainers: [{name: init, envFrom: [{configMapRef: {name: settings}}, {secretRef: {name: unstaged}}]}]
        containers: [{name: web, image: old, env: [{name: MODE, value: slow}]}]
        volumes: [{name: config, projected: {sources: [{configMap: {name: settings}}]}}]
`

// changeOf returns the change that replaces pairs of strings in the templates.
func changeOf(t *testing.T, replacements ...string) Change {
	return changeIn(t, templates, replacements...)
}

func withPods(method v1alpha1.PodUpdateMethod) v1alpha1.ReleasePolicy {
	return v1alpha1.ReleasePolicy{Pods: &v1alpha1.PodUpdatePolicy{Method: method}}
}

func changeIn(t *testing.T, templates string, replacements ...string) Change {
	parse := func(text string) Revision {
		var objects []*unstructured.Unstructured
		if err := yaml.Unmarshal([]byte(text), &objects); err != nil {
			t.Fatal(err)
		}
		content := &catalog.Content{Templates: map[delta.ID]*unstructured.Unstructured{}}
		for _, object := range objects {
			content.Templates[catalog.IDOf(placement.ReferenceOf(object))] = object
		}
		return Revision{}.WithContent(content)
	}
	return Change{parse(templates), parse(strings.NewReplacer(replacements...).Replace(templates))}
}

func TestInPlaceUpdatesChangeOnlyImages(t *testing.T) {
	for want, replacements := range map[string][]string{
		"<nil>": {"old", "new", "chart: one", "chart: two"},
		"spec.template.spec.containers[0].env[0].value changes": {"slow", "fast"},
		"its ConfigMap settings changes":                        {"blue", "green"},
		"deleted and re-created":                                {"first", "second"},
		"uses the strategy Recreate":                            {"old", "new", "RollingUpdate", "Recreate"},
		"the selector of Service web":                           {"selector: {app: web}", "selector: {app: other}"},
	} {
		change := changeOf(t, replacements...)
		if err := change.Check(withPods(v1alpha1.PodUpdateInPlace), nil); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v: got %v, want %s", replacements, err, want)
		}
		if err := change.Check(withPods(v1alpha1.PodUpdateReplace), nil); (err != nil) != strings.Contains(want, "selector") {
			t.Errorf("%v: got %v with the method Replace", replacements, err)
		}
	}
}

func TestACandidateUsesCopiesOfChangedConfiguration(t *testing.T) {
	change, candidate := changeOf(t, "old", "new", "blue", "green"), &v1alpha1.CandidateRevision{Revision: 2}
	base := change.From.Manifest(delta.ID{Group: "apps", Kind: "Deployment", Name: "web"})
	update, copied := change.podUpdate(base, candidate, 7), &corev1.ConfigMap{}
	if len(update.ConfigCopies) != 1 || json.Unmarshal(update.ConfigCopies[0], copied) != nil {
		t.Fatalf("got the copies %s, want one", update.ConfigCopies)
	}
	if copied.Name == "settings" || copied.Data["color"] != "green" || len(copied.Labels)+len(copied.Annotations) > 0 ||
		strings.Count(string(update.CandidateTemplate), copied.Name) != 2 {
		t.Errorf("got the copy %s for the template %s", update.ConfigCopies, update.CandidateTemplate)
	}
	if d := update.Dependencies; len(d) != 2 || d[0].Name != "settings" || d[1].Kind != "Service" || d[1].Revision != 7 {
		t.Errorf("got the dependencies %v", d)
	}
	if update := changeOf(t).podUpdate(base, candidate, 7); update.Candidate != nil {
		t.Errorf("an unchanged workload has the candidate %s", update.Candidate)
	}
}
