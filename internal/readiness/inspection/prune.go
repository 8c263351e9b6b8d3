package inspection

import (
	"context"
	"errors"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/inspection/matrix"
)

// prune deletes the probers that are no longer needed. It runs periodically, so it also reaches a cluster that was
// disconnected when an Application or the policy was deleted.
func (c *controller) prune(ctx context.Context) {
	if _, err := c.keys.load(ctx); err != nil || !c.watchTargets() || c.VerifyLeader(ctx) != nil {
		return
	}
	failures := c.inClusters(ctx, c.clusters.ListKeys(), func(ctx context.Context, member *cluster) ([]matrix.Result, error) {
		return nil, errors.Join(c.pruneApplicationProbers(ctx, member), c.pruneNodeProbers(ctx, member))
	})
	for _, failure := range failures {
		c.Log.Debug("cannot delete unused probers", "cluster", failure.Cluster, "error", failure.Message)
	}
}

func (c *controller) pruneApplicationProbers(ctx context.Context, member *cluster) error {
	list, err := member.AppsV1().Deployments(metav1.NamespaceAll).List(ctx, metav1.ListOptions{LabelSelector: labelProber, ResourceVersion: "0"})
	if err != nil {
		return err
	}
	for _, d := range list.Items {
		if d.Labels[labelProber] == d.Name && !c.needsProber(member.name, &d) {
			err = errors.Join(err, member.AppsV1().Deployments(d.Namespace).Delete(ctx, d.Name, *metav1.NewPreconditionDeleteOptions(string(d.UID))))
		}
	}
	daemons, listErr := member.AppsV1().DaemonSets(metav1.NamespaceAll).List(ctx, metav1.ListOptions{LabelSelector: labelProber, ResourceVersion: "0"})
	if listErr != nil {
		return errors.Join(err, listErr)
	}
	for _, d := range daemons.Items {
		if d.Labels[labelProber] == d.Name && d.Name != nodeProberName && !c.needsProber(member.name, &d) {
			err = errors.Join(err, member.AppsV1().DaemonSets(d.Namespace).Delete(ctx, d.Name, *metav1.NewPreconditionDeleteOptions(string(d.UID))))
		}
	}
	return err
}

func (c *controller) needsProber(cluster string, workload metav1.Object) bool {
	if c.whyDisabled(c.policy(), workload.GetNamespace()) != "" || c.isRestored(workload.GetNamespace()) {
		return false
	}
	applications, _ := c.applications.ByIndex(cache.NamespaceIndex, workload.GetNamespace()) // The index exists.
	return slices.ContainsFunc(applications, func(item any) bool {
		app := item.(*v1alpha1.Application)
		return app.Spec.Inspection != nil && proberName(app) == workload.GetName() && slices.Contains(c.resolve(app).clusters(), cluster)
	})
}

func (c *controller) pruneNodeProbers(ctx context.Context, member *cluster) error {
	if c.policy() != nil {
		return nil
	}
	api := member.AppsV1().DaemonSets(v1alpha1.NamespaceSystem)
	list, err := api.List(ctx, metav1.ListOptions{LabelSelector: labelProber + "=" + nodeProberName, FieldSelector: "metadata.name=" + nodeProberName})
	if err != nil || len(list.Items) == 0 {
		return err
	}
	return api.Delete(ctx, nodeProberName, *metav1.NewPreconditionDeleteOptions(string(list.Items[0].UID)))
}
