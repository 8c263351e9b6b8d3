package routeagent

import (
	"bytes"
	"context"
	"testing"

	"google.golang.org/grpc"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/proto/agent/delta"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/hubprocess"
)

// StartWithWorkloads is like Start, but the agent also reports every placed object as healthy, and every pod update as complete.
func StartWithWorkloads(t *testing.T, cluster string, members ...*hubprocess.Member) *Agent {
	t.Helper()
	return start(t, &Agent{cluster: cluster, workloads: true}, members)
}

// followObjects returns at once if the session is not open yet.
func (a *Agent) followObjects(ctx context.Context, conn *grpc.ClientConn) {
	stream, err := agentv1.NewSessionsClient(conn).Bulk(ctx)
	if err != nil {
		return
	}
	for _, message := range []*agentv1.AgentMessage{
		{Kind: &agentv1.AgentMessage_Hello{Hello: &agentv1.Hello{Replica: "agent"}}},
		{Kind: &agentv1.AgentMessage_Facts{Facts: &agentv1.ClusterFacts{Agent: &agentv1.AgentFacts{Features: []string{v1alpha1.AgentFeaturePodUpdates}}}}},
		{Kind: &agentv1.AgentMessage_Outcomes{Outcomes: &agentv1.ObjectOutcomes{Begins: true, Whole: true}}},
		{Kind: &agentv1.AgentMessage_Follow{Follow: &agentv1.Follow{Id: 1, Buckets: new(delta.Digest).Sums()}}},
	} {
		_ = stream.Send(message) // Recv reports the errors of Send.
	}
	for message, err := stream.Recv(); err == nil; message, err = stream.Recv() {
		outcomes := &agentv1.ObjectOutcomes{}
		for _, o := range message.GetChanges().GetOrders().GetObjects() {
			outcomes.Outcomes = append(outcomes.Outcomes, &agentv1.ObjectOutcome{Key: o.GetKey(), Object: healthy(o)})
		}
		_ = stream.Send(&agentv1.AgentMessage{Kind: &agentv1.AgentMessage_Outcomes{Outcomes: outcomes}})
	}
}

// healthy reports two pods for a workload, and one for its candidate.
func healthy(o *agentv1.DesiredObject) *agentv1.AppliedObject {
	applied := &agentv1.AppliedObject{
		Key: o.GetKey(), Placement: o.GetPlacement(), Revision: o.GetRevision(), Version: o.GetVersion(), Content: o.GetContent(), Applied: true, Healthy: true,
	}
	if update := o.GetPodUpdate(); update != nil {
		applied.PodUpdate = &agentv1.PodUpdateStatus{Replicas: 2, Base: &agentv1.PodSet{Selector: "version=base", Ready: 2}}
		if bytes.Contains(o.GetManifest(), []byte(v1alpha1.AnnotationRepresentedHosts)) {
			applied.PodUpdate.Hosts = []string{"vm-1.example.test", "vm-2.example.test"}
		}
		if len(update.GetCandidateTemplate()) > 0 {
			applied.PodUpdate.Candidate = &agentv1.PodSet{Selector: "version=candidate", Ready: 1}
		}
	}
	return applied
}
