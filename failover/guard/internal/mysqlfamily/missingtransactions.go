package mysqlfamily

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"

	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/failover/guard/internal/servermodule"
	"tripod.dev/tripod/failover/internal/mysqlserver"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/server"
)

// Each of these files in the data directory holds a gap, and blocks the replica's promotion. The guard deletes it when
// the replica has the transactions, and an operator deletes it to accept their loss.
const (
	// lostTransactionsFile exists while the replica's position is below one that it had before.
	lostTransactionsFile = "tripod.lost-transactions"
	// UnloggedTransactionsFile exists while the replica lacks transactions that its primary cannot send.
	UnloggedTransactionsFile = "tripod.unlogged-transactions"
	// filteredTransactionsFile exists from when the replica has had a replication filter until it is re-cloned.
	filteredTransactionsFile = "tripod.filtered-transactions"
	// unflushedTransactionsFile exists from when a crash has taken logged transactions from InnoDB until the replica is re-cloned.
	unflushedTransactionsFile = "tripod.unflushed-transactions"
)

// hadGapFile stays when a gap is closed or accepted, until a clone replaces the data directory.
const hadGapFile = "tripod.had-missing-transactions"

// gap describes transactions that a replica lacks.
type gap struct {
	Reason string `json:"reason"`
	// Position is the number of transactions at which a gap in lostTransactionsFile is closed.
	Position int64 `json:"position,omitempty"`
}

// readGap returns nil if the file does not exist.
func (p *Place) readGap(file string) (*gap, error) {
	content, err := nofollow.ReadFile(p.Data(file))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var found gap
	if err == nil {
		err = json.Unmarshal(content, &found)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", p.Data(file), err)
	}
	return &found, nil
}

func (p *Place) writeGap(file string, g gap) error {
	slog.Warn("the replica lacks transactions, and is not promoted until it has them", "reason", g.Reason)
	content, _ := json.Marshal(g) // a string and a number
	return errors.Join(durable.WriteFile(p.Data(hadGapFile), nil, 0o600), durable.WriteFile(p.Data(file), content, 0o600))
}

// RecordUnloggedTransactions blocks the replica's promotion until UnloggedTransactionsFile is gone.
func (p *Place) RecordUnloggedTransactions(reason string) error {
	if Exists(p.Data(UnloggedTransactionsFile)) {
		return nil
	}
	return p.writeGap(UnloggedTransactionsFile, gap{Reason: reason})
}

// RecordUnflushedTransactions keeps the replica from being the primary, and has it re-cloned.
func (p *Place) RecordUnflushedTransactions(reason string) error {
	return p.writeGap(unflushedTransactionsFile, gap{Reason: reason})
}

// RefuseUnflushedPrimary fails after RecordUnflushedTransactions.
func (p *Place) RefuseUnflushedPrimary() error {
	found, err := p.readGap(unflushedTransactionsFile)
	if found == nil {
		return err
	}
	return fmt.Errorf("the primary cannot start, because %s. Fail over to keep that data. If no other replica can take over, "+
		"accept the data loss: delete the file %s in the primary's pod", found.Reason, p.Data(unflushedTransactionsFile))
}

// requestClone stops the replication of a replica that only a clone can repair, as soon as it has a source for that clone.
// status is its row of SHOW REPLICA STATUS.
func (in *Instance) requestClone(ctx context.Context, status server.Row) error {
	if status["Slave_IO_Running"] != "Yes" && status["Replica_IO_Running"] != "Yes" {
		return nil
	}
	p := in.lifecycle.place
	for _, file := range []string{filteredTransactionsFile, unflushedTransactionsFile} {
		if found, err := p.readGap(file); err != nil {
			return err
		} else if found != nil {
			return errors.Join(p.RememberApplyFailure(errors.New("the replica must be re-cloned, because "+found.Reason)),
				in.Exec(context.WithoutCancel(ctx), "STOP REPLICA IO_THREAD"))
		}
	}
	return nil
}

// checkComplete fails if the replica is known to lack transactions.
func (p *Place) checkComplete() error {
	for _, file := range []string{lostTransactionsFile, UnloggedTransactionsFile, filteredTransactionsFile, unflushedTransactionsFile} {
		found, err := p.readGap(file)
		if err != nil {
			return err
		}
		if found != nil {
			return fmt.Errorf("the replica cannot be promoted, because %s. Tripod repairs this while the primary is running. "+
				"If the primary is lost and no other replica can take over, accept the data loss: delete the file %s in the replica's pod",
				found.Reason, p.Data(file))
		}
	}
	return nil
}

// recordIntact tells the former primary's driver whether this server has always kept what it had received.
func (in *Instance) recordIntact(ctx context.Context) error {
	if Exists(in.lifecycle.place.Data(hadGapFile)) {
		return in.Exec(ctx, "DELETE FROM tripod.probe WHERE cluster = ?", mysqlserver.PromotedIntact)
	}
	return in.Exec(ctx, "REPLACE INTO tripod.probe (cluster, epoch, at) VALUES (?, 0, UTC_TIMESTAMP(6))", mysqlserver.PromotedIntact)
}

// highWaterMark is the highest position of a running replica.
type highWaterMark struct {
	position int64
	// recorded is true if lostTransactionsFile existed at the last poll.
	recorded bool
}

// trackPosition notices when a replica's position goes back. MariaDB deletes the relay log when an administrator
// restarts both replication threads, and both products do on RESET REPLICA and on a change of the source.
// Calls must not overlap.
func (in *Instance) trackPosition(ctx context.Context) error {
	p := in.lifecycle.place
	defer func() { in.lifecycle.Checks.setRefusal(p.checkComplete()) }()
	status, err := in.Row(ctx, "SHOW REPLICA STATUS")
	if err != nil {
		return err
	}
	if err := errors.Join(in.checkFilters(status), in.requestClone(ctx, status)); err != nil {
		return err
	}
	deleted, err := in.readDeletedRelayLog(ctx)
	if err != nil {
		return fmt.Errorf("cannot read the relay log that an administrator has deleted, which is kept in %s.*: %w", p.Data(servermodule.DeletedRelayLogs), err)
	}
	position, err := in.lifecycle.flavor.CountReceived(ctx, in.Client)
	if err != nil {
		return fmt.Errorf("cannot read the replica's position: %w", err)
	}
	err = in.comparePosition(position)
	for _, file := range deleted {
		if err == nil {
			err = os.Remove(file)
		}
	}
	return err
}

// readDeletedRelayLog raises the high-water mark to the end of the files that the module has kept, and returns them.
// They include what the replica has received since the last poll.
func (in *Instance) readDeletedRelayLog(ctx context.Context) ([]string, error) {
	p := in.lifecycle.place
	if files, err := p.Series(servermodule.DeletedRelayLogs); len(files) == 0 || in.Settings.asynchronous.Load() {
		return files, err
	}
	// This waits for a deletion in progress, which could have split a transaction.
	_, err := in.Row(ctx, "SHOW REPLICA STATUS")
	files, listErr := p.Series(servermodule.DeletedRelayLogs)
	if err := errors.Join(err, listErr); err != nil {
		return nil, err
	}
	position, err := in.lifecycle.flavor.CountReceived(ctx, in.Client, files...)
	if err == nil {
		in.received.position = max(in.received.position, position)
	}
	return files, err
}

// comparePosition keeps lostTransactionsFile for as long as the position is below the high-water mark.
func (in *Instance) comparePosition(position int64) error {
	p, mark := in.lifecycle.place, &in.received
	recorded, err := p.readGap(lostTransactionsFile)
	switch {
	case err != nil:
		return err
	case recorded != nil:
		mark.position = max(mark.position, recorded.Position)
	case mark.recorded:
		slog.Warn("an operator has accepted the loss of transactions that the replica had received", "transactions", mark.position-position)
		mark.position = position
	}
	if position >= mark.position {
		if *mark = (highWaterMark{position: position}); recorded == nil {
			return nil
		}
		return os.RemoveAll(p.Data(lostTransactionsFile))
	}
	if recorded == nil || recorded.Position < mark.position {
		err = p.writeGap(lostTransactionsFile, gap{Position: mark.position, Reason: fmt.Sprintf("it has lost %d transactions that it had received, "+
			"probably when an administrator restarted or reset replication (its position fell from %d to %d)", mark.position-position, mark.position, position)})
	}
	mark.recorded = err == nil
	return err
}
