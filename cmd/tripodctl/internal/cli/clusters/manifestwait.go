package clusters

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilwait "k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
)

// awaitJoin reports each step of a joining cluster until it is Ready, and repeats a step that takes long.
func awaitJoin(ctx context.Context, api client.Client, name string, limit time.Duration, progress io.Writer) error {
	started := time.Now()
	printed, printedAt := "", started
	err := utilwait.PollUntilContextTimeout(ctx, 500*time.Millisecond, limit, true, func(ctx context.Context) (bool, error) {
		step, ready := joinStep(ctx, api, name)
		if ctx.Err() == nil && (step != printed || time.Since(printedAt) > 15*time.Second) {
			printed, printedAt = step, time.Now()
			fmt.Fprintf(progress, "%4.0fs  %s: %s\n", time.Since(started).Seconds(), name, step)
		}
		return ready, nil
	})
	if err != nil {
		fmt.Fprintf(progress, `%s is not Ready after %s. In that cluster, look at:
  kubectl -n tripod-system get pods,events               # shows admission, scheduling and image pull errors
  kubectl -n tripod-system logs deployment/tripod-agent  # shows connection errors and an expired join token
`, name, time.Since(started).Round(time.Second))
		return exit.ErrNotReady
	}
	reportAgentAddress(ctx, api, name, progress)
	fmt.Fprintf(progress, "next: tripodctl kubeconfig > fleet.kubeconfig && kubectl --kubeconfig fleet.kubeconfig --context %s get nodes\n", name)
	return nil
}

// discoveryTimeout is how long after Ready an agent may take to report its addresses.
const discoveryTimeout = 10 * time.Second

// reportAgentAddress prints where other clusters will reach the agent, or asks for an address.
func reportAgentAddress(ctx context.Context, api client.Client, name string, progress io.Writer) {
	var cluster v1alpha1.Cluster
	_ = utilwait.PollUntilContextTimeout(ctx, 500*time.Millisecond, discoveryTimeout, true, func(ctx context.Context) (bool, error) {
		err := api.Get(ctx, client.ObjectKey{Name: name}, &cluster)
		return err == nil && (cluster.Status.Agent != nil || cluster.Spec.AgentAddress != ""), nil
	})
	if addresses := cluster.AgentAddresses(); len(addresses) > 0 {
		fmt.Fprintf(progress, "make sure that firewalls allow TCP from the other clusters to the agent of %s at %s\n", name, strings.Join(addresses, ", "))
	} else {
		fmt.Fprintln(progress, askForAgentAddress(name))
	}
}

func joinStep(ctx context.Context, api client.Client, name string) (step string, ready bool) {
	var cluster v1alpha1.Cluster
	if err := api.Get(ctx, client.ObjectKey{Name: name}, &cluster); err != nil {
		return "could not read the cluster's status from the hub, retrying: " + err.Error(), false
	}
	switch c := meta.FindStatusCondition(cluster.Status.Conditions, v1alpha1.ConditionReady); {
	case c == nil || !cluster.HasJoined():
		return "waiting for the agent to start and reach the hub", false
	case c.Status != metav1.ConditionTrue:
		return "the cluster has joined, but is not Ready yet: " + c.Message, false
	}
	return "Ready", true
}
