package mysql

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/mysql/internal/binlog"
	"tripod.dev/tripod/failover/internal/mysqlserver"
	"tripod.dev/tripod/internal/mysql/gtidset"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/retry"
)

const statePoll = 10 * time.Millisecond

var errApplierStopped = errors.New("the replication SQL thread has stopped")

// replica controls the replication threads of a running server.
type replica struct{ db *server.Client }

// checkedState stops the receiver of a replica with errant transactions, which MySQL itself would
// keep running. The agent then measures the replica, and reports it as Diverged.
func (r replica) checkedState(ctx context.Context, primary *server.Client) (mysqlserver.Replica, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	state, err := mysqlserver.ReadReplica(ctx, r.db)
	if err != nil {
		return state, err
	}
	logged, err := mysqlserver.Logged(ctx, primary)
	if errant := state.Executed.Union(state.Retrieved).Subtract(logged); err == nil && len(errant) > 0 {
		err = errors.Join(fmt.Errorf("the replica has the errant transactions %s", errant), r.stopReceiver(ctx))
	}
	return state, err
}

func (r replica) stopReceiver(ctx context.Context) error {
	return r.db.All(context.WithoutCancel(ctx), "STOP REPLICA IO_THREAD")
}

// interruptConnecting ends the receiver's attempts to reach an unresponsive source, until ctx ends.
// STOP REPLICA sends the same signal, but only every two seconds, and the receiver ignores the first.
func (in *instance) interruptConnecting(ctx context.Context) {
	_ = retry.Poll(ctx, 2*statePoll, func() (bool, error) { // a failure only delays STOP REPLICA
		receiver, err := in.Row(ctx, `SELECT thread_os_id AS id FROM performance_schema.threads
			WHERE name = 'thread/sql/replica_io' AND processlist_state LIKE '%onnecting%'`)
		if receiver != nil {
			err = unix.Tgkill(in.Child.Pid, int(receiver.Int("id")), unix.SIGALRM)
		}
		return false, err
	})
}

// detach ends replication after everything that was received is applied.
func (r replica) detach(ctx context.Context) error {
	if err := r.stopReceiver(ctx); err != nil {
		return err
	}
	state, err := mysqlserver.ReadReplica(ctx, r.db)
	if err != nil {
		return err
	}
	return r.drain(ctx, state.Retrieved)
}

// drainAfterStart applies the relay log of the last run. Every start has a new server ID, so the applier takes that log's
// own rotate events for the source's. Inside a transaction, a parallel applier would wait at such an event forever.
func (r replica) drainAfterStart(ctx context.Context, own contents) error {
	if !own.splitTransaction {
		return r.drain(ctx, own.all)
	}
	const setWorkers = "SET GLOBAL replica_parallel_workers = ?"
	before, err := r.db.Row(ctx, "SELECT @@replica_parallel_workers AS workers")
	if err == nil {
		err = r.db.Exec(ctx, setWorkers, 0)
	}
	if err == nil {
		err = r.drain(ctx, own.all)
	}
	if err != nil {
		return err
	}
	return r.db.Exec(ctx, setWorkers, before.Int("workers"))
}

// drain applies the received transactions, and then deletes the relay log and the source's settings.
func (r replica) drain(ctx context.Context, received gtidset.Set) error {
	state, err := mysqlserver.ReadReplica(ctx, r.db)
	if err != nil {
		return err
	}
	if !state.Threads.Applies && !state.Executed.Contains(received) {
		if err := r.db.Exec(context.WithoutCancel(ctx), "START REPLICA SQL_THREAD"); err != nil {
			return fmt.Errorf("%w: %w", errApplierStopped, err)
		}
	}
	if err := r.awaitApplied(ctx, received); err != nil {
		return err
	}
	if err := r.killApplier(ctx); err != nil {
		return err
	}
	return r.db.All(context.WithoutCancel(ctx), "STOP REPLICA", "RESET REPLICA ALL", "SET GLOBAL rpl_semi_sync_replica_enabled = OFF")
}

// killApplier rolls back what is not yet committed, and keeps the relay log. That log may end inside
// a transaction, and STOP REPLICA would wait a minute for the rest.
func (r replica) killApplier(ctx context.Context) error {
	return mysqlfamily.EndSessions(ctx, r.db, 0,
		"SELECT processlist_id AS id FROM performance_schema.threads WHERE name = 'thread/sql/replica_sql' AND processlist_id > 0")
}

func (r replica) awaitApplied(ctx context.Context, wanted gtidset.Set) error {
	return retry.Poll(ctx, statePoll, func() (bool, error) {
		state, err := mysqlserver.ReadReplica(ctx, r.db)
		missing := wanted.Subtract(state.Executed)
		if err == nil && len(missing) > 0 && !state.Threads.Applies {
			err = fmt.Errorf("%w with %d transactions left to apply: %s", errApplierStopped, missing.Count(), state.Threads.Error)
		}
		return len(missing) == 0, err
	})
}

// countReceived implements mysqlfamily.Flavor.CountReceived.
func countReceived(ctx context.Context, db *server.Client, deletedRelayLogs ...string) (int64, error) {
	state, err := mysqlserver.ReadReplica(ctx, db)
	received := state.OnDisk().Union(nil) // a copy, which the reader extends
	if state.Threads.Confirms {
		received = received.Union(state.Retrieved)
	}
	reader := binlog.Reader{Visit: func(t binlog.Transaction) { received.Add(t.Source, t.Number, t.Number) }}
	for _, file := range deletedRelayLogs {
		_, readErr := reader.Read(ctx, file)
		err = errors.Join(err, readErr)
	}
	return received.Count(), err
}
