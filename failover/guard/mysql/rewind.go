package mysql

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/mysql/internal/binlog"
	"tripod.dev/tripod/failover/internal/mysqlserver"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/gtidset"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Rewind removes harmless errant transactions from the history. MySQL cannot roll back any others, so Rewind saves
// their binlog files, and leaves a replica that needs a clone. The driver requests that only for transactions that
// were never acknowledged.
func (c copier) Rewind(ctx context.Context, source *agentv1.SourceFacts, epoch int64) (torn bool, err error) {
	found, measureErr := c.Measure(ctx, source)
	theirs, err := gtidset.Parse(string(source.GetFacts()))
	if err := errors.Join(measureErr, err, c.checkVersion(ctx)); err != nil {
		return false, err
	}
	if found.GetHarmless() {
		return c.forgetErrantTransactions(ctx, theirs)
	}
	return false, c.discardErrantTransactions(ctx, theirs, epoch)
}

// discardErrantTransactions fails for a transaction that is not in the binlog, such as one of a restored dump, which waited for no standby.
func (c copier) discardErrantTransactions(ctx context.Context, theirs gtidset.Set, epoch int64) error {
	own, contentsErr := c.readContents(ctx)
	paths, err := c.Series(binaryLogs)
	if err := errors.Join(contentsErr, err); err != nil {
		return err
	}
	errant, logged := own.all.Subtract(theirs), gtidset.Set{}
	for _, path := range slices.Backward(paths) {
		reader := binlog.Reader{Visit: func(t binlog.Transaction) { logged.Add(t.Source, t.Number, t.Number) }}
		file, err := reader.Read(ctx, path)
		if err == nil {
			err = mysqlfamily.KeepCopy(path, c.Aside(epoch))
		}
		if err != nil {
			return fmt.Errorf("cannot save a copy of the diverged binlog: %w", err)
		}
		if file.Previous != nil && theirs.Contains(file.Previous) {
			break
		}
	}
	if unlogged := errant.Subtract(logged); len(unlogged) > 0 {
		return fmt.Errorf("the transactions %.200s are not in the replica's binlog", unlogged.String())
	}
	return c.Discard(errant.String())
}

func (p place) readDiscardedGTIDs() (gtidset.Set, error) {
	text, err := p.Discarded()
	if err != nil {
		return nil, err
	}
	return gtidset.Parse(text)
}

// forgetErrantTransactions resets gtid_executed to what the source has too, which deletes the binlog. The relay log stays.
func (c copier) forgetErrantTransactions(ctx context.Context, theirs gtidset.Set) (torn bool, err error) {
	d, err := c.launch(ctx, c.Data(), nil, isolated)
	if err != nil {
		return false, err
	}
	defer d.Kill()
	state, err := mysqlserver.ReadState(ctx, d.Client)
	if err != nil {
		return false, err
	}
	common := state.Executed.Subtract(state.Executed.Subtract(theirs)).String()
	if err = resetGTIDs(ctx, d.Client); err == nil {
		err = d.Exec(ctx, "SET GLOBAL gtid_purged = ?", common)
	}
	d.Close() // an open session delays the shutdown by two seconds
	err = errors.Join(err, shutDown(ctx, d), durable.WriteFile(c.Data(initialGTIDs), []byte(common), 0o600))
	return err != nil, err
}

// resetGTIDs empties gtid_executed, and deletes the binlog.
func resetGTIDs(ctx context.Context, db *server.Client) error {
	const syntaxError = 1064 // MySQL 8.0 has only the old name
	err := db.Exec(ctx, "RESET BINARY LOGS AND GTIDS")
	if server.ErrorNumber(err) == syntaxError {
		return db.Exec(ctx, "RESET MASTER")
	}
	return err
}
