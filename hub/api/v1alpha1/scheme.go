package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// GroupVersion is tripod.dev/v1alpha1.
var GroupVersion = schema.GroupVersion{Group: "tripod.dev", Version: "v1alpha1"}

// SchemeBuilder registers the kinds with a scheme.
var (
	SchemeBuilder = runtime.NewSchemeBuilder(addKnownTypes)
	AddToScheme   = SchemeBuilder.AddToScheme
)

// Resource qualifies a resource name with the group, as API errors want it.
func Resource(resource string) schema.GroupResource {
	return GroupVersion.WithResource(resource).GroupResource()
}

// knownTypes are the kinds and their lists. The file that defines a kind calls register.
var knownTypes []runtime.Object

func register(object, list runtime.Object) { knownTypes = append(knownTypes, object, list) }

func addKnownTypes(s *runtime.Scheme) error {
	s.AddKnownTypes(GroupVersion, knownTypes...)
	metav1.AddToGroupVersion(s, GroupVersion)
	return nil
}
