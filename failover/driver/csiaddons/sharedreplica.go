package csiaddons

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"

	"k8s.io/utils/lru"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/order"
	"tripod.dev/tripod/internal/configmapstate"
)

// sharedState is stored in a ConfigMap in the agent's namespace. Settled means that this cluster has unmounted the volumes.
type sharedState struct {
	memory
	// PeerMark orders FencePeer and UnfencePeer, which do not move this replica into their epoch.
	PeerMark order.Mark `json:"peerMark,omitzero"`
}

// sharedReplica is this cluster's side of one shared dataset, for the duration of one call.
type sharedReplica struct {
	volumes volumes
	handles *lru.Cache
	nodes   *nodeAddressCache
	state   sharedState
	stored  *configmapstate.Record
}

func (d *sharedDriver) load(ctx context.Context, dataset driver.Dataset) (*sharedReplica, error) {
	set, err := d.cluster.Of(dataset)
	if err := cmp.Or(err, checkSharedComplete(dataset.Parameters)); err != nil {
		return nil, fmt.Errorf("dataset %s: %w: %w", dataset.Key(), err, driver.ErrRefused)
	}
	r := &sharedReplica{volumes: volumes{Dataset: dataset, claims: set, cluster: d.cluster}, handles: d.handles, nodes: &d.nodes}
	name := fmt.Sprintf("tripod-volume-%.10x", sha256.Sum256([]byte(dataset.Key())))
	at := configmapstate.Location{Namespace: d.namespace, Name: name, Key: "state", Description: map[string]string{"dataset": dataset.Key()}}
	if r.stored, err = configmapstate.Load(ctx, d.cluster.Core.ConfigMaps(d.namespace), at, &r.state); err != nil {
		return nil, fmt.Errorf("dataset %s: %w", dataset.Key(), err)
	}
	return r, nil
}

// save fails if another agent pod has written the state since it was loaded.
func (r *sharedReplica) save(ctx context.Context, next memory) error {
	r.state.memory = next
	return r.stored.SaveIfChanged(ctx, r.state)
}

// start saves the state last, so that the hub repeats an interrupted call.
func (r *sharedReplica) start(ctx context.Context, c driver.Call) error {
	next, err := r.state.open(c)
	if err == nil {
		err = r.volumes.claims.Unblock(ctx)
	}
	if err == nil {
		err = r.volumes.claims.Start(ctx)
	}
	if err != nil {
		return err
	}
	return r.save(ctx, next)
}

// stop saves the new role first, so that no older call can start the workloads again.
func (r *sharedReplica) stop(ctx context.Context, c driver.Call, transition func(driver.Call) (memory, error)) error {
	next, err := transition(c)
	if err != nil {
		return err
	}
	if next.Mode == modeReplica && (r.state.HeldEpoch == 0 || r.state.Settled) { // No mount can be left from a time as the primary.
		if err := r.volumes.claims.RecordDoubleMount(ctx); err != nil {
			return err
		}
	}
	next.Whole, next.Settled = true, false
	if err := r.save(ctx, next); err != nil {
		return err
	}
	if next.Mode == modeClosed { // a switchover gives the pods their grace period
		if err := r.volumes.claims.Stop(ctx); err != nil {
			return err
		}
	}
	if err := r.volumes.claims.Detach(ctx); err != nil {
		return err
	}
	next.Settled = true
	return r.save(ctx, next)
}
