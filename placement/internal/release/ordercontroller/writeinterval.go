package ordercontroller

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// writeInterval returns the minimum time between the writes of two statuses. It is zero if the order has made a decision.
func writeInterval(committed, next *v1alpha1.ReleaseOrder) time.Duration {
	before, after := withoutValues(committed), withoutValues(next)
	switch {
	case equality.Semantic.DeepEqual(before, after):
		return refreshInterval
	case after.Phase == v1alpha1.ReleaseProgressing && equality.Semantic.DeepEqual(withoutProgress(&before), withoutProgress(&after)):
		return progressInterval
	}
	return 0
}

// withoutValues returns the status without the parts that change with every measurement.
func withoutValues(o *v1alpha1.ReleaseOrder) v1alpha1.ReleaseOrderStatus {
	status := o.Status
	status.Checks = slices.Clone(status.Checks)
	for i, check := range status.Checks {
		if check.Last != nil {
			status.Checks[i].Last = &v1alpha1.Measurement{Result: check.Last.Result}
		}
	}
	return status
}

// withoutProgress returns the status without the parts that change with every report of an agent.
func withoutProgress(status *v1alpha1.ReleaseOrderStatus) *v1alpha1.ReleaseOrderStatus {
	status = status.DeepCopy()
	status.Message = ""
	for i := range status.Conditions {
		status.Conditions[i].Message = ""
	}
	for _, app := range status.Applications {
		for i := range app.Clusters {
			c := &app.Clusters[i]
			c.Message, c.Replicas, c.UpdatedPods, c.Hosts = "", 0, 0, nil
		}
	}
	return status
}
