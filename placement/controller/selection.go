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

// assignment knows a namespace's placements, and which of them owns each template.
type assignment struct {
	*scope
	// placements are sorted by age.
	placements []*placementState
	// unassigned are the templates that may belong to another placement now.
	unassigned sets.Set[delta.ID]
}

// These are the reasons of the condition Scheduled, in addition to those of placement.Decision.
const (
	reasonKindUnknown      placement.Reason = "KindUnknown"
	reasonKindNotPlaceable placement.Reason = "KindNotPlaceable"
)

// selection is what a placement selects now.
type selection struct {
	selected map[delta.ID]*unstructured.Unstructured
	// contents are the digests of the selected templates, and versions is their combined digest.
	contents map[delta.ID]uint64
	versions render.Versions
	// requirements holds the requirements of the selected templates.
	requirements map[delta.ID]requirement
	// conflicts names, by template, the older placement that owns it.
	conflicts map[delta.ID]string
	// changed are the templates that were added, removed or changed since the last decision.
	changed sets.Set[delta.ID]
	// blocker, if set, forbids a new decision, so the current one remains.
	blocker *blocker
}

// blocker has no reason while a kind is still loading.
type blocker struct {
	reason  placement.Reason
	message string
	// allowsStoredRevisions makes an exception for the decisions that a rollback needs.
	allowsStoredRevisions bool
}

func (s *selection) pending() bool { return s.blocker != nil && s.blocker.reason == "" }

func newSelection() selection {
	return selection{
		selected: map[delta.ID]*unstructured.Unstructured{}, requirements: map[delta.ID]requirement{},
		contents: map[delta.ID]uint64{}, conflicts: map[delta.ID]string{}, changed: sets.New[delta.ID](),
	}
}

// reselect reassigns every template that a placement had, or may have now.
func (as *assignment) reselect(b *placementState) {
	b.reselect, b.undecided, b.counters, b.blocker = false, true, nil, as.blockerOf(b)
	if b.blocker != nil && as.canReleaseWhileBlocked(b) {
		b.blocker.allowsStoredRevisions = true
		maps.Copy(as.unassigned, sets.KeySet(b.placed.entries))
	}
	maps.Copy(as.unassigned, sets.KeySet(b.templates()))
	maps.Copy(as.unassigned, sets.KeySet(b.conflicts))
	if b.placed != nil {
		maps.Copy(b.changed, sets.KeySet(b.placed.entries))
	}
	for _, s := range b.p.Spec.Resources {
		ref := as.catalog.Named(b.p, s)
		as.subscribeClusterScoped(catalog.IDOf(ref))
		if as.unassigned.Insert(catalog.IDOf(ref)); s.LabelSelector == nil {
			continue
		}
		for _, template := range as.catalog.Templates(ref.GroupVersionKind(), ref.Namespace) {
			if matches(b.p, template) {
				as.unassigned.Insert(catalog.IDOf(placement.ReferenceOf(template)))
			}
		}
	}
}

// kinds returns the selectors' kinds in order, and then those that are placed.
func (b *placementState) kinds() (kinds []schema.GroupVersionKind) {
	for _, s := range b.p.Spec.Resources {
		kinds = append(kinds, schema.FromAPIVersionAndKind(s.APIVersion, s.Kind))
	}
	if b.placed != nil {
		kinds = slices.AppendSeq(kinds, maps.Keys(b.placed.kinds))
	}
	return kinds
}

// blockerOf mainly finds a kind that is not served or not loaded yet. A missing answer must not be taken
// for missing templates.
func (as *assignment) blockerOf(b *placementState) *blocker {
	for i, gvk := range b.kinds() {
		switch state := as.catalog.Kind(gvk); {
		case state == catalog.KindPending:
			return &blocker{}
		case b.deleting():
		case v1alpha1.NeverPlaced(gvk.GroupKind()) || state == catalog.KindNotPlaceable:
			return &blocker{reason: reasonKindNotPlaceable, message: fmt.Sprintf(
				"placement %s selects the kind %s, which belongs to the hub and cannot be sent to clusters. Remove the kind from spec.resources",
				b.key(), gvk.Kind)}
		case state == catalog.KindUnknown:
			return &blocker{reason: reasonKindUnknown, message: fmt.Sprintf(
				"placement %s selects the kind %s %s, which the hub does not serve. Install its CRD in the hub or correct spec.resources. "+
					"Existing workloads are not changed",
				b.key(), gvk.GroupVersion(), gvk.Kind)}
		case i < len(b.p.Spec.Resources) && as.catalog.ClusterWide(gvk) && !b.p.MayPlaceClusterWide(gvk.GroupKind()) && !b.p.PlacesLabelledRights(gvk.GroupKind()):
			return &blocker{reason: reasonKindNotPlaceable,
				message: fmt.Sprintf("placement %s selects the kind %s, which is cluster-scoped and needs extra authorization. "+
					"A user with the RBAC verb \"place\" on that kind can allow this with `kubectl -n %s annotate placement %s %s=ask --overwrite`",
					b.key(), gvk.Kind, as.name, b.p.Name, v1alpha1.AnnotationClusterWide)}
		}
	}
	for _, s := range b.p.Spec.Resources {
		if _, err := metav1.LabelSelectorAsSelector(s.LabelSelector); err != nil && !b.deleting() {
			return &blocker{reason: placement.ReasonInvalid, message: fmt.Sprintf(
				"placement %s has an invalid label selector for %s (%v). Correct spec.resources", b.key(), s.Kind, err)}
		}
	}
	return nil
}

// assign gives a template to the oldest placement that selects it.
func (as *assignment) assign(id delta.ID, lastRetention map[types.UID]v1alpha1.Retention) {
	owner := ""
	for _, b := range as.placements {
		template, conflict := as.templateOf(b, id), ""
		switch {
		case template != nil && owner != "":
			template, conflict = nil, owner
		case template != nil:
			owner = b.p.Name
			as.observe(catalog.Revision(template))
		}
		if b.conflicts[id] != conflict {
			if b.conflicts[id], b.undescribed = conflict, true; conflict == "" {
				delete(b.conflicts, id)
			}
		}
		if b.staging != nil {
			b.setLive(id, template)
		} else {
			b.setSelected(id, template)
		}
		// The status names an object that is named but not selected.
		b.undecided = b.undecided || template == nil &&
			slices.ContainsFunc(b.p.Spec.Resources, func(s v1alpha1.ResourceSelector) bool { return s.Name == id.Name && s.Kind == id.Kind })
		// A template that is annotated and then deleted immediately never reaches a decision with its
		// annotation.
		entry, placed := b.placed.get(id)
		if mark, deleted := lastRetention[entry.UID]; placed && deleted {
			entry.WhenRemoved = mark
			b.placed.put(entry)
		}
	}
}

// templateOf returns the template in the version that a placement selects, or nil.
func (as *assignment) templateOf(b *placementState, id delta.ID) *unstructured.Unstructured {
	for _, s := range b.p.Spec.Resources {
		ref := v1alpha1.TemplateReference{APIVersion: s.APIVersion, Kind: s.Kind, Namespace: id.Namespace, Name: id.Name}
		if s.LabelSelector == nil && s.Name != id.Name || catalog.IDOf(ref) != id {
			continue
		}
		if template := as.catalog.Template(ref); matches(b.p, template) {
			return template
		}
	}
	return as.retainedTemplate(b, id)
}

func matches(p *v1alpha1.Placement, template *unstructured.Unstructured) bool {
	if !alive(template) || p.DeletionTimestamp != nil {
		return false
	}
	selected, _ := placement.Matches(p, template) // an invalid selector is reported as a blocker
	return selected
}

func alive(template *unstructured.Unstructured) bool {
	return template != nil && template.GetDeletionTimestamp() == nil
}

// setSelected adds a template to the selection. A nil template removes it.
func (b *placementState) setSelected(id delta.ID, template *unstructured.Unstructured) {
	if alreadySeen(b.selected[id], template) {
		return
	}
	var content uint64
	if b.selected[id] = template; template != nil {
		content = render.Content(template)
	}
	if content == b.contents[id] { // only its status has changed
		return
	}
	b.touch(id)
	b.versions ^= render.Versions(b.contents[id] ^ content)
	if delete(b.requirements, id); template == nil {
		delete(b.selected, id)
		delete(b.contents, id)
		return
	}
	b.contents[id] = content
	if d, asks := requirementOf(template); asks {
		b.requirements[id] = d
	}
}

// alreadySeen is true unless template is newer than had. After a status write, the state is briefly ahead of the catalog.
func alreadySeen(had, template *unstructured.Unstructured) bool {
	return had == template || had != nil && template != nil && had.GetAPIVersion() == template.GetAPIVersion() &&
		catalog.Revision(template) <= catalog.Revision(had)
}

// touch makes the next decision look at a template.
func (b *placementState) touch(id delta.ID) {
	b.changed.Insert(id)
	b.undecided = true
}

// unselected returns the templates that are placed but no longer selected.
func (b *placementState) unselected() (refs []v1alpha1.TemplateReference) {
	for id := range b.changed {
		if entry, placed := b.placed.get(id); placed && b.selected[id] == nil {
			refs = append(refs, entry.TemplateReference)
		}
	}
	return refs
}
