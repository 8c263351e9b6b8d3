// Package openshift recognizes namespaces in which OpenShift chooses the users of pods.
package openshift

import corev1 "k8s.io/api/core/v1"

// AnnotationUIDRange is on every namespace of an OpenShift cluster.
const AnnotationUIDRange = "openshift.io/sa.scc.uid-range"

// AssignsUIDs reports whether admission gives the namespace's pods a UID, and rejects a fixed one.
func AssignsUIDs(namespace *corev1.Namespace) bool {
	return namespace.Annotations[AnnotationUIDRange] != ""
}
