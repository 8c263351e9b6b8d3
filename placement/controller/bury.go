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

// dropped is an object that a decision drops from some clusters.
type dropped struct {
	placement.Burial
	// template is as the store has it; nil if it is gone.
	template *unstructured.Unstructured
}

// bury commits a tombstone for each object and cluster that the next decision drops. It returns the
// objects that are left behind instead, and the templates that the store has otherwise than the
// catalog, which wait for their events.
func (n *namespace) bury(ctx context.Context, b *book) (left []v1alpha1.LeftObject, postponed sets.Set[delta.ID], err error) {
	step := placement.Transition{Placed: b.unselected(), Previous: b.previous(), Next: b.next, Ends: b.ends(), Clusters: n.fleet}
	_, losers := step.Holders()
	if len(losers) > 0 {
		for id := range b.selected {
			if entry, placed := b.placed.get(id); placed {
				step.Templates = append(step.Templates, entry.TemplateReference)
			}
		}
		step.Placed = append(step.Placed, step.Templates...)
	}
	objects, err := n.confirm(ctx, b, step.Burials(), losers)
	if err != nil {
		return nil, nil, err
	}
	var tombstones []*v1alpha1.Tombstone
	postponed = sets.New[delta.ID]()
	for _, o := range objects {
		if n.misassigned(o) {
			postponed.Insert(catalog.IDOf(o.Object))
			continue
		}
		fate := b.fateOf(o)
		for _, cluster := range n.withoutHeir(b, o) {
			if fate.Stays == "" {
				tombstones = append(tombstones, n.tombstoneOf(b, o, fate, cluster))
			} else {
				left = append(left, v1alpha1.LeftObject{Cluster: cluster, Object: o.Object, Reason: fate.Stays})
			}
		}
	}
	if len(postponed) > 0 && len(losers) > 0 { // the next decision would not know those clusters
		return nil, nil, fmt.Errorf("templates of placement %s: %w", b.key(), errChanging)
	}
	return left, postponed, n.order(ctx, b, tombstones)
}

// confirm asks the store about all that burials follow from: a burial is ordered on committed
// state, never on a copy that may be behind.
func (n *namespace) confirm(ctx context.Context, b *book, burials []placement.Burial, losers []string) (objects []*dropped, _ error) {
	if len(burials) == 0 {
		return nil, nil
	}
	if err := n.awaitHeirs(b, burials); err != nil {
		return nil, err
	}
	for _, burial := range burials {
		objects = append(objects, &dropped{Burial: burial})
	}
	err := inParallel(ctx, objects, func(ctx context.Context, o *dropped) (err error) {
		if b.ends() && n.catalog.Kind(o.Object.GroupVersionKind()) == catalog.KindUnknown {
			return nil // the placement's deletion is the order
		}
		o.template, err = n.catalog.Exists(ctx, o.Object)
		return err
	})
	return objects, cmp.Or(err, inParallel(ctx, losers, n.confirmCluster), n.confirmPlacement(ctx, b))
}

func (n *namespace) confirmCluster(ctx context.Context, name string) error {
	live := &v1alpha1.Cluster{}
	if err := n.client.Get(ctx, types.NamespacedName{Name: name}, live); err != nil {
		return fmt.Errorf("read cluster %s: %w", name, err)
	}
	if !sameButCapacity(n.cluster(name), placement.ClusterFrom(live)) {
		return fmt.Errorf("cluster %s: %w", name, errChanging)
	}
	return nil
}

// misassigned is true when the template, as the store has it, belongs to a placement whose book lacks it.
func (n *namespace) misassigned(o *dropped) bool {
	id := catalog.IDOf(o.Object)
	for _, b := range n.books {
		if b.selected[id] != nil || matches(b.p, o.template) {
			return b.selected[id] == nil
		}
	}
	return false
}

// fateOf goes by what the template says of its objects, or said while it was there.
func (b *book) fateOf(o *dropped) placement.Fate {
	entry, _ := b.placed.get(catalog.IDOf(o.Object))
	if o.template != nil {
		entry.WhenRemoved = markOf(o.template)
	}
	return placement.FateOf(b.p.Spec.WhenRemoved, o.Object, entry.WhenRemoved)
}

func markOf(template *unstructured.Unstructured) v1alpha1.Retention {
	retention, _ := v1alpha1.RetentionOf(template.GetAnnotations())
	return retention
}

// withoutHeir are the clusters in which no other placement goes on with the object.
func (n *namespace) withoutHeir(b *book, o *dropped) []string {
	heir := cmp.Or(n.heirOf(b, o.Object), &book{})
	return slices.DeleteFunc(slices.Clone(o.Clusters), func(cluster string) bool {
		_, inherits := v1alpha1.ShareOf(heir.next.Shares, cluster)
		return inherits || n.wantedElsewhere(o, cluster)
	})
}

func (n *namespace) tombstoneOf(b *book, o *dropped, fate placement.Fate, cluster string) *v1alpha1.Tombstone {
	t := &v1alpha1.Tombstone{
		ObjectMeta: metav1.ObjectMeta{Namespace: v1alpha1.NamespaceSystem, Name: tombstoneName(b.p, o.Object, cluster)},
		Spec:       v1alpha1.TombstoneSpec{Object: o.Object, Clusters: []string{cluster}, Reason: o.Reason, Placement: b.key(), Revision: n.nextRevision()},
	}
	if fate.Data {
		t.Spec.Data = v1alpha1.RetentionDelete
	}
	return t
}

// tombstoneName follows from the committed decision, so that a step that is repeated makes no second tombstone.
func tombstoneName(p *v1alpha1.Placement, ref v1alpha1.TemplateReference, cluster string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s|%d|%s|%s|%s|%s|%s",
		p.UID, p.Status.Revision, ref.APIVersion, ref.Kind, ref.Namespace, ref.Name, cluster))
	readable := strings.ToLower(ref.Kind) + "-" + strings.ReplaceAll(strings.ToLower(ref.Name), ":", "-")
	return strings.Trim(readable[:min(len(readable), 100)], ".-") + "-" + hex.EncodeToString(sum[:6])
}

// order commits those of the tombstones that are not known to stand.
func (n *namespace) order(ctx context.Context, b *book, tombstones []*v1alpha1.Tombstone) error {
	tombstones = slices.DeleteFunc(tombstones, func(t *v1alpha1.Tombstone) bool { return n.tombstones[catalog.IDOf(t.Spec.Object)][keyOf(t)] != nil })
	home := n.catalog.Namespace(n.name)
	if home == nil {
		return fmt.Errorf("namespace %s: %w", n.name, errChanging)
	}
	err := inParallel(ctx, tombstones, func(ctx context.Context, t *v1alpha1.Tombstone) error {
		if b.p.Judged() && t.Spec.Object.Namespace != "" {
			t.Spec.NamespaceUID = string(home.UID)
		}
		err := n.create(ctx, t)
		if apierrors.IsAlreadyExists(err) {
			err = n.client.Get(ctx, client.ObjectKeyFromObject(t), t)
		}
		if err != nil {
			return fmt.Errorf("commit the tombstone of %s in cluster %s: %w", placement.TemplateKey(t.Spec.Object), t.Spec.Clusters[0], err)
		}
		n.config.Log.Info("ordered a burial", "placement", b.key(), "cluster", t.Spec.Clusters[0],
			"kind", t.Spec.Object.Kind, "name", t.Spec.Object.Name, "reason", t.Spec.Reason)
		return nil
	})
	for _, t := range tombstones {
		if t.UID != "" {
			n.remember(t)
		}
	}
	return err
}
