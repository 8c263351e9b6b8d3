package desired

import (
	"cmp"
	"slices"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/internal/release/staged"
	"tripod.dev/tripod/placement/internal/release/workload"
	"tripod.dev/tripod/placement/podsecurity"
	"tripod.dev/tripod/placement/render"
	"tripod.dev/tripod/proto/agent/delta"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// orders finds what one cluster is told of single objects. One goroutine has it, but for revision.
type orders struct {
	*Renderer
	name        string
	incarnation uint64
	// cluster is nil while the hub has none of that name.
	cluster *placement.Cluster
	// revision is that of the cluster's whole state. It follows from committed state and never
	// falls: what goes leaves the cluster's status.buriedRevision behind.
	revision atomic.Int64
	// graves are the revisions of tombstones whose objects a decision may still name here: the
	// catalog hears of the two kinds apart.
	graves map[delta.ID]int64
	// stamp is the revision that an object carries; false if the object is in doubt. Nil stamps
	// that of the object's own decision, and the template's version.
	stamp func(*v1alpha1.Placement, *unstructured.Unstructured) (int64, bool)
}

func (r *Renderer) ordersOf(cluster string) *orders {
	o := &orders{Renderer: r, name: cluster, incarnation: r.config.Incarnation(), graves: map[delta.ID]int64{}}
	o.look()
	return o
}

// look reads the cluster and the revision.
func (o *orders) look() {
	o.cluster = nil
	if object := o.catalog.Cluster(o.name); object != nil {
		o.cluster = new(placement.ClusterFrom(object))
		o.note(object)
	}
	for _, p := range o.catalog.Placements() {
		o.note(p)
	}
	for _, t := range o.catalog.Tombstones() {
		o.note(t)
	}
}

// note raises the revision to that of an object of the hub, if it concerns the cluster.
func (o *orders) note(object any) {
	var revision int64
	switch x := object.(type) {
	case *v1alpha1.Cluster:
		if x.Name == o.name {
			revision = x.Status.BuriedRevision
		}
	case *v1alpha1.Placement:
		if _, has := v1alpha1.ShareOf(x.Status.Decisions, o.name); has {
			revision = x.Status.Revision
		}
	case *v1alpha1.Tombstone:
		if slices.Contains(x.Spec.Clusters, o.name) {
			revision = x.Spec.Revision
		}
	}
	for had := o.revision.Load(); had < revision && !o.revision.CompareAndSwap(had, revision); {
		had = o.revision.Load()
	}
}

func (o *orders) header() *agentv1.DesiredState {
	return &agentv1.DesiredState{Incarnation: o.incarnation, Fleet: o.catalog.Fleet(), Revision: o.revision.Load(), Complete: o.cluster != nil}
}

// all are the objects of which the cluster may be told.
func (o *orders) all() sets.Set[delta.ID] {
	ids := sets.New[delta.ID]()
	for _, p := range o.catalog.Placements() {
		ids.Insert(o.objectsOf(p)...)
	}
	for _, t := range o.catalog.Tombstones() {
		ids.Insert(catalog.IDOf(t.Spec.Object))
	}
	return ids
}

func (o *orders) objectsOf(p *v1alpha1.Placement) (ids []delta.ID) {
	if _, has := v1alpha1.ShareOf(p.Status.Decisions, o.name); has {
		for _, entry := range o.catalog.Placed(p) {
			ids = append(ids, catalog.IDOf(entry.TemplateReference))
		}
	}
	for _, left := range p.Status.LeftBehind {
		ids = append(ids, catalog.IDOf(left.Object))
	}
	return ids
}

// of is the order for an object, or nil. It is not sure while a decision and its template have not
// both arrived; what the cluster was told then stands.
func (o *orders) of(id delta.ID) (order delta.Order, sure bool) {
	if o.cluster == nil {
		return nil, false
	}
	about := o.catalog.About(id)
	entry, decided := o.newest(about.Entries)
	if entry != nil && entry.StagedVersion != 0 { // a stage's tombstones wait until the stage is committed
		owner := entry.Placement.Namespace + "/" + entry.Placement.Name
		about.Tombstones = slices.DeleteFunc(slices.Clone(about.Tombstones), func(t *v1alpha1.Tombstone) bool { return t.Spec.Placement == owner })
	}
	if burial := o.burial(about.Tombstones); burial != nil && burial.Revision >= decided {
		o.graves[id] = burial.Revision
		return burial, true
	}
	if grave, buried := o.graves[id]; buried && entry != nil && grave >= decided {
		return nil, false
	}
	delete(o.graves, id)
	if entry != nil {
		return o.object(*entry, decided)
	}
	return o.left(id, about.Placements), true
}

// newest is the entry that puts the object into the cluster, and the revision of that decision.
func (o *orders) newest(entries []catalog.Entry) (newest *catalog.Entry, decided int64) {
	for _, e := range entries {
		revision := e.Placement.Status.RevisionOf(e.PlacedTemplate, o.name)
		_, has := v1alpha1.ShareOf(e.Placement.Status.Decisions, o.name)
		has = has && !o.catalog.Omits(e.Placement, e.PlacedTemplate, o.name)
		if has && (newest == nil || cmp.Or(cmp.Compare(e.Since, newest.Since), cmp.Compare(revision, decided)) > 0) {
			newest, decided = &e, revision
		}
	}
	return newest, decided
}

func (o *orders) burial(tombstones []*v1alpha1.Tombstone) (newest *agentv1.Burial) {
	for _, t := range tombstones {
		if slices.Contains(t.Spec.Clusters, o.name) && t.DeletionTimestamp == nil && !placement.Spared(t) && t.Spec.Revision >= newest.GetRevision() {
			newest = &agentv1.Burial{
				Tombstone: t.Namespace + "/" + t.Name, Key: keyOf(t.Spec.Object), Revision: t.Spec.Revision,
				Data: t.Spec.Data == v1alpha1.RetentionDelete, NamespaceUid: t.Spec.NamespaceUID,
			}
		}
	}
	return newest
}

// left asks after an object that was left behind, for the last placement that has left it.
func (o *orders) left(id delta.ID, placements []*v1alpha1.Placement) (last delta.Order) {
	for _, p := range placements {
		for _, left := range p.Status.LeftBehind {
			if left.Cluster == o.name && catalog.IDOf(left.Object) == id && (last == nil || p.Status.Revision > last.GetRevision()) {
				last = &agentv1.DesiredLeft{Key: keyOf(left.Object), Placement: p.Namespace + "/" + p.Name, Revision: p.Status.Revision}
			}
		}
	}
	return last
}

func (o *orders) object(e catalog.Entry, revision int64) (_ delta.Order, sure bool) {
	p := e.Placement
	template, namespace := o.catalog.Template(e.TemplateReference), o.catalog.Namespace(p.Namespace)
	if e.StagedVersion != 0 {
		p, template = o.catalog.Released(p, e.PlacedTemplate, o.name)
	}
	if template == nil || namespace == nil || !covers(e, template) {
		return nil, false
	}
	version := cmp.Or(e.StagedVersion, catalog.Revision(template))
	if o.stamp != nil {
		if revision, sure = o.stamp(e.Placement, template); !sure && e.StagedVersion == 0 {
			return nil, false
		}
		version = 0
	}
	target := render.TargetOf(p, *o.cluster)
	target.Share, _ = v1alpha1.ShareOf(p.Status.Decisions, o.name)
	target.Revision, target.Incarnation, target.Admit = revision, o.incarnation, podsecurity.For(p, namespace)
	target.PinImages = o.catalog.ImageGate(p).Pin
	if version != 0 {
		target.Content = render.Content(template)
	}
	var content *catalog.Content
	if id := catalog.IDOf(e.TemplateReference); e.StagedVersion != 0 {
		if content = o.catalog.AssignedContent(p.Status.Release, o.name, id); content == nil {
			return nil, false
		}
		target.ConfigRevision = content.ConfigRevision(id)
	}
	manifest, err := o.catalog.AdmittedRecord(p).Render(template, &target)
	order := &agentv1.DesiredObject{
		Key: keyOf(placement.ReferenceOf(template)), Placement: target.Placement, Revision: revision, Version: version,
		Content: target.Content, NamespaceUid: string(namespace.UID), Replaces: e.Replaces,
		Judged: p.Judged() || e.Namespace == "" && !p.PlacesLabelledRights(e.GroupVersionKind().GroupKind()),
	}
	if err == nil && content != nil && o.addRelease(order, e.Placement, manifest, content) != nil {
		return nil, false
	}
	if err == nil {
		order.Manifest, err = manifest.MarshalJSON()
	}
	if err != nil { // the leader reports it in the placement's status
		o.config.Log.Debug("could not render an object", "placement", target.Placement, "cluster", o.name, "error", err)
		return nil, true
	}
	if p.Judged() && e.Namespace != "" {
		order.NamespaceLabels, order.NamespaceVersion = render.NamespaceLabels(namespace.Labels), catalog.Revision(namespace)
	}
	return order, true
}

// addRelease adapts the order and the manifest of a staged object to the cluster's release. It fails while a revision is not loaded.
func (o *orders) addRelease(order *agentv1.DesiredObject, p *v1alpha1.Placement, manifest *unstructured.Unstructured, content *catalog.Content) (err error) {
	staged.Adjust(manifest, content, p.Status.Release, o.name)
	order.PrefersUpdate = order.GetReplaces() && workload.Retainable(manifest, v1alpha1.RetainedServing)
	if o.stamp != nil { // An agent that needs whole states cannot update pods.
		return nil
	}
	if order.StagedWorkload, err = staged.Workload(o.catalog, p, *o.cluster, manifest); err == nil {
		order.PodUpdate, err = staged.PodUpdate(o.catalog, p, *o.cluster, manifest)
	}
	return err
}

// covers says whether a committed decision is about the template as it is now. A template that the
// placement does not select is not judged when it is written, so its changes go nowhere.
func covers(e catalog.Entry, template *unstructured.Unstructured) bool {
	p, status := e.Placement, &e.Placement.Status
	if e.StagedVersion != 0 { // the template comes from a revision, and was checked when it was written
		return e.Since <= status.Revision && status.Basis != nil && policyDecided(p)
	}
	if e.Since > status.Revision || e.UID != "" && e.UID != template.GetUID() || template.GetDeletionTimestamp() != nil {
		return false
	}
	selected, _ := placement.Matches(p, template)
	if status.Basis == nil {
		return selected && status.ObservedGeneration == p.Generation && catalog.Revision(template) <= status.Revision
	}
	return selected && e.Replicas == placement.DividedReplicas(p, template) && policyDecided(p)
}

func policyDecided(p *v1alpha1.Placement) bool {
	return p.Status.Basis.Generation == p.Generation || p.Status.Basis.Policy == render.Policy(&p.Spec)
}

func keyOf(ref v1alpha1.TemplateReference) *agentv1.ObjectKey {
	return &agentv1.ObjectKey{ApiVersion: ref.APIVersion, Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name}
}
