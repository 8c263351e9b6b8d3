package mariadb

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/mysql/gtid"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/retry"
)

// commitProgress tracks the commits of a server. Its queries take no lock that a waiting commit holds.
type commitProgress struct {
	// position is the end of the last commit, without a GTID.
	position binlogPosition
	// waiting is true if a commit waits for the standby, and since is when a poll first found that at this position.
	waiting bool
	since   time.Time
}

func (c *commitProgress) poll(ctx context.Context, db *server.Client) error {
	rows, positionErr := db.Rows(ctx, "SHOW STATUS LIKE 'Binlog_snapshot_%'")
	sessions, err := db.Status(ctx, "Rpl_semi_sync_master_wait_sessions")
	if err := errors.Join(positionErr, err); err != nil {
		return err
	}
	var position binlogPosition
	for _, row := range rows {
		position.setStatus(row["Variable_name"], row["Value"])
	}
	if !c.waiting || position != c.position {
		c.since = time.Now()
	}
	c.position, c.waiting = position, sessions.Int("Value") > 0
	return nil
}

// setStatus takes one of the status variables Binlog_snapshot_%.
func (p *binlogPosition) setStatus(name, value string) {
	switch strings.ToLower(name) {
	case "binlog_snapshot_file":
		p.File = value
	case "binlog_snapshot_position":
		p.Offset, _ = strconv.ParseInt(value, 10, 64)
	}
}

func (c *commitProgress) stalledFor() time.Duration {
	if !c.waiting {
		return 0
	}
	return time.Since(c.since)
}

// isExact is false if the position may include a commit that still waits.
func (c *commitProgress) isExact(ctx context.Context, db *server.Client) (bool, error) {
	if !c.waiting {
		return true, nil
	}
	moved, err := c.position.movedByRotation(ctx, db)
	return !moved, err
}

// checkpointEventOverhead is the size of a Binlog_checkpoint event without the file name in it.
const checkpointEventOverhead = 27

// movedByRotation is true if a rotation of the binlog, and not a commit, may have set the position. A rotation
// moves the position past all waiting commits twice: when it begins the new file, and when it later records
// there that the previous file is durable. Both times the position is the end of a Binlog_checkpoint event.
func (p *binlogPosition) movedByRotation(ctx context.Context, db *server.Client) (bool, error) {
	offset := p.Offset - checkpointEventOverhead - int64(len(p.File))
	// BINLOG_GTID_POS returns NULL for an offset at which no event begins.
	row, err := db.Row(ctx, "SELECT BINLOG_GTID_POS(?, 4) AS beginning, BINLOG_GTID_POS(?, ?) IS NOT NULL AS checkpoint, @@GLOBAL.server_id AS server",
		p.File, p.File, offset)
	if err != nil {
		return false, err
	}
	beginning, err := gtid.Parse(row["beginning"])
	// Each start has a server ID of its own, and has committed all that the earlier ones had logged.
	rotated := slices.ContainsFunc(beginning, func(id gtid.ID) bool { return int64(id.Server) == row.Int("server") })
	if err != nil || !rotated || row.Int("checkpoint") != 1 {
		return false, err
	}
	// An XA PREPARE can end with an event of the same size. Two waiting groups of commits block this query, so it comes last.
	limited, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	event, err := db.Row(limited, "SHOW BINLOG EVENTS IN ? FROM ? LIMIT 1", p.File, offset)
	return err != nil || event["Event_type"] != "XA_prepare", ctx.Err()
}

// rotatedComment marks the statement with which a clone asks for a restart of its source.
const rotatedComment = "/* the binlog was rotated while a commit waited */"

// awaitExactPosition keeps a clone from skipping a waiting commit. If that commit waits for the very replica that is
// being cloned, only a restart of the primary helps. Its guard restarts it when a statement of the clone has run for blockedFor.
func awaitExactPosition(ctx context.Context, source *server.Client) error {
	var commits commitProgress
	return retry.Poll(ctx, mysqlfamily.PollInterval, func() (bool, error) {
		if err := commits.poll(ctx, source); err != nil {
			return false, err
		}
		exact, err := commits.isExact(ctx, source)
		if err == nil && !exact && commits.stalledFor() >= stallThreshold {
			err = source.Exec(ctx, "DO SLEEP(?) "+rotatedComment, (blockedFor + 5*time.Second).Seconds())
		}
		return exact, err
	})
}
