package inspection

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/inspection/matrix"
	"tripod.dev/tripod/internal/readiness/inspection/prober"
)

func TestDelaysAreNeverReportedAsClockSkew(t *testing.T) {
	random, start := rand.New(rand.NewPCG(1, 1)), time.Unix(1e9, 0)
	draw := func() time.Duration { return time.Duration(random.Int64N(int64(time.Second))) }
	for range 1000 {
		offset, there, work, back := 8*draw()-4*time.Second, draw(), draw(), draw()
		got := clockSkew(start, prober.Response{ReceivedAt: start.Add(offset + there), SentAt: start.Add(offset + there + work)}, start.Add(there+work+back))
		if got.Abs() > offset.Abs() || (got-offset).Abs() > max(there, back) {
			t.Fatalf("an offset of %v with delays of %v and %v is reported as %v", offset, there, back, got)
		}
	}
}

func TestAFaultyNodeIsFoundAndStaysReported(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 100 {
		pods := make([]corev1.Pod, 1+random.IntN(300))
		for i := range pods {
			pods[i].Spec.NodeName = fmt.Sprint(i)
		}
		nodes, faulty := rotation{round: random.IntN(1000)}, random.IntN(len(pods))
		for round := 1; round < 20; round++ {
			var results []nodeResult
			for _, i := range nodes.next(pods) {
				r := matrix.Result{State: v1alpha1.InspectionPassed}
				if i == faulty {
					r.State = v1alpha1.InspectionFailed
				}
				results = append(results, nodeResult{r, pods[i].Spec.NodeName})
			}
			if found := matrix.Fails(nodes.merge(results)[0]); !found && round*nodesPerRound >= len(pods) || len(results) > nodesPerRound+1 {
				t.Fatalf("round %d probed %d of %d nodes; fault found: %v", round, len(results), len(pods), found)
			}
		}
	}
}
