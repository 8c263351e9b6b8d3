package placing

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/freeport"
)

// measureDecisions compares the two algorithms alone, without their commits: placements that divide
// replicas among three of a hundred clusters, and pods over a hundred nodes.
func (b *bench) measureDecisions(ctx context.Context) error {
	row := report.Row{Bench: "placement/decisions", Unit: "decisions/s", Peer: "kube-scheduler v1.36.3", Better: report.Higher}
	if !b.Wants(row.Bench) {
		return nil
	}
	var err error
	if row.Ours, err = decide(10 * b.Unit); err != nil {
		return err
	}
	if row.Theirs, err = b.schedulePods(ctx, 2*b.Unit); err != nil {
		return fmt.Errorf("kube-scheduler: %w", err)
	}
	return row.Print(b.Out)
}

func decide(n int) (perSecond float64, _ error) {
	s := placement.Snapshot{Placement: &v1alpha1.Placement{Spec: v1alpha1.PlacementSpec{
		Replicas: v1alpha1.ReplicaPolicy{Strategy: v1alpha1.StrategyDivide, By: v1alpha1.DivideByFreeCapacity},
		Spread:   []v1alpha1.SpreadConstraint{{Over: v1alpha1.SpreadOverCenter, Min: 2}, {Over: v1alpha1.SpreadOverCluster, Min: 3, Max: 3}},
	}}}
	for i := range manyClusters {
		s.Clusters = append(s.Clusters, placement.Cluster{
			Name: fmt.Sprintf("cluster-%03d", i), Region: fmt.Sprint("region-", i%3/2), Center: fmt.Sprint("center-", i%3),
			Accepted: true, Lease: placement.LeaseHeld, Free: &placement.Amount{MilliCPU: int64(10_000 + i*37%100*1000), Bytes: 1 << 40},
		})
	}
	begun := time.Now()
	for i := range n {
		s.Templates = []placement.Template{{Replicas: new(int32(3 + i%10)), Requests: placement.Amount{MilliCPU: int64(100 + i%400)}}}
		if d := placement.Schedule(s); len(d.Shares) != 3 {
			return 0, fmt.Errorf("not scheduled: %s", d.Message)
		}
	}
	return float64(n) / time.Since(begun).Seconds(), nil
}

// schedulePods goes by the scheduler's own measure of its algorithm.
func (b *bench) schedulePods(ctx context.Context, n int) (perSecond float64, _ error) {
	room := corev1.ResourceList{"cpu": resource.MustParse("64"), "memory": resource.MustParse("1Ti"), "pods": resource.MustParse("1000")}
	ports, err := freeport.Find(1)
	err = cmp.Or(err, b.direct.Create(ctx, &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "default"}}),
		each(manyClusters, 4, func(i int) error {
			return b.direct.Create(ctx, &corev1.Node{ObjectMeta: named("", i), Status: corev1.NodeStatus{Capacity: room}})
		}),
		each(n, 4, func(i int) error {
			return b.direct.Create(ctx, &corev1.Pod{ObjectMeta: named("default", i), Spec: podSpec()})
		}))
	if err != nil {
		return 0, err
	}
	// Its binds are slowed by its own default limit, so that they take little from the algorithm.
	err = b.Cluster.Run(b.Folder, filepath.Join(b.BinDir, "kubernode"), "kube-scheduler", "--kubeconfig", b.Kubeconfig(), "--leader-elect=false",
		"--bind-address", "127.0.0.1", "--secure-port", strconv.Itoa(ports[0]), "--authorization-always-allow-paths", "/metrics")
	if err != nil {
		return 0, err
	}
	scheduler, err := kubernetes.NewForConfig(&rest.Config{Host: "https://" + freeport.Address(ports[0]), TLSClientConfig: rest.TLSClientConfig{Insecure: true}})
	if err != nil {
		return 0, err
	}
	err = b.Cluster.Await(ctx, func(ctx context.Context) error {
		const metric = "scheduler_scheduling_algorithm_duration_seconds"
		var sum, count float64
		text, err := scheduler.RESTClient().Get().AbsPath("/metrics").DoRaw(ctx)
		_, values, _ := strings.Cut(string(text), metric+"_sum")
		if _, unread := fmt.Sscanf(values, "%g\n"+metric+"_count %g", &sum, &count); count < float64(n) {
			return cmp.Or(err, unread, fmt.Errorf("%g of %d pods are decided", count, n))
		}
		perSecond = count / sum
		return nil
	})
	return perSecond, err
}
