package controller

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/proto/agent/delta"
)

// dropped is an object that a decision removes from some clusters.
type dropped struct {
	placement.Burial
	// template is the stored template, or nil if it is deleted.
	template *unstructured.Unstructured
}

// prune commits a tombstone for each object and cluster that the next decision drops. It returns the
// objects that are left behind instead, and the templates whose stored version differs from the catalog's,
// which wait for their events.
func (pr *pruner) prune(ctx context.Context, b *placementState) (left []v1alpha1.LeftObject, postponed sets.Set[delta.ID], err error) {
	step := placement.Transition{Placed: b.unselected(), Previous: b.previous(), Next: b.next, Ends: b.deleting(), Clusters: pr.fleet}
	holders, losers := step.Holders()
	if len(losers) > 0 {
		for id := range b.selected {
			if entry, placed := b.placed.get(id); placed {
				step.Templates = append(step.Templates, entry.TemplateReference)
			}
		}
		step.Placed = append(step.Placed, step.Templates...)
	}
	objects, err := pr.confirm(ctx, b, append(step.Burials(), pr.omittedByRelease(b, holders)...), losers)
	if err != nil {
		return nil, nil, err
	}
	var tombstones []*v1alpha1.Tombstone
	postponed = sets.New[delta.ID]()
	for _, o := range objects {
		if pr.assignment.misassigned(o) {
			postponed.Insert(catalog.IDOf(o.Object))
			continue
		}
		for _, cluster := range pr.withoutSuccessor(b, o) {
			fate := b.retentionOf(o)
			if fate.Stays == "" && b.mustKeepData(o, cluster) && (!slices.Contains(losers, cluster) || b.selected[catalog.IDOf(o.Object)] == nil) {
				// A rollback deletes no data, even if it leaves the cluster without a share.
				fate = b.staging.keepingData(o.Object)
			}
			if fate.Stays == "" {
				tombstones = append(tombstones, pr.tombstoneOf(b, o, fate, cluster))
			} else {
				left = append(left, v1alpha1.LeftObject{Cluster: cluster, Object: o.Object, Reason: fate.Stays})
			}
		}
	}
	if len(postponed) > 0 && (len(losers) > 0 || b.staging != nil) { // the next decision would not know those clusters
		return nil, nil, fmt.Errorf("cannot read the objects that placement %s selects: %w", b.key(), errStaleCache)
	}
	return left, postponed, pr.createTombstones(ctx, b, tombstones)
}

// confirm reads every input of the deletions from the store. A deletion must rest on committed state,
// never on a cache.
func (pr *pruner) confirm(ctx context.Context, b *placementState, deletions []placement.Burial, losers []string) (objects []*dropped, _ error) {
	if len(deletions) == 0 {
		return nil, nil
	}
	if err := pr.assignment.awaitSuccessors(b, deletions); err != nil {
		return nil, err
	}
	for _, deletion := range deletions {
		objects = append(objects, &dropped{Burial: deletion})
	}
	err := inParallel(ctx, objects, func(ctx context.Context, o *dropped) (err error) {
		if b.deleting() && pr.catalog.Kind(o.Object.GroupVersionKind()) == catalog.KindUnknown {
			return nil // the placement's own deletion authorizes it
		}
		o.template, err = pr.catalog.Exists(ctx, o.Object)
		return err
	})
	return objects, cmp.Or(err, inParallel(ctx, losers, pr.confirmCluster), pr.confirmPlacement(ctx, b))
}

func (pr *pruner) confirmCluster(ctx context.Context, name string) error {
	live := &v1alpha1.Cluster{}
	if err := pr.client.Get(ctx, types.NamespacedName{Name: name}, live); err != nil {
		return fmt.Errorf("cannot read cluster %s: %w", name, err)
	}
	if !sameButCapacity(pr.cluster(name), placement.ClusterFrom(live)) {
		return fmt.Errorf("cluster %s: %w", name, errStaleCache)
	}
	return nil
}

// misassigned reports whether the stored template belongs to a placement whose state lacks it.
func (as *assignment) misassigned(o *dropped) bool {
	id := catalog.IDOf(o.Object)
	for _, b := range as.placements {
		if b.templates()[id] != nil || matches(b.p, o.template) {
			return b.templates()[id] == nil
		}
	}
	return false
}

// retentionOf follows the template's retention annotation, or the last one of a deleted template.
func (b *placementState) retentionOf(o *dropped) placement.Fate {
	entry, _ := b.placed.get(catalog.IDOf(o.Object))
	if o.template != nil {
		entry.WhenRemoved = retentionAnnotation(o.template)
	}
	return placement.FateOf(b.p.Spec.WhenRemoved, o.Object, entry.WhenRemoved)
}

func retentionAnnotation(template *unstructured.Unstructured) v1alpha1.Retention {
	retention, _ := v1alpha1.RetentionOf(template.GetAnnotations())
	return retention
}

// withoutSuccessor returns the clusters in which the object is placed, and no other placement takes it over.
func (pr *pruner) withoutSuccessor(b *placementState, o *dropped) []string {
	successor := cmp.Or(pr.assignment.successorOf(b, o.Object), &placementState{})
	entry, _ := b.placed.get(catalog.IDOf(o.Object))
	return slices.DeleteFunc(slices.Clone(o.Clusters), func(cluster string) bool {
		_, inherits := v1alpha1.ShareOf(successor.next.Shares, cluster)
		return inherits || pr.wantedElsewhere(o, cluster) || pr.catalog.Omits(b.p, entry, cluster)
	})
}

func (pr *pruner) tombstoneOf(b *placementState, o *dropped, fate placement.Fate, cluster string) *v1alpha1.Tombstone {
	t := &v1alpha1.Tombstone{
		ObjectMeta: metav1.ObjectMeta{Namespace: v1alpha1.NamespaceSystem, Name: tombstoneName(b.p, o.Object, cluster)},
		Spec:       v1alpha1.TombstoneSpec{Object: o.Object, Clusters: []string{cluster}, Reason: o.Reason, Placement: b.key(), Revision: pr.nextRevision()},
	}
	if fate.Data {
		t.Spec.Data = v1alpha1.RetentionDelete
	}
	return t
}

// tombstoneName derives from the committed decision, so that a repeated step creates no second tombstone.
func tombstoneName(p *v1alpha1.Placement, ref v1alpha1.TemplateReference, cluster string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s|%d|%s|%s|%s|%s|%s",
		p.UID, p.Status.Revision, ref.APIVersion, ref.Kind, ref.Namespace, ref.Name, cluster))
	readable := strings.ToLower(ref.Kind) + "-" + strings.ReplaceAll(strings.ToLower(ref.Name), ":", "-")
	return strings.Trim(readable[:min(len(readable), 100)], ".-") + "-" + hex.EncodeToString(sum[:6])
}

// createTombstones creates the tombstones that are not known to exist.
func (pr *pruner) createTombstones(ctx context.Context, b *placementState, tombstones []*v1alpha1.Tombstone) error {
	tombstones = slices.DeleteFunc(tombstones, func(t *v1alpha1.Tombstone) bool { return pr.tombstones[catalog.IDOf(t.Spec.Object)][keyOf(t)] != nil })
	home := pr.catalog.Namespace(pr.name)
	if home == nil {
		return fmt.Errorf("namespace %s: %w", pr.name, errStaleCache)
	}
	err := inParallel(ctx, tombstones, func(ctx context.Context, t *v1alpha1.Tombstone) error {
		if b.p.Judged() && t.Spec.Object.Namespace != "" {
			t.Spec.NamespaceUID = string(home.UID)
		}
		err := pr.create(ctx, t)
		if apierrors.IsAlreadyExists(err) {
			err = pr.client.Get(ctx, client.ObjectKeyFromObject(t), t)
		}
		if err != nil {
			return fmt.Errorf("cannot record that %s must be deleted in cluster %s: %w", placement.TemplateKey(t.Spec.Object), t.Spec.Clusters[0], err)
		}
		pr.config.Log.Info("requested the deletion of an object from a cluster", "placement", b.key(), "cluster", t.Spec.Clusters[0],
			"kind", t.Spec.Object.Kind, "name", t.Spec.Object.Name, "reason", t.Spec.Reason)
		return nil
	})
	for _, t := range tombstones {
		if t.UID != "" {
			pr.remember(t)
		}
	}
	return err
}
