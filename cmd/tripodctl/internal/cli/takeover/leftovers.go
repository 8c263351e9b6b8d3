package takeover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// IsOwnPlacement is true for the Placement of a takeover, unless a user has changed what it deploys or what its deletion does.
func IsOwnPlacement(p *v1alpha1.Placement) bool {
	placed := Request{Set: client.ObjectKeyFromObject(p)}.placed()
	return p.Spec.WhenRemoved == v1alpha1.WhenRemovedKeepAll && slices.EqualFunc(p.Spec.Resources, placed, sameResource)
}

// LeftoverPlacement returns the Placement of a takeover whose protection has been removed, or nil. The removal
// has added an override that stops the standbys.
func LeftoverPlacement(ctx context.Context, hub client.Reader, key client.ObjectKey) (*v1alpha1.Placement, error) {
	var placement v1alpha1.Placement
	var set appsv1.StatefulSet
	noPlacement, noSet, noDataset := hub.Get(ctx, key, &placement), hub.Get(ctx, key, &set), hub.Get(ctx, key, &v1alpha1.Dataset{})
	err := errors.Join(client.IgnoreNotFound(noPlacement), client.IgnoreNotFound(noSet), client.IgnoreNotFound(noDataset))
	if err != nil || noDataset == nil || TookOver(&set) || !IsOwnPlacement(&placement) || len(placement.Spec.Overrides) == 0 ||
		placement.Annotations[annotationRollingBack] != "" {
		return nil, err
	}
	return &placement, nil
}

// ReleaseStatefulSet ends the hub's management of the running StatefulSet in a cluster, and restarts nothing. A former standby
// keeps Tripod's labels, by which a later takeover recognizes it.
func ReleaseStatefulSet(ctx context.Context, cluster client.Client, key client.ObjectKey) error {
	set := &appsv1.StatefulSet{ObjectMeta: Request{Set: key}.named(key.Name)}
	return client.IgnoreNotFound(procedure.Edit(ctx, cluster, set, func() error {
		if TookOver(set) {
			return errors.New("the StatefulSet still has tripod-guard, because the cluster has not received the hub's last change")
		}
		if !isFormerStandby(set) {
			isTripods := func(key, _ string) bool { return strings.HasPrefix(key, v1alpha1.GroupVersion.Group+"/") }
			maps.DeleteFunc(set.Labels, isTripods)
			maps.DeleteFunc(set.Annotations, isTripods)
		}
		return nil
	}))
}

// DeleteLeftovers deletes the hub's objects that belong to a LeftoverPlacement, and that Placement last. The clusters keep their copies.
func DeleteLeftovers(ctx context.Context, hub client.Client, placement *v1alpha1.Placement) error {
	t := newTakeover(Request{Set: client.ObjectKeyFromObject(placement)}, connections{hub: hub}).rollback
	templates, last := t.placed(), []client.Object{&appsv1.StatefulSet{ObjectMeta: t.named(t.Set.Name)}}
	needs := &v1alpha1.Placement{ObjectMeta: t.named(t.Set.Name + needsSuffix)}
	if err := hub.Get(ctx, client.ObjectKeyFromObject(needs), needs); client.IgnoreNotFound(err) != nil {
		return err
	}
	if CreatedByProtect(needs) && needs.Spec.WhenRemoved == v1alpha1.WhenRemovedKeepAll {
		templates, last = append(templates, needs.Spec.Resources...), append(last, needs)
	}
	for _, r := range templates {
		if err := t.deleteIfCreated(ctx, r); err != nil {
			return fmt.Errorf("cannot delete %s %s: %w", r.Kind, r.Name, err)
		}
	}
	return procedure.DeleteAndAwait(ctx, hub, append(last, placement)...)
}

// isFormerStandby is true for a StatefulSet that `tripodctl remove protection` has stopped.
func isFormerStandby(set *appsv1.StatefulSet) bool {
	return !TookOver(set) && ptr.Deref(set.Spec.Replicas, 1) == 0 && set.Labels[v1alpha1.LabelManagedBy] == v1alpha1.ManagedByTripod &&
		set.Annotations[v1alpha1.AnnotationPlacement] == client.ObjectKeyFromObject(set).String()
}

// checkEarlierProtection finds what an earlier protection has left in a cluster.
func (t *examination) checkEarlierProtection(ctx context.Context, cluster string) {
	var there appsv1.StatefulSet
	switch found := t.clusters[cluster].Get(ctx, t.Set, &there) == nil; {
	case !found || cluster == t.Cluster || TookOver(&there):
	case isFormerStandby(&there):
		t.formerStandbys = append(t.formerStandbys, cluster)
	default:
		t.miss("cluster %s cannot get a standby, because it already has a StatefulSet %s. Delete the StatefulSet there, or remove that cluster from --to",
			cluster, t.Set)
	}
	if err := CheckReusedName(ctx, t.clusters[cluster], t.Set); err != nil && TookOver(&there) { // The deleted Dataset's guard may still run.
		t.miss("in cluster %s, %v", cluster, err)
	} else if err != nil {
		t.resetEpochs = true
	}
}

// needsCleanup is true if an earlier protection of the database has left something in the way.
func (t *plan) needsCleanup() bool {
	return t.leftover != nil || len(t.formerStandbys) > 0 || t.resetEpochs || t.services.detached
}

func (t *execution) addCleanupSteps(s *procedure.Steps) {
	if t.leftover != nil {
		s.Add(func(ctx context.Context) error {
			if err := ReleaseStatefulSet(ctx, t.clusters[t.Cluster], t.Set); err != nil {
				return err
			}
			return DeleteLeftovers(ctx, t.hub, t.leftover)
		}, "delete Placement %s and the other objects that an earlier protection has left in the hub; the database keeps running", t.Set)
	}
	for _, cluster := range t.formerStandbys {
		s.Add(func(ctx context.Context) error { return t.deleteFormerStandby(ctx, t.clusters[cluster]) },
			"DELETE the stopped StatefulSet %s in %s and its PersistentVolumeClaims, which hold the outdated data of a former standby", t.Set.Name, cluster)
	}
	if t.resetEpochs {
		s.Add(t.detachEpochs, "create and delete a placeholder Dataset %s, so that the agents do not apply a deleted Dataset's epoch to the new one", t.Set)
	}
}

// deleteFormerStandby deletes the StatefulSet last, because a repeated command finds the claims through it.
func (t *execution) deleteFormerStandby(ctx context.Context, cluster client.Client) error {
	var set appsv1.StatefulSet
	if err := cluster.Get(ctx, t.Set, &set); err != nil {
		return client.IgnoreNotFound(err)
	}
	if noPod := cluster.Get(ctx, t.pod(), &corev1.Pod{}); !isFormerStandby(&set) || !apierrors.IsNotFound(noPod) {
		return errors.Join(fmt.Errorf("pod %s may be running in that cluster, so nothing was deleted", t.pod()), client.IgnoreNotFound(noPod))
	}
	var claims []*corev1.PersistentVolumeClaim
	for _, template := range set.Spec.VolumeClaimTemplates {
		claims = append(claims, &corev1.PersistentVolumeClaim{ObjectMeta: t.named(template.Name + "-" + t.pod().Name)})
	}
	for _, n := range needsOf(&set.Spec.Template.Spec) { // A claim that the user has created may have other uses.
		claim := &corev1.PersistentVolumeClaim{ObjectMeta: t.named(n.name)}
		if n.kind == "PersistentVolumeClaim" && cluster.Get(ctx, client.ObjectKeyFromObject(claim), claim) == nil && CreatedByProtect(claim) {
			claims = append(claims, claim)
		}
	}
	if err := procedure.DeleteAndAwait(ctx, cluster, claims...); err != nil {
		return err
	}
	return procedure.DeleteAndAwait(ctx, cluster, &set)
}
