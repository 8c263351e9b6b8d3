package applier

import (
	"bytes"
	"cmp"
	"maps"
	"strings"

	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/proto/agent/delta"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// identity is what makes two manifests one object: the version of its API
// does not.
type identity struct {
	group, kind, namespace, name string
}

func (i identity) String() string {
	return i.kind + " " + strings.TrimPrefix(i.namespace+"/"+i.name, "/")
}

func identityOf(key *agentv1.ObjectKey) identity {
	id := delta.IDOf(key)
	return identity{id.Group, id.Kind, id.Namespace, id.Name}
}

// told is the identity in the protocol's terms.
func (i identity) told() delta.ID {
	return delta.ID{Group: i.group, Kind: i.kind, Namespace: i.namespace, Name: i.name}
}

// Seen orders what hubs say: the incarnation first, then the revision.
type Seen struct {
	Incarnation uint64
	Revision    int64
}

// Before tells whether s is older than other.
func (s Seen) Before(other Seen) bool {
	if s.Incarnation != other.Incarnation {
		return s.Incarnation < other.Incarnation
	}
	return s.Revision < other.Revision
}

// order is the latest that any hub member said of one object.
type order struct {
	key *agentv1.ObjectKey
	stamp
	// manifest and placement are set for an object, tombstone for a burial, and
	// placement alone for an object that was left behind.
	manifest  []byte
	tombstone string
	// replaces is true when an object of an earlier template of this name is to be deleted first.
	replaces bool
	// prefersUpdate limits replaces to an object that cannot be updated.
	prefersUpdate bool
	// data is true of a burial that deletes data, too.
	data bool
	// namespace is the object's in the hub, without a UID if the hub has named none. judged is
	// true when the order holds only where the cluster has lent that namespace.
	namespace v1alpha1.HubNamespace
	judged    bool
	labels    namespaceLabels
	// podUpdate is set for a workload whose pods the agent updates.
	podUpdate *agentv1.PodUpdate
	// workload is set for a Deployment or StatefulSet of a staged Placement.
	workload *agentv1.StagedWorkload
}

// ledger merges the streams of all hub members. It is pure: it decides what is
// wanted and never acts. Absence never turns into a deletion: an object that a
// complete state no longer names is let go, which means neither repaired nor
// deleted (invariant I3).
type ledger struct {
	seen   Seen
	orders map[identity]order
	// fleet is the hub's id, once any member has told it.
	fleet string
	// copy is that of the member that is followed.
	copy memberCopy
	// complete means that the hub does not place an object that orders lacks.
	complete bool
}

func newLedger(seen Seen) *ledger {
	return &ledger{seen: seen, orders: map[identity]order{}}
}

// merge takes one whole state in. It returns the objects whose order changed and those
// let go, and false if the state is refused as a whole.
//
// Members lag behind each other, so of each object the highest (incarnation,
// revision) stands. A state older than the newest one seen may bring news of
// objects that are known, but none of unknown ones: what is unknown may have
// been buried since.
func (l *ledger) merge(state *agentv1.DesiredState) (changed, released []identity, accepted bool) {
	at := Seen{state.GetIncarnation(), state.GetRevision()}
	if at.Incarnation < l.seen.Incarnation {
		return nil, nil, false
	}
	stale := at.Before(l.seen)
	l.fleet = cmp.Or(state.GetFleet(), l.fleet)
	named := map[identity]bool{}
	l.copy = memberCopy{} // the orders are no longer those of one member
	for _, told := range delta.Orders(state) {
		id := identityOf(told.GetKey())
		named[id] = true
		if _, known := l.orders[id]; (known || !stale) && l.take(orderOf(at.Incarnation, told)) {
			changed = append(changed, id)
		}
	}
	if stale {
		return changed, nil, true
	}
	l.seen, l.complete = at, l.complete || state.GetComplete()
	if state.GetComplete() {
		released = l.releaseBut(func(id identity) bool { return named[id] })
	}
	return changed, released, true
}

// take keeps an order if it is news.
func (l *ledger) take(o order) bool {
	id := identityOf(o.key)
	had, known := l.orders[id]
	if known && (o.before(had.stamp) || had.same(o) || o.seen == had.seen && had.tombstone != "") {
		return false
	}
	l.orders[id] = o
	return true
}

func (l *ledger) releaseBut(named func(identity) bool) (released []identity) {
	for id := range l.orders {
		if !named(id) {
			delete(l.orders, id)
			released = append(released, id)
		}
	}
	return released
}

func orderOf(incarnation uint64, told delta.Order) order {
	o := order{key: told.GetKey(), stamp: stamp{seen: Seen{incarnation, told.GetRevision()}}}
	switch t := told.(type) {
	case *agentv1.DesiredObject:
		o.manifest, o.placement, o.version, o.replaces = t.GetManifest(), t.GetPlacement(), t.GetVersion(), t.GetReplaces()
		o.namespace, o.judged = hubNamespace(o.key, t.GetNamespaceUid()), t.GetJudged()
		o.content, o.labels = t.GetContent(), namespaceLabels{t.GetNamespaceLabels(), Seen{incarnation, t.GetNamespaceVersion()}}
		o.podUpdate, o.workload, o.prefersUpdate = t.GetPodUpdate(), t.GetStagedWorkload(), t.GetPrefersUpdate()
	case *agentv1.Burial:
		o.tombstone, o.data = t.GetTombstone(), t.GetData()
		o.namespace, o.judged = hubNamespace(o.key, t.GetNamespaceUid()), t.GetNamespaceUid() != ""
	case *agentv1.DesiredLeft:
		o.placement = t.GetPlacement()
	}
	return o
}

func (o order) same(other order) bool {
	return o.stamp == other.stamp && o.replaces == other.replaces && o.tombstone == other.tombstone && o.data == other.data &&
		o.namespace == other.namespace && o.judged == other.judged && maps.Equal(o.labels.set, other.labels.set) &&
		bytes.Equal(o.manifest, other.manifest) && proto.Equal(o.podUpdate, other.podUpdate) && proto.Equal(o.workload, other.workload)
}
