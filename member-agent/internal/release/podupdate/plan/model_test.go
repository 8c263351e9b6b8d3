package plan

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"tripod.dev/tripod/member-agent/internal/release/split"
)

// model is a cluster whose controllers, kubelet and gateway act in a random order. The embedded Snapshot is its true state.
type model struct {
	Snapshot
	random *rand.Rand
	// template is the workload's own version.
	template string
	// broken is a version that never becomes ready.
	broken string
	// gateway is the route in effect. The gateway never forgets an endpoint, so only a route change ends a pod's traffic.
	gateway split.Published
	members map[string][]string
	// lastRequest is the last time at which each pod could receive a request.
	lastRequest map[string]time.Time
	created     int
	// bug falsifies the planner's input.
	bug       func(*Snapshot)
	violation string
}

func (m *model) require(holds bool, format string, args ...any) {
	if !holds && m.violation == "" {
		m.violation = fmt.Sprintf(format, args...) + fmt.Sprintf("\n%+v\ncanary: %+v", m.Snapshot, m.Share.Canary)
	}
}

func (m *model) pod(uid string) *Pod {
	return &m.Pods[slices.IndexFunc(m.Pods, func(p Pod) bool { return p.UID == uid })]
}

func (m *model) create(version, set string, ordinal int) {
	m.created++
	m.Pods = append(m.Pods, Pod{UID: fmt.Sprint("pod-", m.created), Version: version, ReplicaSet: set, Ordinal: ordinal})
}

func (m *model) serving() int {
	return count(m.Pods, func(p Pod) bool { return p.Ready && !p.Terminating && p.Serving == Serving })
}

// runAgent makes at most the given number of writes, as an agent does that then crashes.
func (m *model) runAgent(writes int) Plan {
	m.Routes.Proven = m.gateway == m.State.Published()
	m.Routes.Preloaded = m.Routes.Proven
	input := m.Snapshot
	m.bug(&input)
	plan := Next(input)
	m.IdleSince = plan.IdleSince
	write := func(needed bool, do func()) {
		if needed && writes > 0 {
			writes--
			do()
			m.sendRequests()
		}
	}
	write(plan.State != m.State, func() { m.publish(plan.State) })
	m.random.Shuffle(len(plan.Marks), func(i, j int) { plan.Marks[i], plan.Marks[j] = plan.Marks[j], plan.Marks[i] })
	slices.SortStableFunc(plan.Marks, func(a, b PodMarks) int { return trueFirst(a.Serving == Serving, b.Serving == Serving) })
	for _, marks := range plan.Marks {
		p := m.pod(marks.UID)
		write(p.Serving != marks.Serving || p.Draining != marks.Draining || !slices.Equal(p.Pools, marks.Pools), func() { m.mark(p, marks.Marks) })
	}
	write(!m.Blocked && plan.Template != m.template, func() { m.template, m.Template = plan.Template, "" })
	for _, set := range plan.Scale {
		write(true, func() { m.scale(set) })
	}
	for _, r := range plan.Replace {
		write(true, func() { m.replace(m.pod(r.UID), r.Version) })
	}
	return plan
}

func (m *model) publish(next State) {
	s := next.Split
	ready := count(m.Pods, func(p Pod) bool { return p.Ready && p.inPool(s.Canary) })
	m.require(s.Canary == "" || ready > 0 && s.Percent*m.Replicas <= 100*ready, "R7: %+v has only %d ready pods", s, ready)
	for _, pool := range []string{s.Main, s.Canary} {
		m.require(pool == "" || slices.Contains(m.gateway.Pools(), pool), "pool %s was not preloaded", pool)
	}
	for _, p := range m.Pods {
		m.require(p.Terminating || !p.inPool(s.Canary) || p.Version == m.Candidate || p.Version == m.Base, "withdrawn %s keeps its weight", p.UID)
		m.require(p.Terminating || s.Main == m.State.Split.Main || s.Main == "" || p.Serving != Serving || p.inPool(s.Main) || !p.Ready ||
			count(m.Pods, func(p Pod) bool { return p.Ready && p.inPool(s.Main) }) >= m.floor(), "R7: the new main pool lacks %s", p.UID)
	}
	m.State = next
}

func (m *model) mark(p *Pod, marks Marks) {
	for _, pool := range m.gateway.Pools() {
		m.require(!p.inPool(pool) || marks.inPool(pool), "%s left pool %s, which the gateway uses", p.UID, pool)
	}
	enters := p.Serving != Serving && marks.Serving == Serving
	m.require(!enters || p.Version != m.Candidate || !m.separateCanary() || m.weight() == 100, "canary %s entered the Services", p.UID)
	before := m.serving()
	p.Marks = marks
	m.require(m.serving() >= min(before, m.floor()), "R7: %s left the Services below the floor", p.UID)
}

func (m *model) scale(set ReplicaSet) {
	if i := slices.IndexFunc(m.ReplicaSets, func(s ReplicaSet) bool { return s.Name == set.Name }); i >= 0 {
		m.ReplicaSets[i] = set
	} else {
		set.Name = set.Version
		m.ReplicaSets = append(m.ReplicaSets, set)
	}
	m.runDeployment()
}

func (m *model) requireDrained(p *Pod) {
	m.require(m.Now.Sub(m.lastRequest[p.UID]) >= time.Duration(m.Policy.DrainSeconds)*time.Second, "R8: %s was stopped before it was drained", p.UID)
}

func (m *model) replace(p *Pod, version string) {
	m.requireDrained(p)
	if p.Terminating = m.Method == DeletePods; !p.Terminating {
		m.require(!p.Restarting, "%s was patched twice", p.UID)
		*p = Pod{UID: p.UID, ReplicaSet: p.ReplicaSet, Ordinal: p.Ordinal, Version: version, Restarting: true}
		m.members[p.UID] = nil
	}
}

func (m *model) sendRequests() {
	for _, p := range m.Pods {
		known := m.members[p.UID]
		routed := slices.Contains(known, m.gateway.Main) || m.gateway.Canary != "" && slices.Contains(known, m.gateway.Canary)
		if p.Listed || p.Serving == Serving || m.Routes.Routed && routed {
			m.lastRequest[p.UID] = m.Now
		}
	}
}

// runDeployment follows the function scale of Kubernetes' Deployment controller, for a paused Deployment with Recreate.
func (m *model) runDeployment() {
	active := count(m.ReplicaSets, func(s ReplicaSet) bool { return s.Replicas > 0 })
	current := max(0, slices.IndexFunc(m.ReplicaSets, func(s ReplicaSet) bool { return s.Version == m.template }))
	for i := range m.ReplicaSets {
		set := &m.ReplicaSets[i]
		if (active == 1 && set.Replicas > 0 || active == 0 && i == current) && set.Replicas != m.Replicas {
			shrinks := set.Replicas > m.Replicas
			if set.Replicas, set.Annotated = m.Replicas, true; shrinks {
				m.runReplicaSet(*set, false) // An ordinary scale-down is not drained.
			}
		}
		m.require(active < 2 || !set.Annotated || set.Replicas == 0, "ReplicaSet %s may count as saturated", set.Name)
	}
}

func (m *model) runReplicaSet(set ReplicaSet, mustDrain bool) {
	var pods []*Pod
	for _, i := range m.random.Perm(len(m.Pods)) {
		if p := &m.Pods[i]; p.ReplicaSet == set.Name && !p.Terminating {
			pods = append(pods, p)
		}
	}
	slices.SortStableFunc(pods, func(a, b *Pod) int { return cmp.Or(trueFirst(!a.Ready, !b.Ready), trueFirst(a.Draining, b.Draining)) })
	for _, p := range pods[:max(0, len(pods)-set.Replicas)] {
		if p.Terminating = true; p.Ready && mustDrain {
			m.requireDrained(p)
		}
	}
	if len(pods) < set.Replicas {
		m.create(set.Version, set.Name, 0)
	}
}

func (m *model) runWorkload() {
	m.Template = m.template
	for _, set := range m.ReplicaSets {
		m.runReplicaSet(set, m.Replicas > 0)
	}
	for ordinal := range m.Replicas {
		if m.ReplicaSets == nil && !slices.ContainsFunc(m.Pods, func(p Pod) bool { return p.Ordinal == ordinal }) {
			m.create(m.template, "", ordinal)
		}
		if m.OrderedReady && !slices.ContainsFunc(m.Pods, func(p Pod) bool { return p.Ordinal == ordinal && p.Available && !p.Terminating }) {
			return
		}
	}
}

func (m *model) setReplicas(n int) {
	if m.Replicas == 0 {
		m.runWorkload()
	}
	m.Replicas = n
	m.runDeployment()
	for i := range m.Pods {
		m.Pods[i].Terminating = m.Pods[i].Terminating || m.ReplicaSets == nil && m.Pods[i].Ordinal >= n
	}
}

func (m *model) runKubelet() {
	m.Pods = slices.DeleteFunc(m.Pods, func(p Pod) bool { return p.Terminating && m.random.IntN(2) == 0 })
	for i := range m.Pods {
		if p := &m.Pods[i]; m.random.IntN(2) == 0 {
			p.Available, p.Ready, p.Restarting = p.Ready, p.Ready || !p.Restarting && p.Version != m.broken, false
		}
	}
}

func (m *model) runEndpointSlices() {
	for i := range m.Pods {
		p := &m.Pods[i]
		p.Listed, p.InService, p.ReadyInPools = p.Serving == Serving, p.Serving == Serving && p.Ready, p.Pools
		known := slices.Concat(m.members[p.UID], p.Pools)
		if p.Listed {
			known = append(known, "")
		}
		slices.Sort(known)
		m.members[p.UID] = slices.Compact(known)
	}
}

func (m *model) runCluster() {
	switch m.random.IntN(5) {
	case 0:
		m.runWorkload()
	case 1:
		m.runKubelet()
	case 2:
		m.runEndpointSlices()
	case 3:
		m.gateway = m.State.Published()
	default:
		m.Now = m.Now.Add(time.Second)
	}
	m.sendRequests()
}
