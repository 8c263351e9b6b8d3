package controller

import (
	"maps"
	"sync"

	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/proto/agent/delta"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Reports holds what every cluster has last said of each of its orders. Every hub member
// keeps one, so that a new leader can write what it has heard at once.
type Reports struct {
	mu     sync.Mutex
	latest map[string]outcomes
	// tellers are the replicas whose changes count, by cluster.
	tellers map[string]*teller
	notify  func(cluster string, changed []delta.ID, first bool)
}

type outcomes map[delta.ID]*agentv1.ObjectOutcome

type teller struct {
	replica string
	// gathered is nil once the replica has told all outcomes.
	gathered outcomes
}

// burialID stands for the object of a tombstone, which a whole status does not name.
func burialID(tombstone string) delta.ID { return delta.ID{Name: tombstone} }

// NewReports returns an empty Reports.
func NewReports() *Reports {
	return &Reports{latest: map[string]outcomes{}, tellers: map[string]*teller{}}
}

// Applied takes a cluster's whole status in.
func (r *Reports) Applied(cluster string, status *agentv1.AppliedStatus) {
	all := outcomes{}
	for _, o := range status.GetLeft() {
		all[delta.IDOf(o.GetKey())] = &agentv1.ObjectOutcome{Left: o}
	}
	for _, o := range status.GetObjects() {
		all[delta.IDOf(o.GetKey())] = &agentv1.ObjectOutcome{Object: o}
	}
	for _, tombstone := range status.GetBuried() {
		all[burialID(tombstone)] = &agentv1.ObjectOutcome{Buried: tombstone}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.tellers, cluster)
	r.replaceLocked(cluster, all)
}

// Outcomes takes changes in. It is false if another replica has told all outcomes meanwhile: this
// replica must then begin anew.
func (r *Reports) Outcomes(cluster, replica string, told *agentv1.ObjectOutcomes) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if told.GetBegins() {
		r.tellers[cluster] = &teller{replica, outcomes{}}
	}
	from := r.tellers[cluster]
	switch {
	case from == nil || from.replica != replica:
		return false
	case from.gathered == nil:
		r.notifyLocked(cluster, r.latest[cluster].take(told), false)
	default:
		if from.gathered.take(told); told.GetWhole() {
			r.replaceLocked(cluster, from.gathered)
			from.gathered = nil
		}
	}
	return true
}

func (all outcomes) take(told *agentv1.ObjectOutcomes) (changed []delta.ID) {
	for _, o := range told.GetOutcomes() {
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

// Latest is the whole status of a cluster, or nil. Its parts must not be changed.
func (r *Reports) Latest(cluster string) *agentv1.AppliedStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.latest[cluster] == nil {
		return nil
	}
	return delta.Status(maps.Values(r.latest[cluster]))
}

// heard is true once a cluster has reported.
func (r *Reports) heard(cluster string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.latest[cluster] != nil
}

// of is an object's outcome, or nil.
func (r *Reports) of(cluster string, id delta.ID) *agentv1.ObjectOutcome {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.latest[cluster][id]
}

// deleted is true when a cluster has carried a tombstone out, and has not kept its object.
func (r *Reports) deleted(cluster string, id delta.ID, tombstone string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := r.latest[cluster]
	return (all[id].GetBuried() == tombstone || all[burialID(tombstone)] != nil) && all[id].GetLeft().GetTombstone() != tombstone
}

// subscribe has notify called, under the lock, until stop is.
func (r *Reports) subscribe(notify func(cluster string, changed []delta.ID, first bool)) (stop func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notify = notify
	return func() { r.subscribe(nil) }
}
