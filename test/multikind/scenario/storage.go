package scenario

import "context"

// AddStorage gives every center a CSI driver with snapshots and replication, whose classes
// are all named btrfs. The lab keeps it.
func (f *Fleet) AddStorage(ctx context.Context) error {
	f.config.Storage = true
	return f.Repair(ctx)
}
