package cephhook

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"tripod.dev/tripod/cmd/tripod-agent/internal/rbd"
	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/internal/retry"
)

const (
	pollInterval = 500 * time.Millisecond
	// unmapTimeout exceeds the 30 s after which Ceph forgets a dead client, and is below the hub's timeout for a call.
	unmapTimeout = 45 * time.Second
)

// replica is a volume and its snapshots for the duration of one call.
type replica struct {
	Volume
	snapshots rbd.Snapshots
	blocklist *rbd.Blocklist
	log       *slog.Logger
}

func (h *Hook) load(ctx context.Context, d driver.Dataset) (*replica, error) {
	v, err := h.store.Load(ctx, d)
	if err != nil {
		return nil, err
	}
	return &replica{Volume: v, blocklist: &h.blocklist, log: h.log.With("dataset", d.Key(), "image", v.Image.String())}, nil
}

// refresh reads the snapshots.
func (r *replica) refresh(ctx context.Context) (err error) {
	r.snapshots, err = r.Image.Snapshots(ctx)
	return err
}

func (r *replica) isNewest(id int64) bool { return id != 0 && id == r.snapshots.Newest().ID }
func (r *replica) diverged() bool         { return r.isNewest(r.State.DivergedAt) }
func (r *replica) discarded() bool        { return r.isNewest(r.State.DiscardedAt) }

// complete reports whether a promotion would yield usable data. A new copy needs a second snapshot, because Ceph's
// rollback to the first one would restore the empty image.
func (r *replica) complete() bool {
	point := r.snapshots.RecoveryPoint()
	if point.Received() {
		return r.State.Baseline != 0 && point.ID > r.State.Baseline
	}
	return point.ID != 0 && !r.discarded()
}

// demote waits for the image's clients first. A kubelet unmounts a volume after its pod has ended, and the final
// snapshot must include the writes that the unmount flushes.
func (r *replica) demote(ctx context.Context) error {
	if !r.snapshots.Newest().Primary() {
		return nil
	}
	var clients []string
	deadline := time.Now().Add(unmapTimeout)
	err := retry.Poll(ctx, pollInterval, func() (bool, error) {
		watchers, err := r.Image.Watchers(ctx)
		if err == nil {
			clients = watchers.Clients
		}
		return len(clients) == 0 || time.Now().After(deadline), err
	})
	if len(clients) > 0 {
		return fmt.Errorf("RBD image %s cannot be demoted while it is in use by %s. Unmap the image there", r.Image, strings.Join(clients, ", "))
	}
	if err != nil {
		return err
	}
	r.log.Info("demoting the image", "epoch", r.State.Epoch)
	if err := r.Image.Demote(ctx); err != nil {
		return err
	}
	return r.refresh(ctx)
}
