package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/sqlquote"
)

const (
	channelName = "tripod_import"
	forChannel  = " FOR CHANNEL '" + channelName + "'"
	stopApplier = "STOP REPLICA SQL_THREAD" + forChannel
	// firstEvent is the offset of a binlog file's first event.
	firstEvent = 4
)

var errPurged = errors.New("the source has purged binlog files that the Dataset needs, so increase its binlog retention. " + startOver)

// channel is the replication channel on the Dataset's primary. The guard deletes it at every start of the server.
type channel struct{ *operation }

// status is nil if the channel does not exist.
func (c channel) status(ctx context.Context) (row, error) {
	rows, err := c.target.rows(ctx, "SHOW REPLICA STATUS")
	for _, r := range rows {
		if r["Channel_Name"] == channelName {
			return r, nil
		}
	}
	return nil, err
}

// channelProblem is nil if the channel is replicating, or making its first attempt to connect.
func channelProblem(status row) error {
	const resume = "Repeat `tripodctl import start` to resume it"
	switch {
	case status["Last_SQL_Error"] != "":
		return fmt.Errorf("the Dataset cannot apply a transaction (MySQL error %s), which the log of its primary's pod describes. "+
			"Fix the cause and repeat `tripodctl import start`, or abort the import", status["Last_SQL_Errno"])
	case status["Last_IO_Error"] != "" && status["Replica_IO_Running"] != "Yes":
		return fmt.Errorf("replication from the source has failed: %s. %s", status["Last_IO_Error"], resume)
	case status["Replica_SQL_Running"] != "Yes" || status["Replica_IO_Running"] == "No":
		return errors.New("replication is stopped, as after a killed command, or a restart, switchover or failover of the Dataset. " + resume)
	}
	return nil
}

func (c channel) remove(ctx context.Context) error {
	if status, err := c.status(ctx); status == nil {
		return err
	}
	// The applier stops first, because it would wait a minute for the rest of a partly received transaction.
	return c.target.exec(ctx, stopApplier, "STOP REPLICA"+forChannel, "RESET REPLICA ALL"+forChannel)
}

func (c channel) ensureRunning(ctx context.Context) error {
	if status, err := c.status(ctx); err != nil || channelProblem(status) == nil && status["Until_Condition"] == "None" {
		return err
	}
	return c.restart(ctx)
}

// restart creates the channel with the current address and password.
func (c channel) restart(ctx context.Context) error {
	file, offset, err := c.awaitResumePosition(ctx)
	if err != nil {
		return err
	}
	c.printf("Replicating from the source's binlog file %s.", file)
	if err := cmp.Or(c.save(ctx, workflow.Following), c.remove(ctx)); err != nil {
		return err
	}
	// The table pattern % would also match ALTER SCHEMA, so reopening the source would open the target. The pattern _% does not.
	filter := sqlquote.MySQLLiteral(escapeWildcards(c.target.database) + "._%")
	if err := c.target.exec(ctx, fmt.Sprintf(`CHANGE REPLICATION SOURCE TO %s, SOURCE_LOG_FILE = %s, SOURCE_LOG_POS = %d, SOURCE_AUTO_POSITION = 0,
		SOURCE_CONNECT_RETRY = 2, SOURCE_RETRY_COUNT = 1000000000, SOURCE_HEARTBEAT_PERIOD = 1%s`, c.Source.channelOptions(), sqlquote.MySQLLiteral(file), offset, forChannel),
		"CHANGE REPLICATION FILTER REPLICATE_WILD_DO_TABLE = ("+filter+")"+forChannel); err != nil {
		return err
	}
	// MySQL keeps the password of START REPLICA only in memory, so no clone or backup has it.
	return runScript(ctx, c.pod, &scriptLog{}, "with-password",
		c.workerPrelude()+";\nSTART REPLICA USER = "+sqlquote.MySQLLiteral(c.Source.User)+" PASSWORD =", forChannel)
}

// awaitResumePosition lets the applier finish the transactions that the source has purged, but that are still in the relay log.
func (c channel) awaitResumePosition(ctx context.Context) (file string, offset uint64, err error) {
	err = workflow.Poll(ctx, time.Second, "the Dataset has applied its relay log", func() (bool, error) {
		status, statusErr := c.status(ctx)
		drained, err := c.target.isTrue(ctx, "GTID_SUBSET("+sqlquote.MySQLLiteral(status["Retrieved_Gtid_Set"])+", @@GLOBAL.gtid_executed)")
		if err := cmp.Or(statusErr, err); err != nil {
			return false, err
		}
		if file, offset, err = c.resumePosition(ctx); errors.Is(err, errPurged) && !drained && status["Replica_SQL_Running"] == "Yes" {
			return false, nil
		}
		return true, err
	})
	return file, offset, err
}

// resumePosition finds the newest binlog file before which the target lacks nothing. The applier skips the GTIDs that it already has.
func (c channel) resumePosition(ctx context.Context) (file string, offset uint64, err error) {
	files, err := c.source.rows(ctx, "SHOW BINARY LOGS")
	if err != nil {
		return "", 0, err
	}
	for _, f := range slices.Backward(files) {
		if file = f["Log_name"]; file == c.Snapshot.File {
			return file, c.Snapshot.Offset, nil
		}
		event, err := c.source.row(ctx, "SHOW BINLOG EVENTS IN "+sqlquote.MySQLLiteral(file)+" LIMIT 1, 1")
		if err != nil {
			return "", 0, err
		}
		if event["Event_type"] != "Previous_gtids" {
			continue
		}
		if applied, err := c.target.isTrue(ctx, "GTID_SUBSET("+c.sinceSnapshot(event["Info"])+", @@GLOBAL.gtid_executed)"); err != nil || applied {
			return file, firstEvent, err
		}
	}
	return "", 0, errPurged
}

// sinceSnapshot returns an SQL expression. The target never has the GTIDs of the transactions that came with the dump.
func (c channel) sinceSnapshot(gtids string) string {
	return "GTID_SUBTRACT(" + sqlquote.MySQLLiteral(gtids) + ", " + sqlquote.MySQLLiteral(c.Snapshot.GTIDs) + ")"
}

// catchUp returns when the target has applied every transaction that the source had committed before the call.
func (c channel) catchUp(ctx context.Context) error {
	executed, err := c.source.value(ctx, "@@GLOBAL.gtid_executed")
	if err != nil {
		return err
	}
	return c.awaitApplied(ctx, executed)
}

// awaitApplied fails if replication stops before the target has these transactions of the source.
func (c channel) awaitApplied(ctx context.Context, gtids string) error {
	var problem error // It counts only after another wait, because the applier may have stopped at its goal.
	return workflow.Poll(ctx, fastPoll, "the Dataset has caught up with the source", func() (bool, error) {
		done, err := c.target.isTrue(ctx, "WAIT_FOR_EXECUTED_GTID_SET("+c.sinceSnapshot(gtids)+", 1) = 0")
		if done {
			return true, nil
		}
		if err := cmp.Or(err, problem); err != nil {
			return false, err
		}
		status, err := c.status(ctx)
		problem = channelProblem(status)
		return false, err
	})
}
