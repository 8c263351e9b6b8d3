package mariadb

import (
	"context"
	"os"
	"path/filepath"

	"tripod.dev/tripod/failover/driver/mariadb/server"
)

// acknowledgeReceived ends the wait of commits that the awaited standby has on its disk and will
// never acknowledge. A standby acknowledges only what it is sent, and one that connects by GTID is
// not sent what it already has. A later commit would cover the earlier ones, but once two groups of
// commits wait, MariaDB writes no further one, and all writes would hang for good.
func (p *place) acknowledgeReceived(ctx context.Context, c *server.Client) error {
	waiting, err := c.Row(ctx, "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_master_wait_sessions'")
	if err != nil || waiting.Int("Value") == 0 {
		return err
	}
	files, err := p.series(binaryLogs)
	if err != nil || len(files) == 0 {
		return err
	}
	end, err := os.Stat(files[len(files)-1])
	if err != nil {
		return err
	}
	// The order matters. A transaction enters the history before it is written to the file, so a
	// history that is read after the size has every transaction below that size.
	state, err := c.State(ctx)
	if err != nil {
		return err
	}
	complete, err := c.Row(ctx, `SELECT 1 FROM tripod.standbys JOIN tripod.awaited USING (cluster)
		WHERE received >= ? AND at > UTC_TIMESTAMP(6) - INTERVAL 3 SECOND`, state.History.End().Sequence)
	if err != nil || complete == nil {
		return err
	}
	return server.Acknowledge(ctx, p.local(), filepath.Base(end.Name()), end.Size())
}
