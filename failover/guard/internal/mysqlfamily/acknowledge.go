package mysqlfamily

import (
	"context"
	"os"
	"path/filepath"

	"tripod.dev/tripod/internal/mysql/server"
)

// AcknowledgeReceived ends the wait of a primary's commits if a synchronous standby has reported the
// whole binlog as on its disk. countLogged is Flavor.CountLogged.
func (p *Place) AcknowledgeReceived(ctx context.Context, c *server.Client, binlog string,
	countLogged func(context.Context, *server.Client) (int64, error)) error {
	files, err := p.Series(binlog)
	if err != nil || len(files) == 0 {
		return err
	}
	end, err := os.Stat(files[len(files)-1])
	if err != nil {
		return err
	}
	// The order matters. A transaction gets its GTID before it is written to the file, so a count
	// that is read after the size includes every transaction below that size.
	logged, err := countLogged(ctx, c)
	if err != nil {
		return err
	}
	complete, err := c.Row(ctx, `SELECT 1 FROM tripod.standbys JOIN tripod.awaited USING (cluster)
		WHERE received >= ? AND at > UTC_TIMESTAMP(6) - INTERVAL 3 SECOND`, logged)
	if err != nil || complete == nil {
		return err
	}
	p.acknowledging.Add(1)
	defer p.acknowledging.Add(1)
	return server.Acknowledge(ctx, p.Local(), filepath.Base(end.Name()), end.Size())
}
