package mariadb

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/gtid"
)

// When a server crashes inside a schema change that InnoDB has committed, its recovery completes
// the change and writes it to the binlog under the next GTID. No client was told of that change.

// Names in the data directory. A clone replaces the directory, and these files with it.
const (
	// untrusted means that the copy's history does not describe its data, so it must not start
	// again. The file has the GTID of what the recovery has written, if that is the reason.
	untrusted = "tripod.untrusted"
)

// distrust keeps the copy from starting and from being promoted, and returns the reason.
func (p *place) distrust(reason error, recovered gtid.History) error {
	if mysqlfamily.Exists(p.Data(untrusted)) {
		return reason
	}
	return errors.Join(p.RememberApplyFailure(reason), durable.WriteFile(p.Data(untrusted), []byte(recovered.String()), 0o600))
}

// trust undoes distrust.
func (p *place) trust() error {
	return errors.Join(os.RemoveAll(p.Data(untrusted)), os.RemoveAll(p.Data(mysqlfamily.ApplyFailureFile)))
}

func (p *place) checkTrusted() error {
	if !mysqlfamily.Exists(p.Data(untrusted)) {
		return nil
	}
	reason, err := nofollow.ReadFile(p.Data(mysqlfamily.ApplyFailureFile))
	return errors.Join(fmt.Errorf("the replica must be cloned again (%s)", reason), err)
}

// withoutRecoveryWrites leaves out what the recovery of a replica has written. Nobody can miss it,
// so it is no reason to ask for an approval before the clone.
func (p *place) withoutRecoveryWrites(h gtid.History) gtid.History {
	text, _ := nofollow.ReadFile(p.Data(untrusted))
	recovered, _ := gtid.Parse(string(text))
	return slices.DeleteFunc(slices.Clone(h), func(id gtid.ID) bool { return slices.Contains(recovered, id) })
}

// adoptRecoveryWrite gives the primary's GTID to the statement that a replica's recovery has logged, if the applier was
// executing that very statement. The rest of the relay log can then be applied. fork is own without the statement.
func (p *place) adoptRecoveryWrite(ctx context.Context, own, fork gtid.History, relay relayLog) error {
	var logged []string
	if _, err := p.after(ctx, fork, func(statements []string) { logged = append(logged, statements...) }); err != nil {
		return err
	}
	if own.Count() != fork.Count()+1 || len(logged) != 1 || !slices.Equal(logged, relay.conflictStatements) {
		return nil
	}
	slog.Info("the crash recovery has completed a replicated schema change, which gets the primary's GTID", "gtid", relay.conflict)
	if _, err := p.resetBinlog(ctx, fork, fork.With(relay.conflict)); err != nil {
		return err
	}
	return p.trust()
}

// recoveryWrites is the last transaction that a server which has just started has logged, if any.
// Each start has a server ID of its own.
func recoveryWrites(ctx context.Context, d *daemon) (gtid.History, error) {
	history, self, err := readHistory(ctx, d.Client)
	return slices.DeleteFunc(history, func(id gtid.ID) bool { return int64(id.Server) != self }), err
}

var errRecoveryWrote = errors.New("the replica has diverged from the primary, " +
	"because MariaDB's crash recovery logged an interrupted schema change as a new transaction")

// launchAndRecover is launch for a replica that may have crashed.
func (p *place) launchAndRecover(ctx context.Context, args []string, setup ...string) (*daemon, error) {
	d, err := p.launch(ctx, args, setup...)
	if err != nil {
		return nil, err
	}
	written, err := recoveryWrites(ctx, d)
	if err == nil && len(written) > 0 {
		err = p.distrust(errRecoveryWrote, written)
	}
	if err != nil {
		d.Kill()
		return nil, err
	}
	return d, nil
}

// prepareRecovery marks a crash of the stopped replica, and returns the arguments of a server that only recovers it.
func (p *place) prepareRecovery(ctx context.Context) ([]string, error) {
	own, err := p.checkLastStop(ctx, false)
	if err != nil {
		return nil, err
	}
	return p.arguments(p.Data(), own.history.MainDomain(), nil)
}

// recoverAsReplica lets the stopped copy's recovery roll back what InnoDB had only prepared.
func (p *place) recoverAsReplica(ctx context.Context) error {
	if _, err := p.needsUpgrade(ctx); err != nil {
		return err
	}
	args, err := p.prepareRecovery(ctx)
	if err != nil {
		return err
	}
	return p.apart(ctx, append(args, "--init-rpl-role=SLAVE"), func(d *daemon) error {
		written, err := recoveryWrites(ctx, d)
		if len(written) > 0 {
			_ = p.distrust(errRecoveryWrote, written) // without the record the next measurement finds a divergence
		}
		return errors.Join(err, p.checkFlushed(ctx, d))
	})
}

// reconcileWithBinlog must run before a server that may have crashed applies or accepts any write, and may be repeated.
func (p *place) reconcileWithBinlog(ctx context.Context, d *daemon) error {
	if err := p.checkFlushed(ctx, d); err != nil {
		return fmt.Errorf("cannot compare InnoDB with the binlog after a crash: %w", err)
	}
	if err := p.reconcileXA(ctx, d.Client); err != nil {
		return fmt.Errorf("cannot recover the XA transactions after a crash: %w", err)
	}
	return nil
}
