package component

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// NewEvent completes an Event that has a type, a reason and a message. about is an object of one of Tripod's kinds, and source names the controller.
func NewEvent(source, kind string, about metav1.Object, event corev1.Event) *corev1.Event {
	now := metav1.Now()
	event.Namespace = cmp.Or(about.GetNamespace(), metav1.NamespaceDefault)
	if event.Name == "" {
		event.GenerateName = about.GetName() + "."
	}
	event.InvolvedObject = corev1.ObjectReference{APIVersion: v1alpha1.GroupVersion.String(), Kind: kind,
		Namespace: about.GetNamespace(), Name: about.GetName(), UID: about.GetUID()}
	event.Source.Component, event.Count, event.FirstTimestamp, event.LastTimestamp = source, 1, now, now
	return &event
}
