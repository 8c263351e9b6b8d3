package component

import (
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Forecaster returns what a Placement would add to each cluster after some clusters are lost.
type Forecaster func(p *v1alpha1.Placement, lost sets.Set[string]) map[string]Forecast

// Forecast is what an outage would bring to one cluster.
type Forecast struct {
	// Objects are manifests for the cluster. Workloads have their total replica count after the outage.
	Objects []*unstructured.Unstructured
	// Reduced means that the workloads in Objects stop the pods that exceed their replica count.
	Reduced bool
	// Unplaced says why some workloads would not be sent to the cluster.
	Unplaced string
	// Unpredictable says why Objects may not describe all pods.
	Unpredictable string
}
