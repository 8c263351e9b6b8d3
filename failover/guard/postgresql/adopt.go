package postgresql

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/failover/guard/internal/datadir"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/durable"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// adopter takes the database in cfg.Adopt over, and gives it back. It leaves the database's roles,
// postgresql.conf and pg_hba.conf as they are, and reads no table.
type adopter struct{ *place }

// takeOver comes before the guard's schema. The guard works as postgres, and an image may have
// given the superuser another name. What an earlier guard has left belongs to another dataset.
const takeOver = `DO $$ BEGIN
	IF to_regrole('postgres') IS NULL THEN CREATE ROLE postgres LOGIN SUPERUSER; END IF;
	IF NOT (SELECT rolsuper AND rolcanlogin FROM pg_roles WHERE rolname = 'postgres') THEN
		RAISE 'the role postgres must be a superuser that may log in';
	END IF;
	IF to_regrole('` + MonitorUser + `') IS NOT NULL THEN ` + dropOwn + ` END IF;
END $$`

var essentialEntries = []string{"PG_VERSION", "global"}

func (a adopter) layout() datadir.Layout {
	return datadir.Layout{Root: a.volume.Path(), Original: filepath.Clean(a.cfg.Adopt), Data: a.data(), Essential: essentialEntries, Aside: "aside"}
}

// begun is there from before the first change on: what is in the guard's folder then is the database.
func (a adopter) begun() string { return a.volume.Path("tripod", "adopting") }

// returning is there when a release has only the way back left.
func (a adopter) returning() string { return a.volume.Path("tripod", "returning") }

// savedAutoConf is postgresql.auto.conf as the takeover found it. The guard removes the settings that
// it owns from that file, such as listen_addresses, and the original server needs them after a rollback.
func (a adopter) savedAutoConf() string {
	return a.volume.Path("tripod", "postgresql.auto.conf.original")
}

func (a adopter) saveAutoConf() error {
	content, err := nofollow.ReadFile(filepath.Join(a.layout().Original, "postgresql.auto.conf"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return durable.WriteFile(a.savedAutoConf(), content, 0o600)
}

// restoreAutoConf only acts on a takeover that did not complete. A regular release keeps later changes.
func (a adopter) restoreAutoConf() error {
	if !exists(a.begun()) || exists(a.returning()) || !exists(a.savedAutoConf()) {
		return nil
	}
	content, err := nofollow.ReadFile(a.savedAutoConf())
	if err != nil {
		return err
	}
	return a.writeOwned(filepath.Join(a.layout().Original, "postgresql.auto.conf"), content, 0o600)
}

// adopt may be repeated after a kill at any moment, until the guard remembers a copy.
func (a adopter) adopt(ctx context.Context, s *agentv1.DatabaseSettings) error {
	statements, err := a.ownSchema()
	if err != nil {
		return err
	}
	if !exists(a.begun()) {
		if err := a.check(); err != nil {
			return fmt.Errorf("cannot take over the data directory %s: %w. Nothing was changed", a.cfg.Adopt, err)
		}
		if err := a.saveAutoConf(); err != nil {
			return err
		}
		if err := durable.WriteFile(a.begun(), nil, 0o600); err != nil {
			return err
		}
	}
	if err := a.layout().MoveIn(); err != nil {
		return err
	}
	if err := errors.Join(a.ownFolder(a.volume.Path("run")), a.own(a.data()), nofollow.Chmod(a.data(), 0o700), a.removeLockFile()); err != nil {
		return err
	}
	c, err := a.control(ctx)
	if _, _, unread := a.altered(); err != nil || unread != nil {
		return errors.Join(err, unread)
	}
	options, _ := trial(a).vet(ctx, s.GetOptions(), nil) // the start names what is refused
	settings := &agentv1.DatabaseSettings{Cluster: s.GetCluster(), Options: recoveryOptions(c)}
	maps.Copy(settings.Options, options)
	if err := a.writeConfiguration(settings, false); err != nil {
		return err
	}
	statements = append(append([]string{takeOver}, statements...), "GRANT CONNECT ON DATABASE postgres TO "+MonitorUser+", "+ReplicationUser)
	if err := a.alone(ctx, statements, "-D", a.data(), "--config-file="+a.configuration()); err != nil {
		return fmt.Errorf("cannot create Tripod's roles in the database: %w", err)
	}
	return nil
}

// check says why the database cannot be taken over.
func (a adopter) check() error {
	l := a.layout()
	within := func(folder, path string) bool { return strings.HasPrefix(path+"/", folder+"/") }
	tablespaces, _ := os.ReadDir(filepath.Join(l.Original, "pg_tblspc"))
	inTheWay, _ := os.ReadDir(l.Data)
	log, _ := os.Readlink(filepath.Join(l.Original, "pg_wal"))
	switch {
	case !within(l.Root, l.Original):
		return fmt.Errorf("the directory must be on the database volume, which is mounted at %s", l.Root)
	case !exists(l.Original, "PG_VERSION") || !exists(l.Original, "global", "pg_control"):
		return errors.New("the directory contains no database. List the cluster that has the database first in the Dataset's spec.members")
	case l.Original != l.Data && len(inTheWay) > 0:
		return fmt.Errorf("tripod-guard must move the database into the directory %s, which is not empty. Move the files there elsewhere", l.Data)
	case exists(l.Original, "standby.signal") || exists(l.Original, "recovery.signal") || exists(l.Original, "backup_label"):
		return errors.New("the database is a standby or a backup. Recover and promote it with plain PostgreSQL first")
	case len(tablespaces) > 0:
		return errors.New("the database has tablespaces, which Tripod cannot clone to replicas. Move their tables to pg_default, and drop the tablespaces")
	case log != "" && (!filepath.IsAbs(log) || l.Original == l.Root && within(l.Root, log)):
		return fmt.Errorf("pg_wal is a symbolic link to %s, which would break when tripod-guard moves the data directory. "+
			"Replace the link with the WAL directory itself", log)
	}
	i, err := choose(a.installed, l.Original)
	if err != nil {
		return err
	}
	return parameters.CheckVersion(i.major, i.minor)
}

// holds is true for the folders in which the database may be found before the guard remembers it.
func (a adopter) holds(path string) bool {
	l := a.layout()
	return a.cfg.Adopt != "" && (filepath.Clean(path) == l.Original || path == l.Data && exists(a.begun()))
}

// giveBack puts the stopped primary where it was found, for its image's own entry point.
func (a adopter) giveBack(ctx context.Context) error {
	if !exists(a.returning()) {
		if err := a.dropOwn(ctx, "-D", a.data(), "--config-file="+a.configuration(), "--synchronous_standby_names="); err != nil {
			return err
		}
		if err := os.RemoveAll(a.savedAutoConf()); err != nil {
			return err
		}
		if err := durable.WriteFile(a.returning(), nil, 0o600); err != nil {
			return err
		}
	}
	return a.moveBack()
}

// moveBack moves nothing after a takeover that was refused: what is in the guard's folder then is somebody's.
func (a adopter) moveBack() error {
	l := a.layout()
	if exists(a.begun()) || exists(a.returning()) {
		if err := l.MoveOut(); err != nil {
			return err
		}
	}
	a.removeSockets()
	return errors.Join(a.restoreAutoConf(), a.own(l.Original), nofollow.Chmod(l.Original, 0o700))
}

// removeSockets takes their folder along, unless it holds more. What is left does no harm.
func (a adopter) removeSockets() {
	folder := a.volume.Path("run")
	entries, _ := os.ReadDir(folder)
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), ".s.PGSQL.") {
			_ = os.Remove(filepath.Join(folder, entry.Name()))
		}
	}
	_ = os.Remove(folder)
}
