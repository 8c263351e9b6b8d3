// Package podconfig finds the Secrets and ConfigMaps that a pod uses.
package podconfig

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

// The kinds of a Reference.
const (
	KindSecret    = "Secret"
	KindConfigMap = "ConfigMap"
)

// Reference names a Secret or ConfigMap in the pod's namespace.
type Reference struct {
	Kind, Name string
	// Optional is true if the pod can start without the object.
	Optional bool
}

// Of lists the references of a pod's pull Secrets, volumes and containers. An object appears once for each use.
func Of(pod *corev1.PodSpec) (all []Reference) {
	add := func(kind, name string, optional *bool) {
		all = append(all, Reference{Kind: kind, Name: name, Optional: ptr.Deref(optional, false)})
	}
	for _, secret := range pod.ImagePullSecrets {
		add(KindSecret, secret.Name, new(true)) // The kubelet tries to pull without a missing Secret.
	}
	for _, v := range pod.Volumes {
		if v.Secret != nil {
			add(KindSecret, v.Secret.SecretName, v.Secret.Optional)
		} else if v.ConfigMap != nil {
			add(KindConfigMap, v.ConfigMap.Name, v.ConfigMap.Optional)
		}
		for _, source := range ptr.Deref(v.Projected, corev1.ProjectedVolumeSource{}).Sources {
			if source.Secret != nil {
				add(KindSecret, source.Secret.Name, source.Secret.Optional)
			} else if source.ConfigMap != nil {
				add(KindConfigMap, source.ConfigMap.Name, source.ConfigMap.Optional)
			}
		}
	}
	for _, container := range slices.Concat(pod.InitContainers, pod.Containers) {
		for _, from := range container.EnvFrom {
			if from.SecretRef != nil {
				add(KindSecret, from.SecretRef.Name, from.SecretRef.Optional)
			} else if from.ConfigMapRef != nil {
				add(KindConfigMap, from.ConfigMapRef.Name, from.ConfigMapRef.Optional)
			}
		}
		for _, variable := range container.Env {
			if from := ptr.Deref(variable.ValueFrom, corev1.EnvVarSource{}); from.SecretKeyRef != nil {
				add(KindSecret, from.SecretKeyRef.Name, from.SecretKeyRef.Optional)
			} else if from.ConfigMapKeyRef != nil {
				add(KindConfigMap, from.ConfigMapKeyRef.Name, from.ConfigMapKeyRef.Optional)
			}
		}
	}
	return all
}
