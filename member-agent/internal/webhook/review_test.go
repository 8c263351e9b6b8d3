package webhook

import (
	"encoding/json"
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/ownership"
)

func TestOnlyARealChangeOfAProtectedStatefulSetIsRejected(t *testing.T) {
	const container = "spec.template.spec.containers[db]"
	former := corev1.Container{Name: "db", Image: "db:15", Args: []string{"-c", "a=1"}, Env: []corev1.EnvVar{{Name: "A", Value: "1"}}}
	original, guarded := &appsv1.StatefulSet{}, &appsv1.StatefulSet{}
	original.Spec.Template.Spec.Containers = []corev1.Container{{Name: "exporter"}, former}
	guarded.Spec.UpdateStrategy.Type = appsv1.OnDeleteStatefulSetStrategyType
	guarded.Spec.Template.Spec.Containers = []corev1.Container{
		{Name: "db", Image: "db:16@sha256:0", Command: []string{"guard"}, Env: []corev1.EnvVar{{Name: "POD_IP"}, {Name: "A", Value: "1"}}}, {Name: "exporter"}}
	for name, tc := range map[string]struct {
		edit func(*appsv1.StatefulSetSpec, *corev1.Container)
		want []string
	}{
		"the original":                {func(*appsv1.StatefulSetSpec, *corev1.Container) {}, nil},
		"the hub's image without pin": {func(_ *appsv1.StatefulSetSpec, c *corev1.Container) { c.Image = "db:16" }, nil},
		"a new chart version": {func(s *appsv1.StatefulSetSpec, _ *corev1.Container) {
			s.Template.Labels = map[string]string{"helm.sh/chart": "2"}
		}, nil},
		"another label":      {func(s *appsv1.StatefulSetSpec, _ *corev1.Container) { s.Template.Labels = map[string]string{"a": "b"} }, []string{"spec.template.metadata.labels.a"}},
		"another image":      {func(_ *appsv1.StatefulSetSpec, c *corev1.Container) { c.Image = "db:1" }, []string{container + ".image"}},
		"other arguments":    {func(_ *appsv1.StatefulSetSpec, c *corev1.Container) { c.Args = []string{"-c"} }, []string{container + ".args"}},
		"a removed variable": {func(_ *appsv1.StatefulSetSpec, c *corev1.Container) { c.Env = nil }, []string{container + ".env"}},
		"no replicas":        {func(s *appsv1.StatefulSetSpec, _ *corev1.Container) { s.Replicas = new(int32(0)) }, []string{"spec.replicas"}},
	} {
		// The first versions of tripodctl recorded only the container.
		for annotation, record := range map[string]any{ownership.AnnotationOriginalStatefulSet: original, ownership.AnnotationFormerContainer: former} {
			text, _ := json.Marshal(record)
			live, next := guarded.DeepCopy(), original.DeepCopy()
			live.Annotations = map[string]string{annotation: string(text)}
			tc.edit(&next.Spec, &next.Spec.Template.Spec.Containers[1])
			_, err := reviewStatefulSet(live, next)
			if change, rejected := errors.AsType[*changeError](err); rejected != (tc.want != nil) || rejected && !slices.Equal(change.fields, tc.want) {
				t.Errorf("%s with %s: got %v, want the fields %v", name, annotation, err, tc.want)
			} else if diff := cmp.Diff(live, next); !rejected && diff != "" {
				t.Errorf("%s with %s changes the StatefulSet:\n%s", name, annotation, diff)
			}
		}
	}
}

func TestARedeployedServiceKeepsSelectingTheProxy(t *testing.T) {
	live := &corev1.Service{Spec: corev1.ServiceSpec{Selector: map[string]string{v1alpha1.LabelProxy: "db"},
		TrafficDistribution: new(corev1.ServiceTrafficDistributionPreferSameNode)}}
	live.Annotations = map[string]string{v1alpha1.AnnotationOriginalSelector: `{"app":"db"}`}
	merged := live.DeepCopy()
	merged.Spec.Selector["app"] = "db"
	for name, next := range map[string]*corev1.Service{
		"unchanged": live.DeepCopy(), "merged": merged, "replaced": {Spec: corev1.ServiceSpec{Selector: map[string]string{"app": "db"}}},
	} {
		if _, err := reviewService(live, next); err != nil || !cmp.Equal(live, next) {
			t.Errorf("%s: %v: %s", name, err, cmp.Diff(live, next))
		}
	}
}
