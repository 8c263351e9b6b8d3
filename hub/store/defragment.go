package store

import (
	"context"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/backend"

	"tripod.dev/tripod/hub/store/failpoint"
)

// Defragment rewrites the file without its holes. Reads and writes of this
// member's clients wait meanwhile, the rest of the hub does not; Raft on this
// member goes on. The new file is put in place of the old one in one step, so a
// crash leaves one or the other whole, with the same content.
//
// It is refused (ErrBusy) while the file is being copied: it would wait for the
// copy, however slow its reader is, and hold up everything. It takes as much of
// the disk as the file has in use.
func (m *Maintenance) Defragment() error {
	machine := m.store.machine
	if !machine.Copying.TryLock() {
		return ErrBusy
	}
	defer machine.Copying.Unlock()
	before, used := m.Size()
	if err := m.store.space.Check(m.store.space.Reserve + uint64(max(used, 0))); err != nil {
		return fmt.Errorf("cannot defragment %s, of which %d MiB are in use: %w", machine.Path, used>>20, err)
	}
	if err := machine.Fail.At(failpoint.BeforeDefragment); err != nil {
		return fmt.Errorf("cannot defragment %s: %w", machine.Path, err)
	}
	start := time.Now()
	var err error
	machine.Use(func(b backend.Backend) { err = b.Defrag() })
	if err != nil {
		return fmt.Errorf("cannot defragment %s: %w", machine.Path, err)
	}
	took := time.Since(start)
	machine.Metrics.Defragmentations.Observe(took.Seconds())
	after, _ := m.Size()
	m.store.log.Info("defragmented this hub member's database", "before", before, "after", after, "took", took)
	return machine.Fail.At(failpoint.AfterDefragment)
}

// Defragment has a member, this one too, rewrite its file; see
// Maintenance.Defragment.
func (m *Membership) Defragment(ctx context.Context, name string) error {
	if name == m.Self() {
		return m.store.Maintenance().Defragment()
	}
	conn, err := m.store.peers.Ready(ctx, name)
	if err == nil {
		_, err = pb.NewMaintenanceClient(conn).Defragment(ctx, &pb.DefragmentRequest{})
	}
	if err != nil {
		return fmt.Errorf("cannot defragment member %q: %w", name, err)
	}
	return nil
}
