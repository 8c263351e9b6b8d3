package mysqlfamily

import (
	"context"
	"errors"
	"os"

	"tripod.dev/tripod/failover/guard/internal/staging"
)

// NewStagingArea returns the guard.Stager of both products. installed may be nil.
func (p *Place) NewStagingArea(installed func()) *staging.Area {
	return staging.NewArea(staging.Database{Volume: p.Volume, Secrets: p.Secrets, Owner: p.User, Room: (&Gauge{Place: p}).Room,
		Aside: func(epoch int64) (string, error) { return p.RetiredPath(epoch, true) }, Remove: os.RemoveAll, Installed: installed})
}

// Retire drops the account with which a restore's pod has run the server, and shuts that server down.
func (d *Daemon) Retire(ctx context.Context) error {
	return errors.Join(d.Exec(ctx, "DROP USER "+guardAccount), d.Terminate(ctx))
}
