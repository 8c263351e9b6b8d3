// Package restore keeps a hub that was restored from a backup read-only, shows how the clusters
// differ from it, and adopts their newer roles when an operator approves.
package restore

import (
	"context"
	"crypto/ed25519"
	"log/slog"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/fleetstate"
	"tripod.dev/tripod/hub/rpc"
	hubstore "tripod.dev/tripod/hub/store"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// Review implements rpc.Restored.
type Review struct {
	Store        *hubstore.Store
	Client       client.Client
	Fleet        *fleetstate.Committed
	Observations *fleetstate.Observations
	// WaitSynced returns when Desired is complete.
	WaitSynced func(context.Context) error
	Desired    DesiredStates
	// Applied returns the last report of a cluster's agent, or nil.
	Applied func(cluster string) *agentv1.AppliedStatus
	Log     *slog.Logger
}

// DesiredStates renders what a cluster should have, for current agents and for those of earlier releases.
type DesiredStates interface {
	State(cluster string) *agentv1.DesiredState
	WholeState(cluster string) *agentv1.DesiredState
}

// Sealed implements rpc.Restored.
func (r *Review) Sealed() bool { return r.Store.Incarnations().Sealed() }

// Operators implements rpc.Restored.
func (r *Review) Operators() []string { return r.Store.Incarnations().Operators() }

// Register implements rpc.Restored.
func (r *Review) Register(ctx context.Context, operator string, key ed25519.PublicKey) error {
	_, groups, _ := rpc.Caller(ctx) // the call was authenticated
	return r.Store.Incarnations().RegisterWithGroups(ctx, operator, key, groups)
}

// Difference implements rpc.Restored.
func (r *Review) Difference(ctx context.Context) (*hubv1.RestoreDifferenceResponse, error) {
	found, err := r.difference(ctx)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	answer := &hubv1.RestoreDifferenceResponse{
		Sealed: r.Sealed(), Incarnation: r.Store.Incarnation(), Silent: found.silent,
	}
	for _, d := range found.list {
		answer.Differences = append(answer.Differences, &hubv1.Difference{
			Cluster: d.Cluster, Subject: d.Subject, Name: d.Name, Hub: d.Hub, InCluster: d.InCluster, Consequence: d.Consequence, Blocks: d.Blocks,
		})
	}
	for _, s := range r.Store.Incarnations().Begun().GetSignatures() {
		answer.SignedBy = append(answer.SignedBy, s.GetOperator())
	}
	return answer, nil
}

// Approve implements rpc.Restored. The roles that the clusters have gone on to
// are taken over while the hub is still sealed.
func (r *Review) Approve(ctx context.Context, incarnation uint64, by string) error {
	found, err := r.difference(ctx)
	if err != nil {
		return err
	}
	if err := r.adopt(ctx, found.adoptions); err != nil {
		return err
	}
	return r.Store.Incarnations().Approve(ctx, incarnation, by)
}
