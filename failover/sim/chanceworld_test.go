package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// chance is a store, a fleet and people without any sense.
type chance struct {
	*rand.Rand
	s       failover.Snapshot
	written int64
	renewed map[string][]renewal
	silent  map[string]bool
	named   map[epochOf]map[string]bool
	trouble float64 // of which there is less in some schedules, so that they get further
}

type epochOf struct {
	name  string
	epoch int64
}

// renewal of a lease: what had been written by then, and when it was.
type renewal struct {
	revision int64
	at       time.Duration
}

var fleet = []failover.Cluster{
	{Name: "north-1", Region: "north", Center: "n1"}, {Name: "north-1b", Region: "north", Center: "n1"},
	{Name: "north-2", Region: "north", Center: "n2"}, {Name: "south-1", Region: "south", Center: "s1"},
}

func newChance(seed uint64) *chance {
	c := &chance{Rand: rand.New(rand.NewPCG(seed, 7)), renewed: map[string][]renewal{}, silent: map[string]bool{}, named: map[epochOf]map[string]bool{}}
	c.trouble = one(c, 1, 0.3, 0.1)
	s := &c.s
	s.Config, s.Now, s.Uptime = failover.DefaultConfig(time.Second, 5*time.Second), time.Unix(1_800_000_000, 0), time.Hour
	s.Config.Pledges = c.is(0.5)
	s.Observed, s.Results, s.Kubernetes = map[failover.Copy]failover.Observed{}, map[string]failover.Result{}, map[string]*v1alpha1.KubernetesStatus{}
	s.Fleet.Sightings, s.Fleet.Watching, s.Fleet.Prompt = map[string]failover.Sighting{}, time.Hour, time.Hour
	s.Fence = c.fence
	for i, cl := range fleet {
		if c.is(0.7) {
			cl.AgentAddress = cl.Name + ":1"
		}
		s.Fleet.Clusters = append(s.Fleet.Clusters, cl)
		if i != 1 {
			s.Fleet.Members = append(s.Fleet.Members, failover.HubMember{Name: "hub-" + cl.Center, Center: cl.Center})
		}
		if c.is(0.7) {
			s.Kubernetes[cl.Name] = &v1alpha1.KubernetesStatus{Allocatable: c.room(8), Requested: c.room(6), StorageClasses: []string{"fast"}}
		}
	}
	if c.is(0.5) {
		s.Approvers = &failover.Approvers{People: []string{"ann", "bob", "eve"}[:c.IntN(4)], Groups: []string{"dba"}[:c.IntN(2)]}
	}
	for i := range 2 + c.IntN(3) {
		c.application(fmt.Sprintf("app%d", i))
	}
	for i := range c.IntN(3) {
		c.plan(fmt.Sprintf("plan%d", i))
	}
	c.live()
	return c
}

func (c *chance) is(p float64) bool { return c.Float64() < p }

func (c *chance) ill(p float64) bool { return c.is(p * c.trouble) }

func one[T any](c *chance, of ...T) T { return of[c.IntN(len(of))] }

func (c *chance) cluster() string { return one(c, fleet...).Name }

// made stamps an object as the server does when it is made.
func (c *chance) made(r *v1alpha1.RecoveryRun) *v1alpha1.RecoveryRun {
	r.CreationTimestamp = metav1.NewTime(c.s.Now.Truncate(time.Second))
	c.stamp(r)
	return r
}

func (c *chance) stamp(o metav1.Object) {
	c.written++
	o.SetResourceVersion(fmt.Sprint(c.written))
}

// keep takes an object over, unless the write is lost or somebody else's was first.
func keep[T metav1.Object](c *chance, all []T, o T) {
	for i, old := range all {
		if old.GetName() == o.GetName() && old.GetNamespace() == o.GetNamespace() && old.GetResourceVersion() == o.GetResourceVersion() && !c.ill(0.1) {
			c.stamp(o)
			all[i] = o
		}
	}
}

// fence answers as the book of leases does.
func (c *chance) fence(cluster string, revision int64) (bool, time.Duration) {
	age := c.s.Uptime
	for _, r := range slices.Backward(c.renewed[cluster]) {
		if revision == 0 || r.revision < revision {
			age -= r.at
			break
		}
	}
	return age > 5200*time.Millisecond, age
}

func (c *chance) outcome() failover.Outcome {
	if c.ill(0.3) {
		return one(c, failover.Failed, failover.Refused, failover.Unreachable)
	}
	return failover.Done
}

// command is answered, or not yet.
func (c *chance) command(cmd failover.Command) {
	if _, answered := c.s.Results[cmd.ID]; answered && cmd.Every == 0 || c.ill(0.35) {
		return
	}
	r := failover.Result{Outcome: c.outcome(), Message: "as it likes", Position: "0/3", PositionBytes: max(100, cmd.PositionBytes),
		Timeline: 2, Elapsed: time.Second, At: c.s.Uptime}
	c.s.Results[cmd.ID] = r
	if r.Outcome != failover.Done {
		return
	}
	copied := failover.Copy{Dataset: cmd.Dataset, Cluster: cmd.Cluster}
	o := c.s.Observed[copied]
	switch o.Epoch = cmd.Epoch; cmd.Verb {
	case failover.VerbPromote:
		o.Role, o.State, o.Acknowledges = v1alpha1.RolePrimary, v1alpha1.StateRunning, cmd.SyncSet[1:]
	case failover.VerbSetSyncSet:
		o.Acknowledges = cmd.SyncSet[1:]
	case failover.VerbFollow, failover.VerbDiscard:
		o.Role, o.State = v1alpha1.RoleReplica, v1alpha1.StateStreaming
	case failover.VerbClose:
		o.State = v1alpha1.StateClosed
	case failover.VerbFence:
		o.Role, o.State = v1alpha1.RoleNone, v1alpha1.StateFenced
	}
	c.s.Observed[copied] = o
}

// live lets time pass, and everybody do what they like.
func (c *chance) live() {
	s := &c.s
	passed := one[time.Duration](c, 50, 100, 300, 300, 1000, 2000) * time.Millisecond
	if c.ill(0.01) {
		passed = one(c, time.Minute, 20*time.Minute)
	}
	s.Now, s.Uptime, s.Brief = s.Now.Add(passed), s.Uptime+passed, c.is(0.2)
	for i, cl := range s.Fleet.Clusters {
		if c.is(0.02) && (c.silent[cl.Name] || c.ill(1)) {
			c.silent[cl.Name] = !c.silent[cl.Name]
		}
		if c.is(0.005) {
			s.Fleet.Clusters[i].Hold = one(c, "", "repairs")
		}
		c.sight(cl.Name, passed)
	}
	if c.ill(0.04) { // another leader, perhaps after an outage of the hub
		s.Results, s.Previous = map[string]failover.Result{}, failover.Detection{}
		s.Fleet.Watching, s.Fleet.AfterOutage = 0, c.is(0.3)
	}
	s.Fleet.Watching += passed
	for _, d := range s.Datasets {
		c.observe(d)
	}
	if c.is(0.12) {
		c.order()
	}
	for range c.IntN(3) {
		c.say()
	}
	if c.ill(0.02) && len(s.Runs) > 0 {
		i := c.IntN(len(s.Runs))
		s.Runs = slices.Delete(s.Runs, i, i+1)
	}
	if c.is(0.002) && len(s.Datasets) > 0 {
		i := c.IntN(len(s.Datasets))
		s.Datasets = slices.Delete(s.Datasets, i, i+1)
	}
	if c.is(0.002) && len(s.Datasets) > 0 { // a member leaves
		d := one(c, s.Datasets...).DeepCopy()
		d.Spec.Members = d.Spec.Members[:max(1, len(d.Spec.Members)-1)]
		keep(c, s.Datasets, d)
	}
	if c.is(0.001) && len(s.Applications) > 1 {
		i := c.IntN(len(s.Applications))
		s.Applications = slices.Delete(s.Applications, i, i+1)
	}
}

func (c *chance) sight(name string, passed time.Duration) {
	old := c.s.Fleet.Sightings[name]
	if !c.silent[name] {
		c.renewed[name] = append(c.renewed[name], renewal{c.written + 1, c.s.Uptime})
	}
	next := failover.Sighting{HeardBy: map[string]time.Duration{}}
	next.LeaseOver, next.Silent = c.fence(name, 0)
	for _, m := range c.s.Fleet.Members {
		if next.HeardBy[m.Name] = 0; c.silent[name] {
			next.HeardBy[m.Name] = old.HeardBy[m.Name] + passed
		}
	}
	if !c.silent[name] {
		next.Stable = old.Stable + passed
		if c.ill(0.02) {
			next.Unobservable = "its API server does not answer"
		}
	}
	c.s.Fleet.Sightings[name] = next
}

// observe has the copies of a dataset report, mostly as they should be.
func (c *chance) observe(d *v1alpha1.Dataset) {
	name := types.NamespacedName{Namespace: d.Namespace, Name: d.Name}
	var standbys []string
	for _, m := range d.Spec.Members {
		o := c.s.Observed[failover.Copy{Dataset: name, Cluster: m.Cluster}]
		if c.silent[m.Cluster] {
			o.Age += 300 * time.Millisecond
		} else {
			o = c.observed(o, d, m.Cluster)
		}
		if o.State == v1alpha1.StateStreaming {
			standbys = append(standbys, m.Cluster)
		}
		c.s.Observed[failover.Copy{Dataset: name, Cluster: m.Cluster}] = o
	}
	primary := failover.Copy{Dataset: name, Cluster: d.Status.Primary}
	if o, ok := c.s.Observed[primary]; ok && !c.silent[d.Status.Primary] {
		o.Streaming, o.CaughtUp = standbys, standbys
		c.s.Observed[primary] = o
	}
}

func (c *chance) observed(o failover.Observed, d *v1alpha1.Dataset, cluster string) failover.Observed {
	zero, lag := int64(0), c.Int64N(40)
	o.Age, o.Runs, o.PositionBytes = 0, time.Hour, c.s.Uptime.Milliseconds()
	o.LagBytes, o.LagSeconds, o.Held, o.Copy = &zero, &zero, nil, ""
	if o.Guarded == "" || c.is(0.01) {
		o.Guarded = one(c, v1alpha1.Guarded, v1alpha1.Guarded, v1alpha1.Guarded, v1alpha1.Guarded, v1alpha1.Unguarded)
	}
	if o.Role != v1alpha1.RolePrimary && (o.State == "" || c.is(0.1)) {
		o.Role, o.State, o.Epoch = v1alpha1.RoleReplica, v1alpha1.StateStreaming, d.Status.Epoch
	}
	if o.Role == v1alpha1.RoleReplica && c.ill(0.04) {
		o.State = one(c, v1alpha1.StateDiverged, v1alpha1.StateCopying, v1alpha1.StateStopped, v1alpha1.StateCatchingUp, v1alpha1.StateDetached)
		o.Copy = one(c, "", v1alpha1.CopyPartial, v1alpha1.CopyEmpty)
	}
	if c.ill(0.5) {
		o.LagBytes, o.LagSeconds = &lag, &lag
	}
	if held := time.Duration(lag) * time.Second; c.is(0.5) && cluster != d.Status.Primary {
		o.Held = &held
	}
	return o
}
