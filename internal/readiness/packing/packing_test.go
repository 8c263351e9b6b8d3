package packing

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

type size struct{ cpu, memory int64 }

func (s size) list() corev1.ResourceList {
	return corev1.ResourceList{"cpu": *resource.NewQuantity(s.cpu, resource.DecimalSI), "memory": *resource.NewQuantity(s.memory, resource.BinarySI)}
}

func (s size) replicas(count int) Replicas {
	return Replicas{&corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Resources: corev1.ResourceRequirements{Requests: s.list()}}}}}, count}
}

func clusterOf(sizes []size) *Cluster {
	c := &Cluster{}
	for i, s := range sizes {
		allocatable := s.list()
		allocatable["pods"] = resource.MustParse("110")
		c.Nodes = append(c.Nodes, corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint(i)},
			Status: corev1.NodeStatus{Allocatable: allocatable, Conditions: []corev1.NodeCondition{{Type: "Ready", Status: "True"}}}})
	}
	return c
}

func TestVerdicts(t *testing.T) {
	for name, test := range map[string]struct {
		nodes []size
		pods  []Replicas
		want  v1alpha1.CapacityVerdict
	}{
		"ten free cores on ten nodes":    {slices.Repeat([]size{{1, 9}}, 10), []Replicas{size{4, 1}.replicas(1)}, "DoesNotFit"},
		"identical pods fill every node": {slices.Repeat([]size{{4, 9}}, 10), []Replicas{size{2, 1}.replicas(20)}, "Fits"},
		"small pods may come first":      {[]size{{4, 9}, {4, 9}}, []Replicas{size{4, 1}.replicas(1), size{1, 1}.replicas(2)}, "Unproven"},
		"a request overflows int64":      {[]size{{4, 9}}, []Replicas{size{1 << 62, 1}.replicas(1)}, "DoesNotFit"},
	} {
		if got := Check(t.Context(), clusterOf(test.nodes), test.pods)[0]; got.Verdict != test.want {
			t.Errorf("%s: got %+v, want %s", name, got, test.want)
		}
	}
}

// explore tries every order and every node. It marks the pods that can stay pending, and reports whether any attempt places all.
func explore(free, pods []size, remaining []int, pending []bool) (packs bool) {
	packs = slices.Max(remaining) == 0
	for p, pod := range pods {
		stuck := remaining[p] > 0
		for n, node := range free {
			if remaining[p] > 0 && pod.cpu <= node.cpu && pod.memory <= node.memory {
				stuck, free[n] = false, size{node.cpu - pod.cpu, node.memory - pod.memory}
				remaining[p]--
				packs = explore(free, pods, remaining, pending) || packs
				remaining[p]++
				free[n] = node
			}
		}
		pending[p] = pending[p] || stuck
	}
	return packs
}

func TestVerdictsHoldForEveryOrder(t *testing.T) {
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 0))
		var nodes, pods []size
		var counts []int
		var additional []Replicas
		for i := range 3 {
			nodes, pods = append(nodes, size{r.Int64N(12), r.Int64N(12)}), append(pods, size{r.Int64N(5), r.Int64N(5)})
			counts = append(counts, 1+r.IntN(2))
			additional = append(additional, pods[i].replicas(counts[i]))
		}
		pending := make([]bool, len(pods))
		packs := explore(nodes, pods, counts, pending)
		for i, got := range Check(t.Context(), clusterOf(nodes), additional) {
			if got.Verdict == v1alpha1.CapacityFits && pending[i] || got.Verdict == v1alpha1.CapacityDoesNotFit && packs {
				t.Fatalf("seed %d: %+v is wrong for pod %d of %v times %v on %v", seed, got, i, counts, pods, nodes)
			}
		}
	}
}
