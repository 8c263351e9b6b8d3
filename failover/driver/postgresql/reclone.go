package postgresql

import (
	"context"

	"tripod.dev/tripod/failover/driver"
)

var _ driver.Recloner = (*Driver)(nil)

// Reclone replaces the copy with copyID by a base backup of the primary, and keeps the old data
// directory on the volume.
func (d *Driver) Reclone(ctx context.Context, c driver.Call, copyID string) (_ driver.Resynced, err error) {
	defer func() { d.noteOutcome(ctx, c.Dataset, err) }()
	g, err := d.beginIdle(ctx, c)
	if err != nil {
		return driver.Resynced{}, err
	}
	if needed, err := g.NeedsReclone(copyID); err != nil || !needed {
		return driver.Resynced{Method: driver.MethodNone, Observation: d.Observe(ctx, c.Dataset)}, err
	}
	src, err := d.haltBeside(ctx, &g)
	if err != nil {
		return driver.Resynced{}, err
	}
	if err := g.Replace(ctx, src.facts, true); err != nil {
		return driver.Resynced{}, err
	}
	o, err := d.attach(ctx, &g, src.facts.GetOrigins())
	return driver.Resynced{Method: driver.MethodCopy, Observation: o}, err
}
