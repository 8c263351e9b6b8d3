package cephhook

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tripod.dev/tripod/internal/retry"
)

const (
	// demotionTimeout is how long a promotion waits for the peer's final snapshot. A failover that receives it loses nothing.
	demotionTimeout = 5 * time.Second
	// releaseTimeout is how long rbd-mirror may keep an image open during a forced promotion.
	releaseTimeout = 8 * time.Second
	// blocklistTimeout limits one attempt to blocklist the daemons.
	blocklistTimeout = 30 * time.Second
)

func (r *replica) promote(ctx context.Context) error {
	if r.snapshots.Newest().Primary() {
		return nil
	}
	force, err := r.planPromotion()
	if force {
		deadline := time.Now().Add(demotionTimeout)
		if err := retry.Poll(ctx, pollInterval, func() (bool, error) {
			err := r.refresh(ctx)
			return r.cleanlyDemoted() || time.Now().After(deadline), err
		}); err != nil {
			return err
		}
		force, err = r.planPromotion()
	}
	if force {
		// Ceph chooses the snapshot to roll back to before rbd-mirror has stopped. A transfer that began or ended in between would make that choice wrong.
		r.disconnectMirror(ctx)
		if err = r.refresh(ctx); err == nil {
			force, err = r.planPromotion()
		}
	}
	if err != nil {
		return err
	}
	r.log.Info("promoting the image", "epoch", r.State.Epoch, "force", force)
	if force {
		err = r.forcePromote(context.WithoutCancel(ctx))
	} else {
		err = r.Image.Promote(ctx, false)
	}
	if err != nil {
		return err
	}
	return r.refresh(ctx)
}

func (r *replica) cleanlyDemoted() bool {
	newest := r.snapshots.Newest()
	return newest.Demotion() && newest.Complete
}

// planPromotion decides whether an image that is not primary may be promoted, and whether that requires force.
func (r *replica) planPromotion() (force bool, _ error) {
	switch s := r.State; {
	case len(r.snapshots) == 0:
		return false, errors.New(r.notMirrored())
	case s.Epoch == 1 && s.HeldEpoch == 0:
		return false, refuse("RBD image %s is not primary in this cluster. List the cluster with the primary image first in the Dataset's spec.members", r.Image)
	case s.Mode == modePrimary, s.HeldEpoch == s.Epoch && r.snapshots.Newest().Received():
		return false, refuse("%s", r.demotedExternally())
	case r.diverged() || !r.complete():
		return false, refuse("RBD image %s cannot be promoted until it has been copied completely from the other cluster", r.Image)
	case r.cleanlyDemoted():
		return false, nil
	case len(s.WaitsFor) > 0:
		return false, fmt.Errorf("RBD image %s has not received the old primary's final snapshot yet", r.Image)
	case r.snapshots.UnsafeToForce():
		return false, fmt.Errorf("RBD image %s contains a partly received snapshot that Ceph would not roll back correctly. "+
			"If the other Ceph cluster is lost, see Troubleshooting in docs/ceph.md", r.Image)
	}
	return true, nil
}

// forcePromote blocklists rbd-mirror again if it has reconnected. Ceph waits without a timeout until the daemon has closed the image,
// and the daemon cannot close it while its requests to an unreachable peer are pending.
func (r *replica) forcePromote(ctx context.Context) error {
	result := make(chan error, 1)
	go func() { result <- r.Image.Promote(ctx, true) }()
	for {
		select {
		case err := <-result:
			return errors.Join(err, r.blocklist.Renew(ctx))
		case <-time.After(releaseTimeout):
			r.disconnectMirror(ctx)
		}
	}
}

// disconnectMirror blocklists the rbd-mirror daemons that have the image open.
func (r *replica) disconnectMirror(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, blocklistTimeout)
	defer cancel()
	watchers, err := r.Image.Watchers(ctx)
	for _, address := range watchers.MirrorDaemons {
		r.log.Warn("blocklisting an rbd-mirror connection for a forced promotion", "address", address)
		err = errors.Join(err, r.blocklist.Add(ctx, address))
	}
	if err != nil {
		r.log.Error("cannot blocklist rbd-mirror; stop the daemon to let the promotion finish", "error", err)
	}
}
