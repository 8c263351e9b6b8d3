// Package routeagent simulates the agent of a cluster with two gateway pods, for tests that have a real hub but no
// clusters. It sends heartbeats and reports on routes and databases over the agents' protocol. It carries no traffic.
package routeagent

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/hub/api/v1alpha1"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/hubprocess"
)

const interval = 50 * time.Millisecond

// Agent has faults that a test may switch at any time.
type Agent struct {
	// StalePod keeps one gateway pod from serving the route, and NoGateway makes the route fail.
	StalePod, NoGateway, BackendDown atomic.Bool
	// Stop disconnects the agent, so that its cluster is lost.
	Stop func()
	Databases

	cluster   string
	workloads bool
}

// Start runs the agent of an accepted cluster until the test ends.
func Start(t *testing.T, cluster string, members ...*hubprocess.Member) *Agent {
	t.Helper()
	return start(t, &Agent{cluster: cluster}, members)
}

func start(t *testing.T, a *Agent, members []*hubprocess.Member) *Agent {
	t.Helper()
	streams := []func(context.Context, *grpc.ClientConn){a.runSession, a.followRoutes}
	if a.workloads {
		streams = append(streams, a.followObjects)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	a.Stop = func() { cancel(); running.Wait() }
	t.Cleanup(a.Stop)
	for _, member := range members {
		var conn *grpc.ClientConn
		hubprocess.Eventually(t, 2*time.Minute, "the hub member is ready", func(ctx context.Context) (err error) {
			if _, err = member.Ready(ctx); err == nil {
				conn, err = connect(member, a.cluster)
			}
			return err
		})
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		for _, stream := range streams {
			running.Go(func() { wait.UntilWithContext(ctx, func(ctx context.Context) { stream(ctx, conn) }, interval) })
		}
	}
	return a
}

// exchange calls send periodically, and received for each message, until the stream ends.
func exchange[Out, In any](stream grpc.BidiStreamingClient[Out, In], every time.Duration, send func(), received func(*In)) {
	var sender sync.WaitGroup
	defer sender.Wait()
	sender.Go(func() { wait.Until(send, every, stream.Context().Done()) })
	for message, err := stream.Recv(); err == nil; message, err = stream.Recv() {
		received(message)
	}
}

func (a *Agent) runSession(ctx context.Context, conn *grpc.ClientConn) {
	stream, err := agentv1.NewSessionsClient(conn).Session(ctx)
	if err != nil {
		return
	}
	var sending sync.Mutex
	send := func(message *agentv1.AgentMessage) {
		sending.Lock()
		defer sending.Unlock()
		_ = stream.Send(message) // Recv reports the errors of Send.
	}
	send(&agentv1.AgentMessage{Kind: &agentv1.AgentMessage_Hello{Hello: &agentv1.Hello{Replica: "agent", Bulk: a.workloads}}})
	exchange(stream, 500*time.Millisecond, func() {
		heartbeat := &agentv1.Heartbeat{Seq: uint64(time.Now().UnixMilli()), Replica: "agent", Active: true, Observable: true, Datasets: a.observations()}
		send(&agentv1.AgentMessage{Kind: &agentv1.AgentMessage_Heartbeat{Heartbeat: heartbeat}})
	}, func(message *agentv1.HubMessage) {
		if grant := message.GetGrant(); grant != nil {
			a.grant.Store(grant)
		}
		if directive := message.GetDirective(); directive != nil {
			send(&agentv1.AgentMessage{Kind: &agentv1.AgentMessage_Result{Result: a.execute(directive)}})
		}
	})
}

func (a *Agent) followRoutes(ctx context.Context, conn *grpc.ClientConn) {
	stream, err := agentv1.NewRoutesClient(conn).FollowRoutes(ctx)
	if err != nil {
		return
	}
	var routes sync.Map
	sent := map[any]string{}
	exchange(stream, interval, func() {
		for uid, value := range routes.Range {
			g := value.(*v1alpha1.GlobalService)
			if status, err := json.Marshal(a.report(g)); err == nil && sent[uid] != string(status) {
				sent[uid] = string(status)
				_ = stream.Send(&agentv1.RouteReport{Service: g.Namespace + "/" + g.Name, Uid: string(g.UID), Status: status})
			}
		}
	}, func(change *agentv1.RouteChange) {
		if g := new(v1alpha1.GlobalService); json.Unmarshal(change.GetRoute().GetService(), g) == nil {
			routes.Store(g.UID, g)
		}
	})
}

// report supports the mode AllHealthy with one endpoint in each cluster.
func (a *Agent) report(g *v1alpha1.GlobalService) v1alpha1.ClusterRoute {
	r := v1alpha1.ClusterRoute{
		Cluster: a.cluster, Epoch: g.Status.Epoch, ObservedGeneration: g.Generation, KeysVersion: g.KeysVersion(), Suspended: g.Status.Suspended,
	}
	if a.NoGateway.Load() {
		r.State, r.Message = v1alpha1.RouteFailed, "Gateway edge/public does not exist"
		return r
	}
	r.State, r.GatewayPods, r.ProvenPods = v1alpha1.RouteProven, 2, 2
	r.Addresses, r.BackendReady = []string{"192.0.2.1:8443"}, !a.BackendDown.Load() // Nothing connects to this address.
	if a.StalePod.Load() {
		r.State, r.ProvenPods, r.Message = v1alpha1.RoutePending, 1, "1 of 2 gateway pods serve the route"
	}
	target := v1alpha1.RouteTarget{Match: "default", Reason: v1alpha1.TargetWeighted}
	for _, e := range g.Spec.Endpoints {
		if e.Weight > 0 && slices.Contains(g.Status.Active, e.Cluster) && g.RouteIn(e.Cluster).BackendReady {
			target.Destinations = append(target.Destinations, v1alpha1.RouteDestination{Cluster: e.Cluster, Weight: e.Weight})
		}
	}
	r.Targets = []v1alpha1.RouteTarget{target}
	return r
}
