package scenario

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"
)

// ownFleet boots a lab without the ledger, and removes it when the test ends.
func ownFleet(t *testing.T) *Fleet {
	withoutLedger = nil
	f := fleetWithoutLedger(t)
	t.Cleanup(func() { discardLab(t) })
	return f
}

func (f *Fleet) describeAfterFailure(t *testing.T) {
	t.Cleanup(func() {
		if !t.Failed() {
			return
		}
		for _, command := range []string{"hub get dset,pl,tapp,globalservices -A -o jsonpath={.items[*].status}",
			"direct-north-1 get pods,networkpolicies -A", "direct-north-1 get events -A --field-selector type=Warning",
			"direct-north-2 get pods,networkpolicies -A", "direct-north-2 get events -A --field-selector type=Warning"} {
			t.Log(f.Kubectl(context.WithoutCancel(t.Context()), nil, strings.Fields("--request-timeout 5s --context "+command)...))
		}
	})
}

// enforcePolicies runs a policy controller in the clusters until the test ends, or until stop is called.
func (f *Fleet) enforcePolicies(t *testing.T, clusters ...string) (stop func()) {
	var stops []func(context.Context) error
	stop = sync.OnceFunc(func() {
		for _, stop := range stops {
			noError(t, stop(context.WithoutCancel(t.Context())))
		}
	})
	t.Cleanup(stop)
	for _, cluster := range clusters {
		stop, err := f.Lab.EnforceNetworkPolicies(t.Context(), cluster)
		noError(t, err)
		stops = append(stops, stop)
	}
	return stop
}

// nodeNetworks are the addresses from which the clusters connect. They exclude the host's.
func (f *Fleet) nodeNetworks() (networks []string) {
	for _, c := range f.Lab.Centers() {
		networks = append(networks, c.Address.String()+"/32")
	}
	return networks
}

// assignLoadBalancers gives every LoadBalancer Service the node's address until the test ends, as k3s does. kube-proxy
// then forwards that address, and enforces the source ranges.
func (f *Fleet) assignLoadBalancers(t *testing.T, cluster string) {
	api := f.chartClient(t, cluster)
	repeatUntilEnd(t, time.Second, func(ctx context.Context) {
		var services corev1.ServiceList
		_ = api.List(ctx, &services) // The next round repeats a failed request.
		for _, s := range services.Items {
			if s.Spec.Type == corev1.ServiceTypeLoadBalancer && len(s.Status.LoadBalancer.Ingress) == 0 {
				s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: f.address(cluster)}}
				_ = api.Status().Update(ctx, &s)
			}
		}
	})
}

func repeatUntilEnd(t *testing.T, interval time.Duration, do func(context.Context)) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { wait.UntilWithContext(t.Context(), do, interval) })
}
