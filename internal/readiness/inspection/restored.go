package inspection

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/inspection/matrix"
)

// isRestored reports whether a failover restores a namespace with Velero. No pod may run there in a standby cluster.
func (c *controller) isRestored(namespace string) bool {
	datasets, _ := c.datasets.ByIndex(cache.NamespaceIndex, namespace) // The index exists.
	return slices.ContainsFunc(datasets, func(item any) bool { return item.(*v1alpha1.Dataset).Spec.Driver == "velero" })
}

// nodeProber returns a pod that probes on behalf of a restored namespace. It is ready, so its node is not known to be down.
func (c *cluster) nodeProber(ctx context.Context) (*corev1.Pod, error) {
	pods, err := c.pods(ctx, new(objectMeta(v1alpha1.NamespaceSystem, nodeProberName)))
	if err != nil {
		return nil, err
	}
	isReady := func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue }
	for _, pod := range pods {
		if slices.ContainsFunc(pod.Status.Conditions, isReady) {
			return &pod, nil
		}
	}
	return nil, fmt.Errorf("%w on any node. If this persists, an operator can see why with `tripodctl inspection`", errPending)
}

// qualifyNodeResults says what a node's prober cannot show about an application.
func qualifyNodeResults(results []matrix.Result) {
	const cause = "the probes run in namespace " + v1alpha1.NamespaceSystem + ", because Velero restores the application's namespace. "
	for i := range results {
		switch r := &results[i]; {
		case r.Probe == v1alpha1.InspectProber:
			r.Message = cause + "The application's NetworkPolicies and egress gateway are not tested"
		case r.Probe == v1alpha1.InspectEgress && r.State == v1alpha1.InspectionFailed:
			r.State, r.Message = v1alpha1.InspectionWarning, cause+"The application's result may differ from this one: "+r.Message
		}
	}
}
