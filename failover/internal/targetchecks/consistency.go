package targetchecks

import (
	"fmt"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Consistency warns if an application's Datasets can come back from different moments.
func Consistency(datasets []*v1alpha1.Dataset) []v1alpha1.PreflightCheck {
	stateful := slices.DeleteFunc(slices.Clone(datasets), func(d *v1alpha1.Dataset) bool { return d.Spec.Stateless })
	i := slices.IndexFunc(stateful, func(d *v1alpha1.Dataset) bool { return d.Spec.Protection == v1alpha1.Asynchronous })
	if i < 0 || len(stateful) < 2 {
		return nil
	}
	c := NewCheck("Consistency", "")
	c.Result, c.Message = v1alpha1.PreflightWarning, fmt.Sprintf("dataset %s replicates asynchronously, so after a failover it can be older than "+
		"the application's other datasets. Keep data that must match in one Dataset, or replicate it synchronously", stateful[i].Name)
	return []v1alpha1.PreflightCheck{c}
}
