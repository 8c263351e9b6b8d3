package walarchive

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/postgresql"
	"tripod.dev/tripod/internal/archive"
)

func (d *driver) Recover(ctx context.Context, at guard.Place, report func(archive.Progress), ready func(lastCommit time.Time)) error {
	p, err := readPlan(at.Volume.Path())
	if err != nil || !p.Complete {
		return errors.Join(fmt.Errorf("the volume %s does not hold a completely downloaded restore", at.Volume.Path()), err)
	}
	return postgresql.ServeRestored(ctx, at, postgresql.Recovery{
		Timeline: p.Lineage.current().Number, Stop: p.Stop, Options: p.Options,
		Replaying: func(file string) {
			var number, directory, index uint64
			if _, err := fmt.Sscanf(file, "%8X%8X%8X", &number, &directory, &index); err == nil {
				position := wal.LSN(directory)*directorySize + wal.LSN(index)*p.Lineage.SegmentSize
				report(archive.Progress{Step: archive.StepReplay, Done: int64(min(max(position, p.Start), p.Stop) - p.Start), Total: int64(p.Stop - p.Start)})
			}
		},
		Ready: func() { ready(p.LastCommit) },
	})
}

func (d *driver) BeginHistory(ctx context.Context, at guard.Place) error {
	return postgresql.BeginHistory(ctx, at)
}
