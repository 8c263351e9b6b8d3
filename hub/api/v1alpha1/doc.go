// Package v1alpha1 defines the kinds of the tripod.dev API group. It imports no other Tripod package, so that every
// package can import it.
//
// A spec is the desired state, and a status is what the hub observed or decided. `kubectl explain` and the API
// reference show the field comments.
//
// +kubebuilder:object:generate=true
// +groupName=tripod.dev
package v1alpha1
