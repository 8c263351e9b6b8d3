package claims

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

func TestWhichWorkloadsUseAClaim(t *testing.T) {
	const volumes = "{spec: {volumes: [{name: v}, {name: w, persistentVolumeClaim: {claimName: data-db-0}}]}}"
	for text, want := range map[string]bool{
		"{spec: {template: " + volumes + "}}":                                                 true,
		"{spec: {jobTemplate: {spec: {template: " + volumes + "}}}}":                          true,
		"{metadata: {name: db}, spec: {volumeClaimTemplates: [{metadata: {name: data}}]}}":    true,
		"{metadata: {name: d}, spec: {volumeClaimTemplates: [{metadata: {name: data}}]}}":     false,
		"{metadata: {name: db}, spec: {volumeClaimTemplates: [{metadata: {name: log}}]}}":     false,
		"{spec: {template: {spec: {volumes: [{persistentVolumeClaim: {claimName: data}}]}}}}": false,
	} {
		w := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte(text), &w.Object); err != nil {
			t.Fatal(err)
		}
		if got := (Set{Names: []string{"data-db-0"}}).usedBy(w); got != want {
			t.Errorf("%s: %t", text, got)
		}
	}
}
