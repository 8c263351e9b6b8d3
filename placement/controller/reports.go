package controller

import (
	"maps"
	"sync"

	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/proto/agent/delta"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Reports holds the latest outcome of each object in every cluster. Every hub member keeps one, so a new
// leader can write statuses immediately.
type Reports struct {
	mu     sync.Mutex
	latest map[string]outcomes
	// sources holds, by cluster, the agent replica whose changes count.
	sources map[string]*reportSource
	notify  func(cluster string, changed []delta.ID, first bool)
}

type outcomes map[delta.ID]*agentv1.ObjectOutcome

type reportSource struct {
	replica string
	// gathered is nil once the replica has sent all outcomes.
	gathered outcomes
}

// tombstoneID stands for the object of a tombstone, which a whole status does not name.
func tombstoneID(tombstone string) delta.ID { return delta.ID{Name: tombstone} }

// NewReports returns an empty Reports.
func NewReports() *Reports {
	return &Reports{latest: map[string]outcomes{}, sources: map[string]*reportSource{}}
}

// Applied records a cluster's full status.
func (r *Reports) Applied(cluster string, status *agentv1.AppliedStatus) {
	all := outcomes{}
	for _, o := range status.GetLeft() {
		all[delta.IDOf(o.GetKey())] = &agentv1.ObjectOutcome{Left: o}
	}
	for _, o := range status.GetObjects() {
		all[delta.IDOf(o.GetKey())] = &agentv1.ObjectOutcome{Object: o}
	}
	for _, tombstone := range status.GetBuried() {
		all[tombstoneID(tombstone)] = &agentv1.ObjectOutcome{Buried: tombstone}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.sources, cluster)
	r.replaceLocked(cluster, all)
}

// Outcomes records changes. It returns false if another agent replica has sent all outcomes meanwhile, in
// which case this replica must start again.
func (r *Reports) Outcomes(cluster, replica string, update *agentv1.ObjectOutcomes) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if update.GetBegins() {
		r.sources[cluster] = &reportSource{replica, outcomes{}}
	}
	from := r.sources[cluster]
	switch {
	case from == nil || from.replica != replica:
		return false
	case from.gathered == nil:
		r.notifyLocked(cluster, r.latest[cluster].merge(update), false)
	default:
		if from.gathered.merge(update); update.GetWhole() {
			r.replaceLocked(cluster, from.gathered)
			from.gathered = nil
		}
	}
	return true
}

func (all outcomes) merge(update *agentv1.ObjectOutcomes) (changed []delta.ID) {
	for _, o := range update.GetOutcomes() {
		id := delta.IDOf(o.GetKey())
		if all[id], changed = o, append(changed, id); o.GetObject() == nil && o.GetLeft() == nil && o.GetBuried() == "" {
			delete(all, id)
		}
	}
	return changed
}

func (r *Reports) replaceLocked(cluster string, now outcomes) {
	var changed []delta.ID
	before := r.latest[cluster]
	for id := range sets.KeySet(before).Union(sets.KeySet(now)) {
		if !proto.Equal(before[id], now[id]) {
			changed = append(changed, id)
		}
	}
	r.latest[cluster] = now
	r.notifyLocked(cluster, changed, before == nil)
}

func (r *Reports) notifyLocked(cluster string, changed []delta.ID, first bool) {
	if r.notify != nil {
		r.notify(cluster, changed, first)
	}
}

// Latest returns a cluster's full status, or nil. The caller must not modify its parts.
func (r *Reports) Latest(cluster string) *agentv1.AppliedStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.latest[cluster] == nil {
		return nil
	}
	return delta.Status(maps.Values(r.latest[cluster]))
}

// hasReported reports whether a cluster has sent a report.
func (r *Reports) hasReported(cluster string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.latest[cluster] != nil
}

// of returns an object's outcome, or nil.
func (r *Reports) of(cluster string, id delta.ID) *agentv1.ObjectOutcome {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.latest[cluster][id]
}

// deleted reports whether a cluster has executed a tombstone and has not kept the object.
func (r *Reports) deleted(cluster string, id delta.ID, tombstone string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := r.latest[cluster]
	return (all[id].GetBuried() == tombstone || all[tombstoneID(tombstone)] != nil) && all[id].GetLeft().GetTombstone() != tombstone
}

// subscribe calls notify, under the lock, until stop is called.
func (r *Reports) subscribe(notify func(cluster string, changed []delta.ID, first bool)) (stop func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notify = notify
	return func() { r.subscribe(nil) }
}
