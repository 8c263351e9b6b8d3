package placing

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// ours labels the objects of the benchmark.
var ours = map[string]string{"bench": "placing"}

func named(namespace string, i int) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: fmt.Sprint("object-", i), Labels: maps.Clone(ours)}
}

func configMap(namespace string, i int) *corev1.ConfigMap {
	return &corev1.ConfigMap{ObjectMeta: named(namespace, i), Data: map[string]string{"settings": strings.Repeat("x", 1000)}}
}

func podSpec() corev1.PodSpec {
	return corev1.PodSpec{Containers: []corev1.Container{{Name: "app", Image: "app"}}, Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}}}
}

func application(namespace string) []client.Object {
	return []client.Object{
		&appsv1.Deployment{ObjectMeta: named(namespace, 0), Spec: appsv1.DeploymentSpec{
			Selector: &metav1.LabelSelector{MatchLabels: maps.Clone(ours)},
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: maps.Clone(ours)}, Spec: podSpec()},
		}},
		&corev1.Service{ObjectMeta: named(namespace, 0), Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 80}}}},
		configMap(namespace, 0),
	}
}

// team makes a namespace with objects and, in the hub, a placement of all of them in a region.
func (b *bench) team(ctx context.Context, w *way, region string, objects func(namespace string) []client.Object) (string, error) {
	b.namespaces++
	name := fmt.Sprint("team-", b.namespaces)
	all := append([]client.Object{&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}}, objects(name)...)
	if every := (&metav1.LabelSelector{MatchLabels: maps.Clone(ours)}); w.places {
		all = append(all, &v1alpha1.Placement{ObjectMeta: named(name, 0), Spec: v1alpha1.PlacementSpec{
			Clusters: v1alpha1.ClusterSelector{Regions: []string{region}},
			Resources: []v1alpha1.ResourceSelector{
				{APIVersion: "v1", Kind: "ConfigMap", LabelSelector: every},
				{APIVersion: "v1", Kind: "Service", LabelSelector: every},
				{APIVersion: "apps/v1", Kind: "Deployment", LabelSelector: every},
			},
		}})
	}
	return name, each(len(all), 1, func(i int) error { return w.Create(ctx, all[i]) })
}

func oneConfigMap(namespace string) []client.Object { return []client.Object{configMap(namespace, 0)} }

// change writes another value to a namespace's first ConfigMap.
func (w *way) change(ctx context.Context, namespace string) error {
	return w.Patch(ctx, configMap(namespace, 0), client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"data":{"at":"%d"}}`, time.Now().UnixNano())))
}
