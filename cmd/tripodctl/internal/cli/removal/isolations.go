package removal

import (
	"context"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/isolation/record"
)

// endIsolations removes a cluster's isolation policies, which its agent would keep applying without a hub, and releases its isolations.
func (h *Hub) endIsolations(ctx context.Context, s *Steps, cluster *v1alpha1.Cluster) error {
	if !record.Supported(cluster) {
		return nil
	}
	var list v1alpha1.ApplicationList
	active, err := h.activeIsolations(ctx, cluster.Name)
	if err := errors.Join(err, h.api.List(ctx, &list)); err != nil {
		return err
	}
	apps := slices.DeleteFunc(list.Items, func(app v1alpha1.Application) bool {
		return app.Spec.Isolation == nil || !slices.Contains(app.Spec.Isolation.Clusters, cluster.Name)
	})
	if len(apps) > 0 || cluster.Spec.NodeIsolation != nil {
		s.Add(func(ctx context.Context) error { return h.removeIsolationPolicies(ctx, cluster, apps) }, "remove the isolation policies of cluster %s", cluster.Name)
	} else if len(active) == 0 {
		return nil
	}
	if !meta.IsStatusConditionTrue(cluster.Status.Conditions, v1alpha1.ConditionReady) {
		s.Note("Cluster %s is disconnected, so its isolations and their policies stay in effect until you uninstall its agent.", cluster.Name)
		return nil
	}
	s.Add(func(ctx context.Context) error {
		return procedure.Await(ctx, "the agent has ended its isolations (see `tripodctl isolations`)", func() (bool, error) {
			released, err := h.releaseIsolations(ctx, cluster.Name)
			return released && !h.hasIsolationPolicy(ctx, cluster.Name), err
		})
	}, "release the %d isolations in cluster %s, which deletes the kept pods with their saved logs and uncordons the nodes", len(active), cluster.Name)
	return nil
}

func (h *Hub) activeIsolations(ctx context.Context, cluster string) ([]v1alpha1.Isolation, error) {
	var list v1alpha1.IsolationList
	err := h.api.List(ctx, &list)
	return slices.DeleteFunc(list.Items, func(o v1alpha1.Isolation) bool {
		return o.Spec.Cluster != cluster || o.Status.EndedAt != nil || o.Status.Phase == v1alpha1.IsolationWithheld
	}), err
}

func (h *Hub) removeIsolationPolicies(ctx context.Context, cluster *v1alpha1.Cluster, apps []v1alpha1.Application) error {
	err := procedure.Edit(ctx, h.api, cluster, func() error { cluster.Spec.NodeIsolation = nil; return nil })
	for _, app := range apps {
		err = errors.Join(err, procedure.Edit(ctx, h.api, &app, func() error {
			if policy := app.Spec.Isolation; policy != nil {
				if policy.Clusters = slices.DeleteFunc(policy.Clusters, func(name string) bool { return name == cluster.Name }); len(policy.Clusters) == 0 {
					app.Spec.Isolation = nil
				}
			}
			return nil
		}))
	}
	return err
}

// releaseIsolations reports whether all isolations of a cluster have ended.
func (h *Hub) releaseIsolations(ctx context.Context, cluster string) (bool, error) {
	active, err := h.activeIsolations(ctx, cluster)
	for _, o := range active {
		if o.Spec.State != v1alpha1.IsolationReleased {
			err = errors.Join(err, procedure.Edit(ctx, h.api, &o, func() error { o.Spec.State = v1alpha1.IsolationReleased; return nil }))
		}
	}
	return len(active) == 0, err
}

// hasIsolationPolicy is false if the caller cannot use the gateway. `remove agent` deletes any policy that remains.
func (h *Hub) hasIsolationPolicy(ctx context.Context, cluster string) bool {
	var policies corev1.ConfigMapList
	api, err := h.cluster(cluster)
	if err == nil {
		err = api.List(ctx, &policies, client.InNamespace(v1alpha1.NamespaceSystem), client.MatchingLabels{record.LabelType: "policy"})
	}
	return err == nil && len(policies.Items) > 0
}

// endIsolations must precede the removal of the labels, which would take a faulty pod out of its NetworkPolicy.
func (a *agent) endIsolations(ctx context.Context, s *Steps) error {
	var state corev1.ConfigMapList
	pods, nodes, err := a.isolated(ctx)
	err = errors.Join(err, a.api.List(ctx, &state, client.InNamespace(a.namespace), client.HasLabels{record.LabelType}))
	if len(pods)+len(nodes)+len(state.Items) > 0 {
		s.Add(a.releaseIsolated, "delete %d isolated pods with their saved logs, and release %d isolated nodes", len(pods), len(nodes))
	}
	return err
}

func (a *agent) isolated(ctx context.Context) ([]corev1.Pod, []corev1.Node, error) {
	var pods corev1.PodList
	var nodes corev1.NodeList
	err := errors.Join(a.api.List(ctx, &pods, client.HasLabels{record.LabelIsolated}), a.api.List(ctx, &nodes, client.HasLabels{record.LabelIsolated}))
	return pods.Items, nodes.Items, err
}

// releaseIsolated lists again, because the agent was still running when the steps were planned. It does not wait for the
// pods to terminate, because their nodes may be down.
func (a *agent) releaseIsolated(ctx context.Context) error {
	pods, nodes, err := a.isolated(ctx)
	for _, pod := range pods {
		err = errors.Join(err, client.IgnoreNotFound(a.api.Delete(ctx, &pod)))
	}
	for _, node := range nodes {
		err = errors.Join(err, client.IgnoreNotFound(procedure.Edit(ctx, a.api, &node, func() error {
			node.Spec.Unschedulable = record.StaysCordoned(&node)
			delete(node.Labels, record.LabelIsolated)
			delete(node.Annotations, record.AnnotationWasCordoned)
			return nil
		})))
	}
	return err
}
