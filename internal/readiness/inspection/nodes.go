package inspection

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/workqueue"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/inspection/matrix"
	"tripod.dev/tripod/internal/readiness/inspection/prober"
)

const (
	// linkSources is how many nodes of a round connect to the agents of other clusters.
	linkSources = 2
	// maxPolicyMessageBytes limits all messages in the policy's status, which must fit one object during a large outage too.
	maxPolicyMessageBytes = 256 << 10
)

// anyNetwork applies to the probes on nodes, whose destinations no team can choose.
var anyNetwork = prober.Rules{{Networks: []string{"0.0.0.0/0", "::/0"}}}

func (c *controller) inspectNodes(ctx context.Context, policy v1alpha1.InspectionPolicySpec) []matrix.Result {
	clusters := getAll[v1alpha1.Cluster](c.clusters, "", slices.Sorted(slices.Values(c.clusters.ListKeys())))
	clusters = slices.DeleteFunc(clusters, func(c *v1alpha1.Cluster) bool { return !c.HasJoined() })
	rotations := map[string]*rotation{}
	for _, cluster := range clusters {
		rotations[cluster.Name] = cmp.Or(c.rotations[cluster.Name], &rotation{})
	}
	c.rotations = rotations
	names := slices.Sorted(maps.Keys(rotations))
	results := c.inClusters(ctx, names, func(ctx context.Context, member *cluster) ([]matrix.Result, error) {
		return member.inspectNodes(ctx, policy.Thresholds, rotations[member.name], linkTargets(clusters, slices.Index(names, member.name)))
	})
	size := 0
	for i := range results {
		if size += len(results[i].Message); size > maxPolicyMessageBytes {
			results[i].Message = ""
		}
	}
	return results
}

func (c *cluster) inspectNodes(ctx context.Context, limits v1alpha1.InspectionThresholds, nodes *rotation, links []prober.Target) ([]matrix.Result, error) {
	daemons, service, err := c.ensureNodeProbers(ctx)
	if err != nil {
		return nil, err
	}
	apiServer, err := c.CoreV1().Services(metav1.NamespaceDefault).Get(ctx, "kubernetes", metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("cannot read the API server's Service: %w", err)
	}
	pods, err := c.pods(ctx, daemons)
	if err != nil {
		return nil, err
	}
	selected := nodes.next(pods)
	results := make([][]nodeResult, len(selected))
	// Every selected node gets a result, even if ctx has ended.
	workqueue.ParallelizeUntil(context.WithoutCancel(ctx), len(selected), len(selected), func(i int) {
		pod, targets := &pods[selected[i]], slices.Concat(serviceTargets(service, apiServer), peerTargets(pods, selected[i]))
		if i < linkSources || slices.Contains(nodes.suspects, pod.Spec.NodeName) {
			targets = append(targets, links...)
		}
		results[i] = c.inspectNode(ctx, pod, prober.Request{Allow: anyNetwork, Thresholds: limits, Targets: targets})
	})
	if len(pods) < max(1, int(daemons.Status.DesiredNumberScheduled)) {
		missing := fmt.Errorf("%w on every node. If this persists, check the Events of DaemonSet %s/%s", errPending, daemons.Namespace, daemons.Name)
		results = append(results, []nodeResult{{Result: unavailable(missing)}})
	}
	return nodes.merge(slices.Concat(results...)), nil
}

func (c *cluster) inspectNode(ctx context.Context, pod *corev1.Pod, request prober.Request) (located []nodeResult) {
	results, skew, err := c.probe(ctx, pod, request)
	if err != nil {
		results = []matrix.Result{unavailable(err)}
	} else {
		results = append(results, clockResult(skew, request.Thresholds))
	}
	for _, r := range results {
		path := "node " + cmp.Or(pod.Spec.NodeName, "(not scheduled)")
		if r.Probe == v1alpha1.InspectPod { // All pairs of nodes share one row.
			path, r.Name = path+" to node "+r.Name, ""
		}
		if r.Message != "" {
			r.Message = path + ": " + r.Message
		}
		located = append(located, nodeResult{r, pod.Spec.NodeName})
	}
	return located
}

func clockResult(skew time.Duration, limits v1alpha1.InspectionThresholds) matrix.Result {
	r := matrix.Result{Probe: v1alpha1.InspectClock, State: v1alpha1.InspectionPassed, ClockSkewMillis: new(skew.Milliseconds())}
	if skew.Abs().Milliseconds() > int64(limits.ClockSkewMillis) {
		r.State, r.Reason = v1alpha1.InspectionWarning, reasonClockSkew
		r.Message = fmt.Sprintf("the clock differs from the hub leader's by at least %v. Check NTP on both machines", skew.Abs().Round(time.Millisecond))
	}
	return r
}
