package mariadb

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/mysql/gtid"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// maxBackupFailures is how many physical clones may fail in a row before one attempt uses a dump.
const maxBackupFailures = 3

// errNeedsDump means that a physical clone is not possible.
var errNeedsDump = errors.New("a physical clone is not possible")

// clone builds a new data directory from a source.
type clone struct {
	*place
	// fresh is nil until the new database runs.
	fresh, source *server.Client
	login         server.Login
	sourceVersion server.Version
}

// Copy replaces the data directory by a clone of the source. An interrupted clone leaves the present directory unchanged.
func (c copies) Copy(ctx context.Context, source *agentv1.SourceFacts, epoch int64, keepAside bool) error {
	from, password, err := c.ConnectToSource(ctx, source.GetAddress())
	if err != nil {
		return err
	}
	defer from.Close()
	version, err := c.checkSourceVersion(ctx, from)
	if err == nil {
		err = from.Exec(ctx, "DO GET_LOCK(concat(?, md5(?)), 0)", mysqlfamily.CloningLock, c.Cluster)
	}
	if err == nil {
		err = awaitExactPosition(ctx, from)
	}
	if err != nil {
		return err
	}
	old, err := c.RetiredPath(epoch, keepAside)
	if err != nil {
		return err
	}
	login := c.SourceLogin(source.GetAddress(), server.ReplicationUser, password)
	if err := (clone{place: c.place, source: from, login: login, sourceVersion: version}).run(ctx); err != nil {
		return err
	}
	defer c.publishCrashCheck(nil)
	return c.Swap(old)
}

func (c clone) run(ctx context.Context) error {
	err := c.checkPhysical(ctx)
	if err == nil {
		var backup backupResult
		err = c.buildWith(ctx, func() error { return c.restoreBackup(ctx, &backup) }, func(c clone) error { return c.startAt(ctx, backup.Position) })
	}
	if errors.Is(err, errNeedsDump) {
		slog.Warn("cloning with a logical dump, which is slower", "source", c.login.Address, "reason", err)
		c.backupFailures = 0
		return c.buildWith(ctx, func() error { return c.installSystemTables(ctx) }, func(c clone) error { return c.loadSource(ctx) })
	}
	if err == nil {
		slog.Info("cloned the source with mariadb-backup", "source", c.login.Address)
		c.backupFailures = 0
	} else if !errors.Is(err, errTransferInterrupted) && ctx.Err() == nil {
		c.backupFailures++
	}
	return err
}

func (c clone) buildWith(ctx context.Context, create func() error, fill func(clone) error) error {
	return copies{c.place}.build(ctx, 0, nil, create, func(d *daemon) error {
		c.fresh = d.Client
		// The system tables are the source's, and the first start upgrades them if they are older.
		return errors.Join(fill(c), c.recordVersion(c.Volume.Path(mysqlfamily.NewData), c.sourceVersion))
	})
}

// checkPhysical returns errNeedsDump if either server lacks something that a physical clone requires.
func (c clone) checkPhysical(ctx context.Context) error {
	installed, versionErr := c.version(ctx)
	offered, err := c.source.Row(ctx, backupOffered)
	switch err = errors.Join(versionErr, err); {
	case err != nil:
		return err
	case !c.hasBackupTools():
		return fmt.Errorf("%w, because this replica's image lacks mariadb-backup or mbstream", errNeedsDump)
	case offered == nil:
		return fmt.Errorf("%w, because the source's image lacks mariadb-backup, or its tripod-guard is older", errNeedsDump)
	case installed.CompareSeries(c.sourceVersion) != 0:
		return fmt.Errorf("%w, because MariaDB %s cannot prepare a backup of MariaDB %s", errNeedsDump, installed, c.sourceVersion)
	case c.backupFailures >= maxBackupFailures:
		return fmt.Errorf("%w, because the last %d attempts have failed", errNeedsDump, c.backupFailures)
	}
	return nil
}

// inherit gives the new copy its source's history up to its own position, by which others will
// compare themselves with it.
func (c clone) inherit(ctx context.Context) error {
	state, err := c.source.State(ctx)
	if err != nil {
		return fmt.Errorf("cannot read the source's GTID history: %w", err)
	}
	dumped, err := c.position(ctx)
	if err != nil {
		return err
	}
	if len(dumped) == 0 || !state.History.Contains(dumped) {
		return fmt.Errorf("the clone is unusable, because the source database does not have the clone's last transaction (clone at GTID %q, source at %s)",
			dumped, state.History)
	}
	return c.fresh.Exec(ctx, "SET GLOBAL gtid_binlog_state = ?", state.History.Common(dumped).String())
}

// position returns the source's last transaction of each domain that the new database has.
func (c clone) position(ctx context.Context) (gtid.History, error) {
	row, err := c.fresh.Row(ctx, "SELECT @@gtid_slave_pos AS dumped")
	if err != nil {
		return nil, err
	}
	return gtid.Parse(row["dumped"])
}
