package imagecontroller

import (
	"cmp"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/render"
	"tripod.dev/tripod/proto/agent/delta"
)

type container struct {
	image       string
	workload    images.Workload
	pullsAlways bool
}

// renderer finds the containers that one cluster would receive.
type renderer struct {
	content *catalog.Content
	target  render.Target
	// admitted, if set, supplies the versions that replace the objects that gate withholds.
	admitted *catalog.AdmittedRecord
	gate     images.Gate
	// substituted is true once such a version was used. The result then applies to this cluster only.
	substituted bool
	// failed is true once a template could not be rendered. The Placement's status reports why.
	failed bool
}

func (r *renderer) containers() (all []container) {
	byName := func(a, b delta.ID) int { return cmp.Compare(catalog.ExclusionKey(a), catalog.ExclusionKey(b)) }
	for _, id := range slices.SortedFunc(maps.Keys(r.content.Templates), byName) {
		if !mayHaveImages(id) {
			continue
		}
		for _, field := range images.Fields(r.manifest(id)) {
			all = append(all, container{field.Image, r.workload(id.Namespace, decode[corev1.PodSpec](field.PodSpec)), field.PullsAlways()})
		}
	}
	return all
}

func mayHaveImages(id delta.ID) bool {
	return id.Group != "" || id.Kind != "ConfigMap" && id.Kind != "Secret"
}

// manifest returns nil if the content has no such object.
func (r *renderer) manifest(id delta.ID) map[string]any {
	template := r.content.Templates[id]
	if template == nil {
		return nil
	}
	manifest, err := render.Render(template, r.target)
	if err == nil && r.admitted != nil && r.gate.Pin(manifest.DeepCopy()) != nil {
		if version := r.admitted.VersionFor(template, r.target.Cluster.Name); version != nil {
			target := r.target
			target.Overrides, r.substituted = version.Overrides, true
			manifest, err = render.Render(version.Template, target)
		}
	}
	if err != nil {
		r.failed = true
		return nil
	}
	return manifest.Object
}

func (r *renderer) workload(namespace string, pod *corev1.PodSpec) images.Workload {
	w := images.Workload{PlacedSecrets: map[string]map[string][]byte{}, Pod: corev1.PodSpec{
		NodeSelector: pod.NodeSelector, Tolerations: pod.Tolerations, ImagePullSecrets: pod.ImagePullSecrets,
		ServiceAccountName: cmp.Or(pod.ServiceAccountName, pod.DeprecatedServiceAccount, "default"),
	}}
	if pod.Affinity != nil {
		w.Pod.Affinity = &corev1.Affinity{NodeAffinity: pod.Affinity.NodeAffinity}
	}
	if len(w.Pod.ImagePullSecrets) == 0 {
		account := r.manifest(delta.ID{Kind: "ServiceAccount", Namespace: namespace, Name: w.Pod.ServiceAccountName})
		w.Pod.ImagePullSecrets = decode[corev1.ServiceAccount](account).ImagePullSecrets
	}
	for _, reference := range w.Pod.ImagePullSecrets {
		if secret := r.manifest(delta.ID{Kind: "Secret", Namespace: namespace, Name: reference.Name}); secret != nil {
			w.PlacedSecrets[reference.Name] = images.PullSecretData(decode[corev1.Secret](secret))
		}
	}
	return w
}

// decode returns the zero value for fields of another shape, which a custom resource may have.
func decode[T any](fields map[string]any) *T {
	typed := new(T)
	if runtime.DefaultUnstructuredConverter.FromUnstructured(fields, typed) != nil {
		return new(T)
	}
	return typed
}
