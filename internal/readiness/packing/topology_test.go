package packing

import (
	"fmt"
	"math/rand/v2"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// domainsOfNodes describes four nodes under three topology keys: host, zone, and a rack that spans zones.
var domainsOfNodes = [3][4]int{{0, 1, 2, 3}, {0, 0, 1, 1}, {0, 1, 0, 1}}

// topologyCase is small enough to try every order. The pods of its last workload are already scheduled.
type topologyCase struct {
	cores     [4]int
	workloads [3]struct {
		cores, count, app int
		// Both constraints select the workload's own app, and are indexed by topology key.
		maxSkew [3]int
		repels  [3]bool
	}
	visited map[assignment]bool
	pending [2]bool
	packs   bool
}

// assignment counts pods by workload and node.
type assignment [3][4]int

func (c *topologyCase) accepts(a assignment, w, n int) bool {
	own, used := c.workloads[w], 0
	for other := range a {
		used += a[other][n] * c.workloads[other].cores
	}
	for key, domains := range domainsOfNodes {
		var counts [4]int
		for other, theirs := range c.workloads {
			for node, pods := range a[other] {
				if pods > 0 && theirs.app == own.app {
					if counts[domains[node]] += pods; domains[node] == domains[n] && (own.repels[key] || theirs.repels[key]) {
						return false
					}
				}
			}
		}
		for _, domain := range domains {
			if own.maxSkew[key] > 0 && counts[domains[n]]+1-counts[domain] > own.maxSkew[key] {
				return false
			}
		}
	}
	return used+own.cores <= c.cores[n]
}

func (c *topologyCase) explore(a assignment, remaining [2]int) {
	if c.visited[a] {
		return
	}
	c.visited[a], c.packs = true, c.packs || remaining == [2]int{}
	for w := range remaining {
		stuck := remaining[w] > 0
		for n := range c.cores {
			if remaining[w] > 0 && c.accepts(a, w, n) {
				next, rest := a, remaining
				stuck, next[w][n], rest[w] = false, a[w][n]+1, rest[w]-1
				c.explore(next, rest)
			}
		}
		c.pending[w] = c.pending[w] || stuck
	}
}

func (c *topologyCase) randomWorkload(r *rand.Rand, index int) Replicas {
	w := &c.workloads[index]
	w.cores, w.count, w.app = 1+r.IntN(3), 1+r.IntN(4), r.IntN(2)
	replicas := size{cpu: int64(w.cores)}.replicas(w.count)
	pod, anti := replicas.Pod, &corev1.PodAntiAffinity{}
	pod.Labels, pod.Spec.Affinity = map[string]string{"app": fmt.Sprint(w.app)}, &corev1.Affinity{PodAntiAffinity: anti}
	selector := &metav1.LabelSelector{MatchLabels: pod.Labels}
	for key := range domainsOfNodes {
		if w.repels[key] = r.IntN(12) == 0; w.repels[key] {
			anti.RequiredDuringSchedulingIgnoredDuringExecution = append(anti.RequiredDuringSchedulingIgnoredDuringExecution,
				corev1.PodAffinityTerm{TopologyKey: fmt.Sprint(key), LabelSelector: selector})
		}
		if w.maxSkew[key] = max(0, r.IntN(6)-3); w.maxSkew[key] > 0 {
			pod.Spec.TopologySpreadConstraints = append(pod.Spec.TopologySpreadConstraints, corev1.TopologySpreadConstraint{
				TopologyKey: fmt.Sprint(key), LabelSelector: selector, MaxSkew: int32(w.maxSkew[key]), WhenUnsatisfiable: corev1.DoNotSchedule})
		}
	}
	return replicas
}

func TestTopologyVerdictsHoldForEveryOrder(t *testing.T) {
	verdicts := map[v1alpha1.CapacityVerdict]int{}
	for seed := range uint64(3000) {
		r, c := rand.New(rand.NewPCG(seed, 0)), &topologyCase{visited: map[assignment]bool{}}
		additional, running := []Replicas{c.randomWorkload(r, 0), c.randomWorkload(r, 1)}, c.randomWorkload(r, 2).Pod
		var start assignment
		var sizes []size
		for n := range c.cores {
			c.cores[n] = 1 + r.IntN(14)
			sizes = append(sizes, size{cpu: int64(c.cores[n])})
		}
		cluster := clusterOf(sizes)
		for n := range cluster.Nodes {
			for key, domains := range domainsOfNodes {
				metav1.SetMetaDataLabel(&cluster.Nodes[n].ObjectMeta, fmt.Sprint(key), fmt.Sprint(domains[n]))
			}
			for running.Spec.NodeName = cluster.Nodes[n].Name; r.IntN(4) == 0; start[2][n]++ {
				cluster.Pods = append(cluster.Pods, *running)
			}
		}
		c.explore(start, [2]int{additional[0].Count, additional[1].Count})
		for w, got := range Check(t.Context(), cluster, additional) {
			if verdicts[got.Verdict]++; got.Verdict == v1alpha1.CapacityFits && c.pending[w] || got.Verdict == v1alpha1.CapacityDoesNotFit && c.packs {
				t.Fatalf("seed %d: %+v is wrong for workload %d of %+v on %v", seed, got, w, c.workloads, c.cores)
			}
		}
	}
	if t.Log(verdicts); len(verdicts) != 3 {
		t.Error("not every verdict occurs")
	}
}
