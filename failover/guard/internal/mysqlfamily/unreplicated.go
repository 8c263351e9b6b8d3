package mysqlfamily

import (
	"context"
	"time"
)

// reportGrace is how long a healthy standby may take to report a transaction that it has received.
const reportGrace = 2 * time.Second

// unreplicatedCommits fails the check DataSafety while a commit that skipped its wait may be on the primary alone.
type unreplicatedCommits struct {
	*Instance
	// covered is the number of early acknowledgements that logged accounts for.
	covered int64
	// logged counts the primary's transactions at the time since. It is 0 once a synchronous standby has them all.
	logged int64
	since  time.Time
}

func (u *unreplicatedCommits) run(ctx context.Context) {
	defer u.lifecycle.Checks.setHazard("")
	KeepUp(ctx, PollInterval, "track the commits that skipped their wait for the standby", func() error { return u.step(ctx) })
}

func (u *unreplicatedCommits) step(ctx context.Context) error {
	l := u.lifecycle
	if early := l.Early.total.Load(); u.logged == 0 && early > u.covered {
		logged, err := l.flavor.CountLogged(ctx, u.Client)
		if err != nil {
			return err
		}
		u.covered, u.logged, u.since = early, logged, time.Now()
	}
	if u.logged == 0 {
		return nil
	}
	// A primary that waits for nobody promises nothing.
	row, err := u.Row(ctx, "SELECT count(*) = 0 OR max(received) >= ? AS repaired FROM tripod.awaited LEFT JOIN tripod.standbys USING (cluster)", u.logged)
	switch {
	case err != nil:
	case row.Int("repaired") == 1:
		u.logged = 0
		l.Checks.setHazard("")
	case time.Since(u.since) >= reportGrace:
		_, cause := l.Early.Enforced()
		l.Checks.setHazard("a failover now could lose commits that were acknowledged before the synchronous standby received them (" + cause + "). " +
			"Restore the standby's replication; this check passes when the standby has caught up")
	}
	return err
}
