package plan

import (
	"crypto/sha256"
	"fmt"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	// LabelService names the multi-cluster Service for which an object was created.
	LabelService = "tripod.dev/multicluster-service"
	// Manager is the field manager of all writes, and the managed-by label of the EndpointSlices.
	Manager = "multicluster.tripod.dev"

	trafficDriver = "MultiCluster"
	// annotationExports on a ServiceImport holds a list of Export as JSON. It is a stored format.
	annotationExports = "tripod.dev/exports"
)

// ExportServiceName is the name of the NodePort Service that exposes an exported Service.
func ExportServiceName(service string) string { return derivedName(service, "export") }

// ImportServiceName is the name of the Service whose cluster IP is the ClusterSetIP.
func ImportServiceName(service string) string { return derivedName(service, "import") }

func derivedName(service, role string, keys ...string) string {
	sum := sha256.Sum256(fmt.Append(nil, service, keys))
	suffix := fmt.Sprintf("-%s-%x", role, sum[:5])
	return service[:min(len(service), validation.DNS1035LabelMaxLength-len(suffix))] + suffix
}

// Object is a Kubernetes object.
type Object interface {
	metav1.Object
	runtime.Object
}

// Write is a creation if Old is nil, a deletion if New is nil, and an update otherwise.
// It must be conditional on the resource version of Old.
type Write struct {
	Old, New Object
	// Status selects the status subresource.
	Status bool
}

type pointer[T any] interface {
	*T
	Object
}

func foreign[T any, P pointer[T]](object P) bool {
	return object != nil && object.GetLabels()[v1alpha1.LabelTrafficDriver] != trafficDriver
}

// diff returns at most one write, and none for a foreign object.
func diff[T any, P pointer[T]](existing, desired P) []Write {
	switch {
	case foreign(existing), equality.Semantic.DeepEqual(existing, desired):
		return nil
	case existing == nil:
		return []Write{{New: desired}}
	case desired == nil:
		return []Write{{Old: existing}}
	}
	return []Write{{Old: existing, New: desired}}
}

// draft starts from a copy of the existing object, so that allocated values and other controllers' fields survive.
func draft[T any, P pointer[T]](l Local, name string, existing P) P {
	object := P(new(T))
	if existing != nil {
		object = existing.DeepCopyObject().(P)
	}
	object.SetNamespace(l.Namespace)
	object.SetName(name)
	if object.GetLabels() == nil {
		object.SetLabels(map[string]string{})
	}
	object.GetLabels()[v1alpha1.LabelTrafficDriver] = trafficDriver
	object.GetLabels()[LabelService] = l.Name
	return object
}
