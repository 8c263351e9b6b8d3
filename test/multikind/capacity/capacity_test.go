// Package capacity compares the hub's capacity verdicts with kube-scheduler's own code. It starts no process.
package capacity

import (
	"flag"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/packing"
	"tripod.dev/tripod/test/bench/report"
)

var (
	fleets = flag.Int("fleets", 30, "number of random fleets")
	first  = flag.Int("first", 1, "seed of the first fleet")
	rows   = flag.Bool("rows", false, "print the benchmark rows")
)

// orders is the number of times that each fleet is scheduled. Even runs use the scheduler's scores, and odd runs choose among
// the nodes that pass its filters, as other scoring plugins might.
const orders = 6

type tally struct {
	verdicts                                                  map[v1alpha1.CapacityVerdict]int
	falseFits, falseSums, falseShortages, unprovenWithPending int
}

func TestVerdictsAgreeWithKubeScheduler(t *testing.T) {
	total := tally{verdicts: map[v1alpha1.CapacityVerdict]int{}}
	for seed := *first; seed < *first+*fleets; seed++ {
		total.compare(t, seed)
	}
	t.Logf("%+v", total)
	if *fleets >= 30 && (total.verdicts[v1alpha1.CapacityFits] == 0 || total.falseSums == 0) {
		t.Error("the comparison is vacuous: no fleet fits, or the scheduler never contradicts the sum of requests")
	}
	if !*rows {
		return
	}
	for _, row := range []report.Row{
		{Bench: "isolation/capacity/false-fits", Ours: float64(total.falseFits), Peer: "sum of requests", Theirs: float64(total.falseSums),
			Goal: new(0.0), Incomplete: *fleets < 1000},
		{Bench: "isolation/capacity/unproven", Ours: float64(total.verdicts[v1alpha1.CapacityUnproven]),
			Peer: "those in which kube-scheduler left a pod pending", Theirs: float64(total.unprovenWithPending)},
	} {
		row.Unit, row.Better, row.Rounds = "fleets", report.Lower, *fleets
		must(t, row.Print(os.Stdout))
	}
}

func (total *tally) compare(t *testing.T, seed int) {
	f := randomFleet(rand.New(rand.NewPCG(uint64(seed), 0)))
	results := packing.Check(t.Context(), &f.Cluster, f.additional)
	worst := slices.MaxFunc(results, func(a, b packing.Result) int { return a.Verdict.Severity() - b.Verdict.Severity() })
	total.verdicts[worst.Verdict]++
	var falseFit, allScheduled, pendingByDefault bool
	for order, pending := range schedule(t, f) {
		allScheduled = allScheduled || len(pending) == 0
		pendingByDefault = pendingByDefault || len(pending) > 0 && order%2 == 0
		for workload, cause := range pending {
			if results[workload].Verdict == v1alpha1.CapacityFits {
				falseFit = true
				t.Errorf("seed %d, order %d: workload %d is said to fit, but: %v", seed, order, workload, cause)
			}
		}
	}
	if falseFit {
		total.falseFits++
	}
	if allScheduled && worst.Verdict == v1alpha1.CapacityDoesNotFit {
		total.falseShortages++
		t.Errorf("seed %d: every pod was scheduled, although %s", seed, worst.Reason)
	}
	if pendingByDefault && sumsFit(f) {
		total.falseSums++
	}
	if pendingByDefault && worst.Verdict == v1alpha1.CapacityUnproven {
		total.unprovenWithPending++
	}
}

// sumsFit applies the arithmetic of the preflight check Capacity, which compares totals of CPU and memory.
func sumsFit(f *fleet) bool {
	var cpu, memory int64
	add := func(list corev1.ResourceList, times int) {
		cpu, memory = cpu+list.Cpu().MilliValue()*int64(times), memory+list.Memory().Value()*int64(times)
	}
	for _, n := range f.Nodes {
		add(n.Status.Allocatable, 1)
	}
	for _, pod := range f.Pods {
		add(pod.Spec.Containers[0].Resources.Requests, -1)
	}
	for _, r := range f.additional {
		add(r.Pod.Spec.Containers[0].Resources.Requests, -r.Count)
	}
	return cpu >= 0 && memory >= 0
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
