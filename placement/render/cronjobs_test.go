package render_test

import (
	"fmt"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cronjobs/gate"
	"tripod.dev/tripod/placement/render"
)

func TestTheAnnotationGatesAPlacedCronJob(t *testing.T) {
	for _, test := range []struct {
		value, jobTemplate string
		gated, refused     bool
	}{
		{value: "true", jobTemplate: "{metadata: null, spec: {}}", gated: true},
		{value: "false", jobTemplate: "{spec: {}}"},
		{value: "yes", jobTemplate: "{spec: {}}", refused: true},
		{value: "true", jobTemplate: "{spec: {suspend: true}}", refused: true},
		{value: "true", jobTemplate: "{metadata: {labels: {kueue.x-k8s.io/queue-name: q}}}", refused: true},
	} {
		template := &unstructured.Unstructured{}
		if err := yaml.Unmarshal(fmt.Appendf(nil, "{apiVersion: batch/v1, kind: CronJob, metadata: {name: c, annotations: {%s: %q}}, spec: {jobTemplate: %s}}",
			v1alpha1.AnnotationAtMostOnce, test.value, test.jobTemplate), template); err != nil {
			t.Fatal(err)
		}
		manifest, err := render.Render(template, render.Target{})
		if (err != nil) != test.refused {
			t.Errorf("%+v: the error is %v", test, err)
		} else if err == nil {
			suspended, _, _ := unstructured.NestedBool(manifest.Object, "spec", "jobTemplate", "spec", "suspend")
			if suspended != test.gated || gate.IsClosed(manifest) != test.gated || gate.IsClosed(template) {
				t.Errorf("%+v: the manifest is %v", test, manifest)
			}
		}
	}
}
