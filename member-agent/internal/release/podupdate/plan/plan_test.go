package plan

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/release/split"
)

var seeds = flag.Uint64("seeds", 100, "number of seeds of the model")

func weighted(percent int32) v1alpha1.CandidateRevision {
	return v1alpha1.CandidateRevision{Canary: &v1alpha1.ReleaseCanary{Pods: 1, TrafficPercent: &percent}}
}

func pick[T any](m *model, options ...T) T { return options[m.random.IntN(len(options))] }

func newModel(seed uint64, method Method, deployment bool) *model {
	m := &model{
		random: rand.New(rand.NewPCG(seed, 0)), template: "v1", members: map[string][]string{}, lastRequest: map[string]time.Time{}, bug: func(*Snapshot) {},
		Snapshot: Snapshot{
			Now: time.Unix(1, 0), Method: method, Replicas: 4, Base: "v1", State: State{ID: "u", Origin: "v1"}, Routes: split.Status{Routed: true},
			Policy: v1alpha1.PodUpdatePolicy{MaxSurgePercent: 25, DrainSeconds: 2},
		},
	}
	if deployment {
		m.ReplicaSets = []ReplicaSet{{Name: "v1", Version: "v1", Replicas: 4, Annotated: true}}
	}
	m.settle()
	return m
}

// settle runs without faults until the desired state is reached, or the floor forbids it.
func (m *model) settle() (plan Plan) {
	m.Blocked, m.broken = false, ""
	for range 3000 {
		if plan = m.runAgent(math.MaxInt); plan.Stuck != "" {
			return plan
		}
		if plan.Waiting == "" && (plan.Done || m.Candidate != "") {
			for _, version := range []string{"v1", "v2", "v3"} {
				got := count(m.Pods, func(p Pod) bool { return !p.Terminating && p.Version == version })
				m.require(got == m.desiredPods()[version], "%d pods run %s", got, version)
			}
			m.require(!plan.Done || m.serving() == m.Replicas && m.gateway.Split == split.Split{}, "R9: the routes or Services are not restored")
			return plan
		}
		m.runCluster()
	}
	m.require(false, "no progress: %+v", plan)
	return plan
}

func (m *model) disturb() {
	switch m.random.IntN(8) {
	case 0:
		m.setReplicas(m.random.IntN(8))
	case 1:
		m.IdleSince = nil // The agent restarts.
	case 2:
		if len(m.Pods) > 0 {
			p := m.pod(pick(m, m.Pods...).UID)
			p.Ready, p.Available, p.Terminating = false, false, pick(m, p.Terminating, true)
		}
	case 3:
		m.broken, m.Blocked = pick(m, "", "v2", "v3"), pick(m, true, false, false)
	default:
		m.Base, m.Candidate = pick(m, m.Base, m.Base, "v1", "v2"), pick(m, m.Candidate, "", "v2", "v3")
		if m.Candidate == m.Base {
			m.Candidate = ""
		}
		m.Share = pick(m, []v1alpha1.CandidateRevision{
			weighted(0), weighted(10), weighted(50), weighted(100), {GroupPercent: 30}, {GroupPercent: 90}, {Canary: &v1alpha1.ReleaseCanary{Pods: 2}},
			{Canary: &v1alpha1.ReleaseCanary{Header: &v1alpha1.CanaryHeader{Name: "x-beta", Value: "true"}}},
		}...)
	}
}

// simulate returns the first violation. Some seeds disturb the update after every write.
func simulate(seed uint64, bug func(*Snapshot)) string {
	method := []Method{ScaleReplicaSets, PatchImages, ScaleReplicaSets, DeletePods, PatchImages}[seed%5]
	m := newModel(seed, method, seed%5 < 3)
	m.OrderedReady = m.ReplicaSets == nil && seed%2 == 0
	m.bug, m.Routes.Routed = bug, pick(m, true, true, false)
	m.Policy.MinAvailablePercent, m.Policy.MaxSurgePercent = pick(m, nil, nil, new(int32(50)), new(int32(0))), pick[int32](m, 1, 50, 100)
	for range 4 {
		interval, writes := pick(m, 1, 5, 30), pick(m, 1, 2, 100)
		for range 100 {
			if m.runAgent(writes); m.random.IntN(interval) == 0 {
				m.disturb()
			}
			m.runCluster()
		}
		m.settle()
	}
	return m.violation
}

func TestUpdatesAreLosslessAndConverge(t *testing.T) {
	for seed := range *seeds {
		if violation := simulate(seed, func(*Snapshot) {}); violation != "" {
			t.Fatalf("seed %d: %s", seed, violation)
		}
	}
}

func TestTheModelFindsPlantedBugs(t *testing.T) {
	for name, bug := range map[string]func(*Snapshot){
		"R7 without a floor":      func(s *Snapshot) { s.Policy.MinAvailablePercent = new(int32(0)) },
		"R8 without a drain time": func(s *Snapshot) { s.Policy.DrainSeconds = 0 },
		"R8 without routes":       func(s *Snapshot) { s.Routes.Routed = false },
		"R9 without a proof":      func(s *Snapshot) { s.Routes.Proven = s.Routes.Proven || s.State.Split == split.Split{} },
	} {
		for seed := uint64(0); !strings.HasPrefix(simulate(seed, bug), name[:2]); seed++ {
			if seed == 200 {
				t.Fatalf("the model found no violation of %s", name)
			}
		}
	}
}

func TestStagesGiveTheCandidateItsShare(t *testing.T) {
	for _, test := range []struct {
		method Method
		share  v1alpha1.CandidateRevision
		want   string
	}{
		{ScaleReplicaSets, weighted(30), "map[v1 serving:4 v2:2] 30%"},
		{ScaleReplicaSets, weighted(100), "map[v1:4 v2 serving:4] 100%"},
		{ScaleReplicaSets, v1alpha1.CandidateRevision{Canary: &v1alpha1.ReleaseCanary{Pods: 1}}, "map[v1 serving:4 v2 serving:1] 0%"},
		{ScaleReplicaSets, v1alpha1.CandidateRevision{GroupPercent: 60}, "map[v1 serving:1 v2 serving:3] 0%"},
		{DeletePods, weighted(10), "map[v1 serving:3 v2:1] 10%"},
		{PatchImages, v1alpha1.CandidateRevision{GroupPercent: 50}, "map[v1 serving:2 v2 serving:2] 0%"},
	} {
		m, pods := newModel(1, test.method, test.method != DeletePods), map[string]int{}
		m.Candidate, m.Share = "v2", test.share
		m.settle()
		for _, p := range m.Pods {
			if p.Listed {
				pods[p.Version+" serving"]++
			} else if !p.Terminating {
				pods[p.Version]++
			}
		}
		if got := fmt.Sprintf("%v %d%%", pods, m.gateway.Percent); got != test.want || m.violation != "" {
			t.Errorf("got %s, want %s. %s", got, test.want, m.violation)
		}
		m.Candidate, m.Blocked = "", true
		if m.runAgent(1); m.State.Split.Canary != "" {
			t.Errorf("%s: the first write of a rollback did not remove the canary", test.want)
		}
	}
}

func TestAnUpdateStaysWithinTheSurge(t *testing.T) {
	m := newModel(1, ScaleReplicaSets, true)
	m.Base, m.bug = "v2", func(s *Snapshot) {
		m.require(count(s.Pods, func(p Pod) bool { return !p.Terminating }) <= 5, "more than 5 pods run")
	}
	if m.settle(); m.violation != "" {
		t.Error(m.violation)
	}
}

func TestTheOnlyPodOfAStatefulSetKeepsServing(t *testing.T) {
	m := newModel(1, DeletePods, false)
	m.setReplicas(1)
	m.Base = "v2"
	if plan := m.settle(); !strings.Contains(plan.Stuck, "minAvailablePercent") || m.serving() != 1 {
		t.Errorf("got %+v", plan)
	}
}

func (m *model) run(steps int) {
	for range steps {
		m.runAgent(math.MaxInt)
		m.runCluster()
	}
}

func TestOldPodsKeepTheFloorWhileTheNewVersionIsBroken(t *testing.T) {
	outage := func(m *model) {
		for range 200 {
			for i := range m.Pods {
				m.Pods[i].Ready, m.Pods[i].Available = false, false
			}
			m.run(1)
		}
	}
	for name, test := range map[string]struct {
		method Method
		fault  func(*model)
	}{
		"a Deployment's database is down":              {ScaleReplicaSets, outage},
		"a StatefulSet's database is down":             {DeletePods, outage},
		"a database is down during an in-place update": {PatchImages, outage},
		"a pod is evicted":                             {ScaleReplicaSets, func(m *model) { m.Pods[0].Terminating = true }},
		"a failover adds replicas":                     {ScaleReplicaSets, func(m *model) { m.setReplicas(8) }},
		"a failover adds replicas to a blocked update": {ScaleReplicaSets, func(m *model) { m.Blocked = true; m.setReplicas(8) }},
	} {
		m := newModel(1, test.method, test.method != DeletePods)
		m.Base, m.broken = "v2", "v2"
		m.run(200)
		test.fault(m)
		if m.run(300); m.serving() < m.floor() || m.violation != "" {
			t.Errorf("%s: %d pods serve, want %d. %s", name, m.serving(), m.floor(), m.violation)
		}
	}
}

func TestAnApplicationThatIsDownCanBeFixed(t *testing.T) {
	for _, method := range []Method{ScaleReplicaSets, DeletePods, PatchImages} {
		m := newModel(1, method, method != DeletePods)
		m.Base, m.broken, m.Policy.MinAvailablePercent = "v2", "v1", new(int32(100))
		for i := range m.Pods {
			m.Pods[i].Ready, m.Pods[i].Available = false, false
		}
		if m.run(1000); m.serving() != m.Replicas {
			t.Errorf("method %d: only %d pods serve", method, m.serving())
		}
	}
}

func TestAPodEntersTheServicesForItsReadinessGates(t *testing.T) {
	plan := Next(Snapshot{Replicas: 1, Base: "v2", Pods: []Pod{{Version: "v2", AwaitsReadinessGates: true}}})
	if plan.Marks[0].Serving != Serving || plan.Waiting == "" {
		t.Errorf("got %+v", plan)
	}
}

func TestAnUnreadyCandidateDoesNotBlockAnOrderedScaleUp(t *testing.T) {
	for seed := range uint64(24) {
		m := newModel(seed, []Method{DeletePods, PatchImages}[seed%2], false)
		m.OrderedReady, m.Candidate, m.broken, m.Share = true, "v2", "v2", pick(m, weighted(10), v1alpha1.CandidateRevision{GroupPercent: 50})
		m.run(200)
		m.setReplicas(pick(m, 5, 8))
		m.run(1000)
		candidates := count(m.Pods, func(p Pod) bool { return p.Version == "v2" })
		if m.serving() != m.Replicas-1 || candidates != 1 || m.violation != "" {
			t.Errorf("seed %d: %d of %d pods serve, and %d run the candidate. %s", seed, m.serving(), m.Replicas, candidates, m.violation)
		}
	}
}
