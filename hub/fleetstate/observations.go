package fleetstate

import (
	"math"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/trail"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/proto/agent/delta"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// CopyKey names one cluster's copy of a dataset.
type CopyKey struct {
	Dataset types.NamespacedName
	Cluster string
}

// Observation is the newest one of a copy.
type Observation struct {
	*agentv1.DatasetObservation
	// Age is the time since the agent saw it, as far as the leader can tell: the
	// age that the agent gave plus the time since the heartbeat came.
	Age time.Duration
	// Runs is for how long before it came nothing else was heard of the copy than that
	// it runs; 0 if it does not.
	Runs time.Duration
	// Held is the time since the newest instant up to which the copy surely holds
	// everything that was acknowledged, nil if none is known.
	Held *time.Duration
	// SinceReceived is an upper bound of the time since the replica last received new writes, or 0 if it is unknown.
	SinceReceived time.Duration
}

// Observations holds what active replicas report in their heartbeats. It is safe
// for concurrent use; the messages must not be changed.
type Observations struct {
	clock Clock
	// late is how long after a heartbeat one with a lower number still counts
	// as late; after that it comes from a replica that has started anew.
	late time.Duration

	mu       sync.Mutex
	copies   map[CopyKey]noted
	trails   map[types.NamespacedName]*trail.Book
	progress map[types.NamespacedName]*trail.Progress
	agents   replicas
	contacts map[string]contact
	onChange func()
}

// OnChange registers a function that is called when a replica's observation has changed. It must not block or use o.
func (o *Observations) OnChange(notify func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.onChange = notify
}

type noted struct {
	observation *agentv1.DatasetObservation
	came        time.Duration
	seen        time.Duration
	since       time.Duration // came, of the first in a row that say that it runs
	// advanced is when the position last increased, or 0.
	advanced time.Duration
}

func (n noted) runs() bool { return v1alpha1.MemberState(n.observation.GetState()).Runs() }

// NewObservations knows none yet.
func NewObservations(late time.Duration, clock Clock) *Observations {
	return &Observations{clock: clock, late: late, copies: map[CopyKey]noted{}, trails: map[types.NamespacedName]*trail.Book{}, agents: replicas{},
		contacts: map[string]contact{}, progress: map[types.NamespacedName]*trail.Progress{}}
}

// Hear takes the observations of a heartbeat that this member hears itself, and Note
// those of one that another member relays. The same heartbeat comes through several
// members; only the first arrival counts.
func (o *Observations) Hear(cluster string, heartbeat *agentv1.Heartbeat) {
	o.note(cluster, heartbeat, true)
}

// Note is described at Hear.
func (o *Observations) Note(cluster string, heartbeat *agentv1.Heartbeat) {
	o.note(cluster, heartbeat, false)
}

func (o *Observations) note(cluster string, heartbeat *agentv1.Heartbeat, own bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := o.clock()
	o.agents.note(cluster, heartbeat, own, now)
	o.contacts[cluster] = o.contacts[cluster].after(heartbeat, o.late, now)
	if !heartbeat.ManagesDatabases() || len(heartbeat.GetDatasets()) == 0 || !o.agents.news(cluster, heartbeat, o.late, now) {
		return
	}
	for i, d := range heartbeat.GetDatasets() {
		key := CopyKey{types.NamespacedName{Namespace: d.GetDataset().GetNamespace(), Name: d.GetDataset().GetName()}, cluster}
		old, ok := o.copies[key]
		if was := old.observation.GetUid(); was != "" && d.GetUid() != "" && was != d.GetUid() { // the name belongs to a new Dataset
			old, ok = noted{}, false
			delete(o.trails, key.Dataset)
			delete(o.progress, key.Dataset)
		}
		next := noted{d, now, now - delta.Age(heartbeat, i), now, old.advanced}
		if ok && d.GetPositionBytes() > old.observation.GetPositionBytes() && old.observation.GetPositionBytes() > 0 {
			next.advanced = now
		}
		if ok && old.runs() {
			next.since = old.since
		}
		if o.onChange != nil && d != old.observation && !proto.Equal(d, old.observation) {
			o.onChange()
		}
		o.copies[key] = next
		o.follow(key, next)
		o.recordProgressLocked(key, next)
	}
}

// follow notes how far a copy is. A replica that receives nothing may be on a lineage
// of its own, and says nothing.
func (o *Observations) follow(key CopyKey, n noted) {
	d, book := n.observation, o.trails[key.Dataset]
	if book == nil {
		book = trail.NewBook()
		o.trails[key.Dataset] = book
	}
	if d.GetRole() == agentv1.Role_ROLE_PRIMARY && v1alpha1.MemberState(d.GetState()) == v1alpha1.StateRunning {
		for replica, millis := range d.GetBehindMillis() {
			book.Vouched(replica, n.seen-time.Duration(min(max(millis, 0), math.MaxInt32<<10))*time.Millisecond)
		}
	}
	mark := trail.Mark{Epoch: d.GetEpoch(), Timeline: d.GetTimeline(), Position: d.GetPositionBytes()}
	switch state := v1alpha1.MemberState(d.GetState()); {
	case mark.Position <= 0:
	case d.GetRole() == agentv1.Role_ROLE_PRIMARY && state == v1alpha1.StateRunning:
		book.Wrote(mark, n.seen)
	case d.GetRole() == agentv1.Role_ROLE_REPLICA && (state == v1alpha1.StateStreaming || state == v1alpha1.StateCatchingUp):
		book.Reached(key.Cluster, mark)
	}
}

// maxStreamingLagBytes is the lag up to which a standby that reports no lag in seconds counts as current.
const maxStreamingLagBytes = 1 << 20

func (o *Observations) recordProgressLocked(key CopyKey, n noted) {
	d := n.observation
	if o.progress[key.Dataset] == nil {
		o.progress[key.Dataset] = &trail.Progress{}
	}
	lagKnown := d.LagSeconds != nil || d.LagBytes != nil && d.GetLagBytes() <= maxStreamingLagBytes
	streams := d.GetRole() == agentv1.Role_ROLE_REPLICA && v1alpha1.MemberState(d.GetState()) == v1alpha1.StateStreaming
	o.progress[key.Dataset].Receive(key.Cluster, trail.Report{Timeline: d.GetTimeline(), Position: d.GetPositionBytes(), At: n.seen,
		Streaming: streams && lagKnown && d.GetPositionBytes() > 0, Lag: time.Duration(min(max(d.GetLagSeconds(), 0), math.MaxInt32)) * time.Second}, n.came)
}

// observation of a copy at now. The caller holds mu.
func (o *Observations) observationLocked(key CopyKey, n noted, now time.Duration) Observation {
	out := Observation{DatasetObservation: n.observation, Age: now - n.seen}
	if n.runs() {
		out.Runs = n.came - n.since
	}
	if book := o.trails[key.Dataset]; book != nil {
		if at, known := book.Held(key.Cluster); known {
			since := now - at
			out.Held = &since
		}
	}
	if progress := o.progress[key.Dataset]; progress != nil {
		if at, known := progress.ReceivedAfter(key.Cluster); known {
			out.SinceReceived = now - at
		}
	}
	return out
}

// Get returns the newest observation of a copy.
func (o *Observations) Get(key CopyKey) (Observation, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	n, ok := o.copies[key]
	return o.observationLocked(key, n, o.clock()), ok
}

// All returns the newest observation of every copy.
func (o *Observations) All() map[CopyKey]Observation {
	all := map[CopyKey]Observation{}
	o.Each(func(key CopyKey, seen Observation, _ int) { all[key] = seen })
	return all
}

// Each tells of the newest observation of every copy, and how many there are. It must
// not be called back.
func (o *Observations) Each(tell func(key CopyKey, seen Observation, of int)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := o.clock()
	for key, n := range o.copies {
		tell(key, o.observationLocked(key, n, now), len(o.copies))
	}
}
