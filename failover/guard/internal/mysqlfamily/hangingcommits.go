package mysqlfamily

import (
	"context"
	"time"
)

// hangingCommitsInterval is long, because the hub tolerates hanging commits for much longer.
const hangingCommitsInterval = 2 * time.Second

// watchHangingCommits publishes whether a primary has slow commits that wait for no standby. A commit that waits for
// a backup or for FLUSH TABLES WITH READ LOCK shows another state. Neither query takes a lock that a commit needs.
func (in *Instance) watchHangingCommits(ctx context.Context) {
	l := in.lifecycle
	defer l.Checks.slowCommits.Store(false)
	KeepUp(ctx, hangingCommitsInterval, "look for commits that hang", func() error {
		slow, err := in.Row(ctx, "SELECT 1 FROM "+l.flavor.ProcessList+" WHERE state = ? AND time >= ? LIMIT 1",
			l.flavor.CommitState, hangingCommitsInterval.Seconds())
		if err != nil || slow == nil {
			l.Checks.slowCommits.Store(false)
			return err
		}
		waiting, err := in.Status(ctx, l.flavor.SourcePrefix+"wait_sessions")
		l.Checks.slowCommits.Store(err == nil && waiting.Int("Value") == 0)
		return err
	})
}
