package controller

import (
	"fmt"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/render"
	"tripod.dev/tripod/proto/agent/delta"
)

// Reasons of condition Scheduled beside those of placement.Decision.
const (
	reasonKindUnknown      placement.Reason = "KindUnknown"
	reasonKindNotPlaceable placement.Reason = "KindNotPlaceable"
)

// selection is what a placement selects now.
type selection struct {
	selected map[delta.ID]*unstructured.Unstructured
	// contents are the digests of the selected templates, and versions is that of all.
	contents map[delta.ID]uint64
	versions render.Versions
	// demands are those of the selected templates that ask anything of a cluster.
	demands map[delta.ID]demand
	// conflicts name, by template, the older placement that has it.
	conflicts map[delta.ID]string
	// changed are the templates that no decision has looked at since they came, went or changed.
	changed sets.Set[delta.ID]
	// hindrance, if any, forbids deciding: what was decided stands.
	hindrance *hindrance
}

// hindrance has no reason while a kind is still being read, and nothing can be said.
type hindrance struct {
	reason  placement.Reason
	message string
}

func (s *selection) pending() bool { return s.hindrance != nil && s.hindrance.reason == "" }

func newSelection() selection {
	return selection{
		selected: map[delta.ID]*unstructured.Unstructured{}, demands: map[delta.ID]demand{},
		contents: map[delta.ID]uint64{}, conflicts: map[delta.ID]string{}, changed: sets.New[delta.ID](),
	}
}

// reselect has all templates assigned again that a placement has had, or may have now.
func (n *namespace) reselect(b *book) {
	b.reselect, b.undecided, b.tallies, b.hindrance = false, true, nil, n.hindranceOf(b)
	maps.Copy(n.unassigned, sets.KeySet(b.selected))
	maps.Copy(n.unassigned, sets.KeySet(b.conflicts))
	if b.placed != nil {
		maps.Copy(b.changed, sets.KeySet(b.placed.entries))
	}
	for _, s := range b.p.Spec.Resources {
		ref := n.catalog.Named(b.p, s)
		n.reach(catalog.IDOf(ref))
		if n.unassigned.Insert(catalog.IDOf(ref)); s.LabelSelector == nil {
			continue
		}
		for _, template := range n.catalog.Templates(ref.GroupVersionKind(), ref.Namespace) {
			if matches(b.p, template) {
				n.unassigned.Insert(catalog.IDOf(placement.ReferenceOf(template)))
			}
		}
	}
}

// kinds are those of the selectors, in their order, and then those that are placed.
func (b *book) kinds() (kinds []schema.GroupVersionKind) {
	for _, s := range b.p.Spec.Resources {
		kinds = append(kinds, schema.FromAPIVersionAndKind(s.APIVersion, s.Kind))
	}
	if b.placed != nil {
		kinds = slices.AppendSeq(kinds, maps.Keys(b.placed.kinds))
	}
	return kinds
}

// hindranceOf finds, above all, a kind that is not served or not read yet: an absent answer must
// not be taken for absent templates.
func (n *namespace) hindranceOf(b *book) *hindrance {
	for i, gvk := range b.kinds() {
		switch state := n.catalog.Kind(gvk); {
		case state == catalog.KindPending:
			return &hindrance{}
		case b.ends():
		case v1alpha1.NeverPlaced(gvk.GroupKind()) || state == catalog.KindNotPlaceable:
			return &hindrance{reasonKindNotPlaceable, fmt.Sprintf(
				"placement %s selects %s, which is the hub's own: take it out of spec.resources", b.key(), gvk.Kind)}
		case state == catalog.KindUnknown:
			return &hindrance{reasonKindUnknown, fmt.Sprintf(
				"placement %s names %s %s, which the hub does not serve: install its CRD in the hub or correct spec.resources; what runs is left as it is",
				b.key(), gvk.GroupVersion(), gvk.Kind)}
		case i < len(b.p.Spec.Resources) && n.catalog.ClusterWide(gvk) && !b.p.MayPlaceClusterWide(gvk.GroupKind()) && !b.p.PlacesLabelledRights(gvk.GroupKind()):
			return &hindrance{reasonKindNotPlaceable, fmt.Sprintf("placement %s selects %s, whose objects are in no namespace. A person with the verb place on them "+
				"allows that by `kubectl -n %s annotate placement %s %s=ask --overwrite`", b.key(), gvk.Kind, n.name, b.p.Name, v1alpha1.AnnotationClusterWide)}
		}
	}
	for _, s := range b.p.Spec.Resources {
		if _, err := metav1.LabelSelectorAsSelector(s.LabelSelector); err != nil && !b.ends() {
			return &hindrance{placement.ReasonInvalid, fmt.Sprintf(
				"placement %s: read the label selector for %s: %v: correct spec.resources", b.key(), s.Kind, err)}
		}
	}
	return nil
}

// assign gives a template to the oldest placement that selects it.
func (n *namespace) assign(id delta.ID, lastWords map[types.UID]v1alpha1.Retention) {
	owner := ""
	for _, b := range n.books {
		template, conflict := n.templateOf(b, id), ""
		switch {
		case template != nil && owner != "":
			template, conflict = nil, owner
		case template != nil:
			owner = b.p.Name
			n.observe(catalog.Revision(template))
		}
		if b.conflicts[id] != conflict {
			if b.conflicts[id], b.undescribed = conflict, true; conflict == "" {
				delete(b.conflicts, id)
			}
		}
		b.choose(id, template)
		// The status names an object that is named and not picked.
		b.undecided = b.undecided || template == nil &&
			slices.ContainsFunc(b.p.Spec.Resources, func(s v1alpha1.ResourceSelector) bool { return s.Name == id.Name && s.Kind == id.Kind })
		// A template that is marked and then deleted at once is never decided with its mark.
		entry, placed := b.placed.get(id)
		if mark, deleted := lastWords[entry.UID]; placed && deleted {
			entry.WhenRemoved = mark
			b.placed.put(entry)
		}
	}
}

// templateOf is the template in the version in which a placement selects it, or nil.
func (n *namespace) templateOf(b *book, id delta.ID) *unstructured.Unstructured {
	for _, s := range b.p.Spec.Resources {
		ref := v1alpha1.TemplateReference{APIVersion: s.APIVersion, Kind: s.Kind, Namespace: id.Namespace, Name: id.Name}
		if s.LabelSelector == nil && s.Name != id.Name || catalog.IDOf(ref) != id {
			continue
		}
		if template := n.catalog.Template(ref); matches(b.p, template) {
			return template
		}
	}
	return nil
}

func matches(p *v1alpha1.Placement, template *unstructured.Unstructured) bool {
	if !alive(template) || p.DeletionTimestamp != nil {
		return false
	}
	selected, _ := placement.Matches(p, template) // a selector that cannot be read is a hindrance
	return selected
}

func alive(template *unstructured.Unstructured) bool {
	return template != nil && template.GetDeletionTimestamp() == nil
}

// choose puts a template into the selection; nil takes it out.
func (b *book) choose(id delta.ID, template *unstructured.Unstructured) {
	// The book is ahead of the catalog for a moment after it has written a status.
	if had := b.selected[id]; had == template || had != nil && template != nil && had.GetAPIVersion() == template.GetAPIVersion() && catalog.Revision(template) <= catalog.Revision(had) {
		return
	}
	var content uint64
	if b.selected[id] = template; template != nil {
		content = render.Content(template)
	}
	if content == b.contents[id] { // its status has changed
		return
	}
	b.touch(id)
	b.versions ^= render.Versions(b.contents[id] ^ content)
	if delete(b.demands, id); template == nil {
		delete(b.selected, id)
		delete(b.contents, id)
		return
	}
	b.contents[id] = content
	if d, asks := demandOf(template); asks {
		b.demands[id] = d
	}
}

// touch has the next decision look at a template.
func (b *book) touch(id delta.ID) {
	b.changed.Insert(id)
	b.undecided = true
}

// unselected are the templates that are placed and no longer selected.
func (b *book) unselected() (refs []v1alpha1.TemplateReference) {
	for id := range b.changed {
		if entry, placed := b.placed.get(id); placed && b.selected[id] == nil {
			refs = append(refs, entry.TemplateReference)
		}
	}
	return refs
}
