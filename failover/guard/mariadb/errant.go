package mariadb

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/mysql/gtid"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// A statement such as FLUSH STATUS takes the sequence number of the primary's next transaction, if its session on a replica
// uses the main domain (see separateLocalWrites). The applier then stops, although the replica may acknowledge later transactions.

// unblockRelayLog removes the local transactions that keep a stopped replica from applying its relay log, if they have
// changed no data or have made the primary's own change. It needs no primary, because a failover depends on that relay log.
func (p *place) unblockRelayLog(ctx context.Context) error {
	own, err := p.readLog(ctx)
	if err != nil {
		return err
	}
	if own.skipped {
		return p.distrust(errSkipped, nil)
	}
	relay, err := p.readUnapplied(ctx, own.history, func(_, _ []byte) error { return nil })
	if err != nil || relay.conflict == (gtid.ID{}) {
		return err
	}
	// Each start has a server ID of its own, so no entry of the history covers both local and replicated transactions.
	fork := slices.DeleteFunc(slices.Clone(own.history), func(id gtid.ID) bool {
		return id.Domain == relay.conflict.Domain && id.Sequence >= relay.conflict.Sequence
	})
	if fork.In(relay.conflict.Domain).End().Sequence+1 != relay.conflict.Sequence {
		return nil // the relay log would not continue the fork
	}
	if p.withoutRecoveryWrites(own.history).Count() < own.history.Count() {
		return p.adoptRecoveryWrite(ctx, own.history, fork, relay)
	}
	var errant mysqlfamily.Errant
	_, err = p.after(ctx, fork, errant.Add)
	found := &agentv1.Divergence{Commits: own.history.Count() - fork.Count()}
	if errant.Describe(found); err != nil || !found.GetHarmless() {
		return err
	}
	slog.Info("removing errant transactions that changed no data, so that the relay log can be applied", "statements", found.GetStatements())
	_, err = p.forgetErrantTransactions(ctx, fork)
	return err
}

// completeRecovery runs the steps of a crashed replica's start that read its binlog, and stops it cleanly.
// fork is its history without the errant transactions.
func (p *place) completeRecovery(ctx context.Context, fork gtid.History) error {
	args, err := p.prepareRecovery(ctx)
	if err != nil {
		return err
	}
	d, err := p.launchAndRecover(ctx, append(args, "--skip-networking"))
	if err != nil {
		return err
	}
	defer d.Kill()
	if err := p.reconcileWithBinlog(ctx, d); err != nil {
		return err
	}
	return errors.Join(p.recordCrash(ctx, d.Client, false, fork), d.shutDown(ctx))
}

// forgetErrantTransactions replaces the binlog by an empty one that begins at the fork from theirs. The relay log stays.
func (p *place) forgetErrantTransactions(ctx context.Context, theirs gtid.History) (torn bool, err error) {
	own, err := p.readLog(ctx)
	if err != nil {
		return false, err
	}
	fork := own.history.Common(theirs)
	if torn, err := p.resetBinlog(ctx, fork, fork); err != nil {
		return torn, err
	}
	// The applier has stopped at the errant GTID. A file that names GTIDs has another cause.
	if recovered, _ := nofollow.ReadFile(p.Data(untrusted)); len(recovered) > 0 {
		return false, nil
	}
	return false, p.trust()
}

// resetBinlog replaces the stopped replica's binlog by an empty one that begins after history.
// replicated is the part of the old binlog that the applier has written.
func (p *place) resetBinlog(ctx context.Context, replicated, history gtid.History) (torn bool, err error) {
	own, readErr := p.readLog(ctx)
	_, versionErr := p.needsUpgrade(ctx)
	args, err := p.arguments(p.Data(), own.history.MainDomain(), nil)
	if err := errors.Join(readErr, versionErr, err); err != nil {
		return false, err
	}
	if own.unclean || mysqlfamily.Exists(p.Data(crashedFile)) {
		if err := p.completeRecovery(ctx, replicated); err != nil {
			return false, err
		}
	}
	err = p.apart(ctx, args, func(d *daemon) error {
		torn = true
		return d.All(ctx, "RESET MASTER", fmt.Sprintf("SET GLOBAL gtid_binlog_state = '%s'", history), "SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos")
	})
	return torn && err != nil, err
}
