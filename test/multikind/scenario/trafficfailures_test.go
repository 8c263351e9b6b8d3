package scenario

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/internal/httpload"
)

func TestS105BrokenGatewaysAreReported(t *testing.T) {
	f := fleetWithGateways(t)
	t.Run("frozen pod", f.testFrozenGateway)
	t.Run("second pod", f.testSecondGatewayPod)
	_, standby, _ := f.pair(t)
	for _, c := range []struct{ missing, command, reason, object string }{
		{"Gateway", "delete gateway public", "GatewayMissing", "edge/public"},
		{"client listener", `patch gateway public --type json -p [{"op":"remove","path":"/spec/listeners/0"}]`, "ListenerMissing", "edge/public"},
		{"peer listener", `patch gateway public --type json -p [{"op":"remove","path":"/spec/listeners/1"}]`, "PeerListenerMissing", "edge/public"},
		{"certificate", "delete secret tripod-peer-tls", "CertificateMissing", "edge/tripod-peer-tls"},
	} {
		t.Run("missing "+c.missing, func(t *testing.T) {
			f.kubectlIn(t, standby, "", strings.Fields("-n edge "+c.command)...)
			reported := f.checkGlobalService(ledger.APIService, func(g *v1alpha1.GlobalService) bool { return g.RouteIn(standby).Reason == c.reason })
			failed := errors.Join(f.await(t.Context(), 2*time.Minute, "the route has the reason "+c.reason, reported),
				f.awaitFailed(t, standby, map[string]string{"Routes": c.object}))
			says(t, f.shell(t, 2, "tripodctl preflight "+application+" | grep Failed"), c.object)
			noError(t, f.installGateway(t.Context(), standby))
			noError(t, failed)
			noError(t, f.AwaitRoute(t.Context(), ledger.APIService))
			noError(t, f.awaitFailed(t, standby, nil))
		})
	}
}

func (f gatewayFleet) testFrozenGateway(t *testing.T) {
	onlyRemoteUnproven := f.checkGlobalService(ledger.APIService, func(g *v1alpha1.GlobalService) bool {
		return strings.Join(g.UnprovenClusters(), ",") == remoteCenter && g.RouteIn(remoteCenter).ObservedGeneration == g.Generation
	})
	f.inject(t, fault.Fault{Kind: fault.Stop, Process: "traefik", Center: remoteCenter})
	f.patchSpec(t, "globalservice/"+ledger.APIService, "endpoints/0/weight", "2")
	err := f.await(t.Context(), time.Minute, "the other gateways have proven the route", onlyRemoteUnproven)
	if err == nil {
		err = f.Throughout(t.Context(), 3*time.Second, "the route stays unproven", onlyRemoteUnproven)
	}
	f.inject(t, fault.Fault{Kind: fault.Cont, Process: "traefik", Center: remoteCenter})
	noError(t, err)
	f.shell(t, 0, "tripodctl traffic wait "+apiRoute)
}

func (f gatewayFleet) testSecondGatewayPod(t *testing.T) {
	primary, _, _ := f.pair(t)
	f.awaitWritesIn(t, primary)
	request := f.apiRead(remoteCenter)
	request.Header = map[string][]string{"Connection": {"close"}} // Only new connections can reach the new pod.
	load := httpload.Start(t.Context(), 40, request)
	defer load.Stop()
	f.kubectlIn(t, remoteCenter, "", "-n", "edge", "scale", "deployment/traefik", "--replicas=2")
	noError(t, f.awaitGlobalService(t.Context(), ledger.APIService, "is proven for both pods", hasRemoteReport(v1alpha1.RouteProven, 2, 2)))
	noError(t, f.Throughout(t.Context(), 2*time.Second, "both pods forward", checkAnsweredBy(primary, request)))
	noError(t, load.Stop().Err())
}

func TestS106RoutesSurviveACenterAndTheHub(t *testing.T) {
	f, ctx := fleetWithGateways(t), t.Context()
	f.pair(t)
	b := business(t, f.Fleet)
	loss, err := b.LosePrimary(ctx, true)
	noError(t, err)
	expectAnsweredBy(t, loss.Promoted, f.apiWrite(loss.Promoted), f.apiWrite(remoteCenter))
	run, err := f.recoveryRun(ctx, loss.Run)
	noError(t, err)
	// A run that waits for a gateway gives up after 30 s.
	if waited := run.Status.Timeline.FinishedAt.Sub(run.Status.Timeline.RoutedAt.Time); waited > 15*time.Second {
		t.Errorf("the run ended %s after it had changed the route", waited)
	}
	noError(t, b.Restore(ctx, loss))
	f.awaitWritesIn(t, loss.Promoted)
	audit(t, b)
	t.Run("without the hub", f.testWithoutHub)
}

func (f gatewayFleet) testWithoutHub(t *testing.T) {
	primary := awaitPledges(t, f.Fleet).Status.Primary
	f.awaitHubOutageCondition(t, "PledgersReachable")
	load := httpload.Start(t.Context(), 30, f.throughEveryGateway(f.apiRead)...)
	defer load.Stop()
	f.onAllHubMembers(t, fault.Stop)
	defer func() {
		f.onAllHubMembers(t, fault.Cont)
		noError(t, f.AwaitClusters(context.WithoutCancel(t.Context())))
	}()
	writes := checkAnsweredBy(primary, f.throughEveryGateway(f.apiWrite)...)
	noError(t, f.Throughout(t.Context(), 2*leaseTTL, "the route outlasts the leases", writes))
	f.kubectlIn(t, remoteCenter, "", "-n", "tripod-system", "delete", "pods", "-l", "app.kubernetes.io/name=tripod-agent")
	noError(t, f.Throughout(t.Context(), 2*leaseTTL, "the route outlasts the agent", writes))
	noError(t, load.Stop().Err())

	// Only an agent that has loaded its stored route can re-create the HTTPRoutes for the restarted gateway.
	f.kubectlIn(t, remoteCenter, "", "-n", ledger.Namespace, "delete", "httproutes", "--all", "--wait=false")
	f.inject(t, fault.Fault{Kind: fault.Kill, Process: "traefik", Center: remoteCenter})
	f.awaitWritesIn(t, primary)
}
