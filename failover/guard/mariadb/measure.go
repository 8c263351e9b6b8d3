package mariadb

import (
	"context"
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/failover/guard/mariadb/binlog"
	"tripod.dev/tripod/internal/mysql/gtid"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// holds reads all that the stopped copy has, applied or only received; unapplied is in bytes.
func (c copies) holds(ctx context.Context) (own ownLog, unapplied int64, err error) {
	if own, err = c.readLog(ctx); err != nil {
		return own, 0, err
	}
	received, err := c.readUnapplied(ctx, c.withoutRecoveryWrites(own.history), func(_, events []byte) error {
		unapplied += int64(len(events))
		return nil
	})
	own.history = received.history
	return own, unapplied, err
}

// Position is the last transaction of the stopped copy.
func (c copies) Position(ctx context.Context) (position string, branch int64, err error) {
	own, _, err := c.holds(ctx)
	return own.history.Position().String(), int64(len(own.history)), err
}

// Measure compares the copy's logs with the source's history, and starts no server.
func (c copies) Measure(ctx context.Context, source *agentv1.SourceFacts) (*agentv1.Divergence, error) {
	found, _, err := c.measure(ctx, source)
	return found, err
}

// measure also returns the part of the binlog after the fork.
func (c copies) measure(ctx context.Context, source *agentv1.SourceFacts) (found *agentv1.Divergence, extra tail, err error) {
	theirs, err := gtid.Parse(string(source.GetFacts()))
	if err != nil {
		return nil, extra, fmt.Errorf("cannot parse the source's GTID history: %w", err)
	}
	own, unapplied, err := c.holds(ctx)
	if err == nil {
		own.history, err = c.withoutDiscarded(own.history)
	}
	if err != nil {
		return nil, extra, err
	}
	fork := own.history.Common(theirs)
	found = &agentv1.Divergence{Measured: true, Foreign: len(fork) == 0, ForkPosition: fork.Position().String(), EndPosition: own.history.Position().String()}
	if found.Foreign {
		return found, extra, nil
	}
	if fork.Contains(own.history.Position()) {
		if reason, err := nofollow.ReadFile(c.Data(mysqlfamily.ApplyFailureFile)); err == nil {
			found.Facts = append([]byte(server.CannotApply), reason...)
		}
		return found, extra, nil
	}
	if own.unclean {
		found.Facts = []byte(server.Unclean)
	}
	var errant mysqlfamily.Errant
	extra, err = c.after(ctx, fork, errant.Add)
	found.Commits, found.Bytes = own.history.Count()-fork.Count(), extra.bytes+unapplied
	errant.Describe(found)
	found.Harmless = found.Harmless && theirs.Contains(fork) && !own.skipped
	return found, extra, err
}

// withoutDiscarded leaves out the transactions that a rewind has given up.
func (p *place) withoutDiscarded(h gtid.History) (gtid.History, error) {
	kept, err := p.Discarded()
	if kept == "" {
		return h, err
	}
	return gtid.Parse(kept)
}

// tail is the part of a binlog after a fork.
type tail struct {
	fork  gtid.History
	files []string
	bytes int64
	// hasDDL is true if a transaction is more than row changes.
	hasDDL bool
}

// after reads the binlog from the fork on, and shows each later transaction.
func (p *place) after(ctx context.Context, fork gtid.History, show func(statements []string)) (t tail, err error) {
	t.fork = fork
	var log binlog.Log
	log.Whole = func(id gtid.ID, events []byte) error {
		if !fork.Holds(id) {
			t.bytes, t.hasDDL = t.bytes+int64(len(events)), t.hasDDL || log.LastDDL == id
			show(binlog.Statements(events))
		}
		return nil
	}
	all, err := p.Series(binaryLogs)
	for _, file := range slices.Backward(all) {
		t.files = append(t.files, file)
		if err = log.Read(ctx, file); err != nil || log.Begun && fork.Contains(log.Before) {
			break
		}
	}
	return t, err
}

// Rewind keeps the logs after the fork aside, and lets MariaDB recover as a replica: that takes
// back the transactions that InnoDB had only prepared, and no others. It fails if more is left
// after the fork. A recovery that is cut short can be repeated, so the copy is never torn.
// Harmless errant transactions are removed from the history instead. What cannot be taken back
// is left to a clone, if the driver has proven that it was never acknowledged.
func (c copies) Rewind(ctx context.Context, source *agentv1.SourceFacts, epoch int64) (torn bool, err error) {
	found, extra, err := c.measure(ctx, source)
	if err == nil && found.GetHarmless() {
		theirs, _ := gtid.Parse(string(source.GetFacts())) // measure has parsed it
		return c.forgetErrantTransactions(ctx, theirs)
	}
	mayDiscard := source.GetBeganWithEveryAcknowledgedCommit() && found.GetCommits() > 0
	if err == nil && extra.hasDDL && !mayDiscard { // The recovery could cut that statement off the binlog, and would keep its effect.
		return false, fmt.Errorf("the transactions after GTID %s include a schema change or an account statement, which MariaDB cannot roll back",
			found.GetForkPosition())
	}
	for _, file := range extra.files {
		if err == nil {
			err = mysqlfamily.KeepCopy(file, c.Aside(epoch))
		}
	}
	if err != nil {
		return false, fmt.Errorf("cannot save a copy of the diverged binlog: %w", err)
	}
	if mayDiscard && (extra.hasDDL || string(found.GetFacts()) != server.Unclean) {
		return false, c.Discard(extra.fork.String())
	}
	if err := c.recoverAsReplica(ctx); err != nil {
		return false, err
	}
	left, err := c.Measure(ctx, source)
	if err == nil && mayDiscard && left.GetCommits() > 0 {
		return false, c.Discard(extra.fork.String())
	}
	if err == nil && (left.GetCommits() > 0 || left.GetForeign()) {
		err = fmt.Errorf("%d transactions after GTID %s were already committed on the replica", left.GetCommits(), left.GetForkPosition())
	}
	return false, err
}
