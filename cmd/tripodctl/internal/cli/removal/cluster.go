package removal

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/jointoken"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const removeAgent = "tripodctl remove agent --kubeconfig FILE --context CONTEXT"

// Cluster takes a cluster out of the fleet. The cluster need not answer.
func (h *Hub) Cluster(ctx context.Context, name string) (*Steps, error) {
	var cluster v1alpha1.Cluster
	if err := h.api.Get(ctx, client.ObjectKey{Name: name}, &cluster); err != nil {
		return nil, fmt.Errorf("%w. Run `tripodctl clusters` to list the clusters", err)
	}
	var datasets v1alpha1.DatasetList
	var services v1alpha1.GlobalServiceList
	var apps v1alpha1.ApplicationList
	if err := errors.Join(h.api.List(ctx, &datasets), h.api.List(ctx, &services), h.api.List(ctx, &apps)); err != nil {
		return nil, err
	}
	s := &Steps{}
	refusals := []error{h.checkReleases(ctx, s, cluster)}
	for _, d := range datasets.Items {
		if d.Member(name) != nil || slices.Contains(d.Status.FormerMembers, name) {
			refusals = append(refusals, needsCopy(&d, name))
			s.Add(func(ctx context.Context) error { return h.dropCopy(ctx, &d, &cluster) },
				"remove the replica in cluster %s from Dataset %s/%s; its volume is kept", name, d.Namespace, d.Name)
		}
	}
	for _, g := range services.Items {
		h.leaveRoute(s, &g, name)
	}
	for _, app := range apps.Items {
		h.leaveStandby(s, &app, name)
	}
	refusals = append(refusals, h.endIsolations(ctx, s, &cluster))
	h.deleteCluster(s, &cluster)
	s.Note("Next, uninstall the agent with the cluster's own kubeconfig: %s", removeAgent)
	return s, errors.Join(refusals...)
}

// Fleet takes every cluster out of the fleet.
func (h *Hub) Fleet(ctx context.Context) (*Steps, error) {
	var datasets v1alpha1.DatasetList
	var services v1alpha1.GlobalServiceList
	var clusters v1alpha1.ClusterList
	refusals := []error{h.api.List(ctx, &datasets), h.api.List(ctx, &services), h.api.List(ctx, &clusters)}
	for _, d := range datasets.Items {
		refusals = append(refusals, fmt.Errorf("the hub cannot be removed, because the database of dataset %s/%s would stop without the hub. First run: "+
			"tripodctl remove protection %[1]s/%[2]s", d.Namespace, d.Name))
	}
	s := &Steps{}
	refusals = append(refusals, h.checkReleases(ctx, s, clusters.Items...))
	for _, cluster := range clusters.Items {
		refusals = append(refusals, h.endIsolations(ctx, s, &cluster))
		h.deleteCluster(s, &cluster)
	}
	for _, g := range services.Items {
		if g.ClusterDriver() != "" {
			s.Note("The Services or gateway routes of GlobalService %s/%s are no longer updated: replace them with your own.", g.Namespace, g.Name)
			if len(g.Spec.Drivers) == 1 {
				continue
			}
		}
		s.Note("The DNS name %s will stop resolving when the hub is shut down. Point the name to %v in your own DNS.", g.Spec.Host, g.Status.Answers)
	}
	s.Note("Next, uninstall the agent of each cluster: %s\nFinally, stop tripod-hub on each hub server, and run: tripod-hub erase --config FILE", removeAgent)
	return s, errors.Join(refusals...)
}

// needsCopy says why a dataset cannot do without its copy in a cluster.
func needsCopy(d *v1alpha1.Dataset, cluster string) error {
	otherStandby := func(name string) bool { return name != cluster && name != d.Status.Primary && d.Member(name) != nil }
	switch m := d.Member(cluster); {
	case m == nil:
	case d.Status.Run != "":
		return steady(d)
	case d.Status.Primary == cluster || len(d.Spec.Members) == 1:
		return fmt.Errorf("cluster %s cannot be removed, because it has the primary of dataset %s/%s. "+
			"First move the primary with `tripodctl switchover` (`tripodctl failover` if the cluster is lost). "+
			"To keep the database in that cluster without Tripod, run `tripodctl remove protection %[2]s/%[3]s`", cluster, d.Namespace, d.Name)
	case d.Spec.Protection == v1alpha1.ZeroLoss && (m.Link != v1alpha1.LinkAsynchronous || slices.Contains(d.Status.SyncSet, cluster)) &&
		!slices.ContainsFunc(d.Status.LastingSyncSet(), otherStandby):
		return fmt.Errorf("cluster %s cannot be removed, because it has the last synchronous standby of dataset %s/%s, whose spec.protection is ZeroLoss. "+
			"First give another replica `link: Synchronous`, or change spec.protection: kubectl --context hub -n %[2]s edit dset %[3]s",
			cluster, d.Namespace, d.Name)
	}
	return nil
}

func steady(d *v1alpha1.Dataset) error {
	switch {
	case d.Status.Run != "":
		return fmt.Errorf("the removal cannot start while a failover or switchover is moving dataset %s/%s. Wait until the run ends: tripodctl run %s -w",
			d.Namespace, d.Name, d.Status.Run)
	case d.Status.Phase != v1alpha1.DatasetSteady:
		return fmt.Errorf("the removal cannot start, because dataset %s/%s has no primary. Run `tripodctl apps` to see why", d.Namespace, d.Name)
	}
	return nil
}

// dropCopy also deletes the guard's Secret, for which the agent may have no time left.
func (h *Hub) dropCopy(ctx context.Context, d *v1alpha1.Dataset, cluster *v1alpha1.Cluster) error {
	err := procedure.Edit(ctx, h.api, d, func() error {
		refusal := needsCopy(d, cluster.Name)
		d.Spec.Members = slices.DeleteFunc(d.Spec.Members, func(m v1alpha1.DatasetMember) bool { return m.Cluster == cluster.Name })
		return refusal
	})
	if err == nil {
		err = h.awaitSyncSet(ctx, d)
	}
	if err != nil || !meta.IsStatusConditionTrue(cluster.Status.Conditions, v1alpha1.ConditionReady) {
		return err
	}
	if there, err := h.cluster(cluster.Name); err == nil {
		// Without the gateway the Secret stays, and `remove agent` names it.
		_ = there.Delete(ctx, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: d.Namespace, Name: v1alpha1.GuardSecretPrefix + d.Name}})
	}
	return nil
}

// awaitSyncSet returns when the primary waits for no copy that spec.members has lost.
func (h *Hub) awaitSyncSet(ctx context.Context, d *v1alpha1.Dataset) error {
	return procedure.AwaitObject(ctx, h.api, d, "the removed replicas have left the primary's list of synchronous standbys (see `tripodctl apps`)",
		func() bool {
			awaited := slices.Concat(d.Status.SyncTarget, d.Status.Quorum.Members())
			for _, m := range d.Status.Members {
				if m.Cluster == d.Status.Primary {
					awaited = append(awaited, m.Acknowledges...)
				}
			}
			return d.Status.ObservedGeneration == d.Generation && !slices.ContainsFunc(awaited, func(name string) bool { return d.Member(name) == nil })
		})
}

func (h *Hub) deleteCluster(s *Steps, cluster *v1alpha1.Cluster) {
	s.Add(func(ctx context.Context) error {
		var secrets corev1.SecretList
		err := h.api.List(ctx, &secrets, client.InNamespace(jointoken.Namespace))
		for _, token := range secrets.Items {
			if token.Type == corev1.SecretTypeBootstrapToken && token.Annotations[jointoken.AnnotationCluster] == cluster.Name {
				err = errors.Join(err, client.IgnoreNotFound(h.api.Delete(ctx, &token)))
			}
		}
		if err != nil {
			return err
		}
		return procedure.DeleteAndAwait(ctx, h.api, cluster)
	}, "delete Cluster %s and its join tokens; workloads that the hub deployed there keep running", cluster.Name)
}
