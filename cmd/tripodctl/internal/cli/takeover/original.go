package takeover

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/internal/ownership"
)

const annotationOriginal = ownership.AnnotationOriginalStatefulSet

func recordOriginal(set, original *appsv1.StatefulSet) {
	meta := ownMeta(original)
	if applied, has := original.Annotations[corev1.LastAppliedConfigAnnotation]; has {
		metav1.SetMetaDataAnnotation(&meta, corev1.LastAppliedConfigAnnotation, applied)
	}
	text, _ := json.Marshal(appsv1.StatefulSet{ObjectMeta: meta, Spec: original.Spec}) // a type of the API
	metav1.SetMetaDataAnnotation(&set.ObjectMeta, annotationOriginal, string(text))
}

// originalOf returns the StatefulSet as it was before the takeover. An earlier tripodctl recorded
// only the database's container, so that original keeps the update strategy OnDelete.
func originalOf(guarded *appsv1.StatefulSet) (*appsv1.StatefulSet, error) {
	if text := guarded.Annotations[annotationOriginal]; text != "" {
		var original appsv1.StatefulSet
		if err := json.Unmarshal([]byte(text), &original); err != nil {
			return nil, fmt.Errorf("cannot read the annotation %s of StatefulSet %s: %w", annotationOriginal, guarded.Name, err)
		}
		return &original, nil
	}
	set := guarded.DeepCopy()
	pod := &set.Spec.Template.Spec
	if err := Restore(set, &pod.Containers[0]); err != nil {
		return nil, err
	}
	Forget(set)
	pod.InitContainers = slices.DeleteFunc(pod.InitContainers, func(c corev1.Container) bool { return c.Name == installContainer })
	return &appsv1.StatefulSet{ObjectMeta: ownMeta(set), Spec: set.Spec}, nil
}

// layoutOf reads the guard's flags in a StatefulSet that was taken over.
func layoutOf(guarded *appsv1.StatefulSet) (l layout) {
	c := guarded.Spec.Template.Spec.Containers[0]
	for _, argument := range slices.Concat(c.Command, c.Args) {
		switch flag, value, _ := strings.Cut(strings.ReplaceAll(argument, "$$", "$"), "="); flag {
		case "--volume":
			l.volume = value
		case "--driver":
			if value != "postgresql" {
				l.driver = value
			}
		case "--programs":
			l.programs = value
		case "--adopt-binlog":
			l.binlog = value
		case "--adopt":
			l.data = value
		}
	}
	return l
}

// ReleaseContainer is the init container with which `tripodctl remove protection` hands the volume back to the plain database.
const ReleaseContainer = "tripod-release"

// runsOriginal is true for a pod that does not run the guard and is not being deleted. The pod that a removal has
// started still has the guard's binary.
func runsOriginal(pod *corev1.Pod) bool {
	hasGuard := slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == volumeProgram })
	return pod.DeletionTimestamp == nil && (!hasGuard || containerNamed(pod.Spec.InitContainers, ReleaseContainer) != nil)
}

func containerNamed(containers []corev1.Container, name string) *corev1.Container {
	if i := slices.IndexFunc(containers, func(c corev1.Container) bool { return c.Name == name }); i >= 0 {
		return &containers[i]
	}
	return nil
}

// portOf reads the database's port from the guard's flags.
func portOf(guarded *appsv1.StatefulSet) int32 {
	c, port := guarded.Spec.Template.Spec.Containers[0], int32(5432)
	for _, argument := range slices.Concat(c.Command, c.Args) {
		_, _ = fmt.Sscanf(argument, "--port=%d", &port) // Other arguments do not match.
	}
	return port
}
