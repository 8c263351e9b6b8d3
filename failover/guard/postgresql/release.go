package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/failover/guard/unguarded"
	"tripod.dev/tripod/internal/durable"
)

// releasedFolder holds the configuration of a database without a guard. Only Release makes it, so
// the plain command starts no other copy of the dataset.
const releasedFolder = "config"

// guardedSettings serve replication and the guard.
var guardedSettings = []string{"synchronous_standby_names", "synchronized_standby_slots", "primary_conninfo", "include_if_exists",
	"restart_after_crash", "cluster_name", "tripod.least_synchronous_commit", "tripod_guard.takes"}

// dropOwn takes nothing along that a user has made depend on Tripod's schemas: it fails instead.
const dropOwn = "DROP TABLE IF EXISTS tripod_guard.passwords, tripod_guard.altered; DROP SCHEMA IF EXISTS tripod_guard; " +
	"DROP OWNED BY " + MonitorUser + ", " + ReplicationUser + "; DROP ROLE " + MonitorUser + ", " + ReplicationUser + ";"

// Unguarded says how the released database on a volume is run.
func Unguarded(cfg Config, volume string) unguarded.Database {
	i, _ := choose(installed(cfg.Programs), filepath.Join(volume, "data")) // the guard runs it
	d := unguarded.Database{
		Start: []string{filepath.Join(i.folder, "postgres"), "-D", filepath.Join(volume, releasedFolder)},
		Ready: []string{filepath.Join(i.folder, "pg_isready"), "-h", filepath.Join(volume, "run"), "-p", fmt.Sprint(cfg.Port), "-U", "postgres"},
		Stop:  []string{filepath.Join(i.folder, "pg_ctl"), "stop", "--mode=fast", "-D", filepath.Join(volume, "data")},
	}
	if cfg.User != nil {
		d.UID, d.GID = new(int64(cfg.User.Uid)), new(int64(cfg.User.Gid))
	}
	return d
}

// Released is true once Release has written the database's own configuration, or has given it back.
// A takeover that has not come to a start needs no Release either.
func (e *Copies) Released() bool {
	if e.cfg.Adopt != "" {
		return exists(adopter(*e).begun()) || exists(e.cfg.Adopt, "PG_VERSION") && !exists(e.cfg.Adopt, "standby.signal")
	}
	return exists(e.volume.Path(releasedFolder, "postgresql.conf"))
}

// Release makes a plain PostgreSQL of the stopped primary, without Tripod's slots, roles and schemas.
// A database that was taken over returns to its own folder and configuration; any other keeps the
// guard's settings, rules and certificate. It may be repeated until RemoveGuardFiles.
func (e *Copies) Release(ctx context.Context) error {
	if e.cfg.Adopt != "" {
		return adopter(*e).giveBack(ctx)
	}
	if err := e.writeReleased(); err != nil {
		return fmt.Errorf("cannot write the configuration for running without tripod-guard: %w", err)
	}
	return e.dropOwn(ctx, "-D", e.volume.Path(releasedFolder))
}

func (p *programs) dropOwn(ctx context.Context, where ...string) error {
	stale, err := filepath.Glob(p.data("pg_replslot", "tripod_*"))
	for _, path := range append(stale, p.data(formed), p.data(complete), p.data("postmaster.pid"), p.data("pg_wal", writeTestFile)) {
		err = errors.Join(err, os.RemoveAll(path))
	}
	if err := errors.Join(err, p.ownFolder(p.volume.Path("run"))); err != nil {
		return err
	}
	if err := p.alone(ctx, []string{dropOwn}, where...); err != nil {
		// Two idle roles are no reason to keep a database down.
		fmt.Fprintf(os.Stderr, "tripod-guard: could not drop Tripod's roles: %v\nTo drop them, run as the superuser: %s\n", err, dropOwn)
	}
	return ctx.Err()
}

func (e *Copies) writeReleased() error {
	to := e.volume.Path(releasedFolder)
	settings, err := readSettings(e.configuration())
	if err := errors.Join(err, e.ownFolder(to)); err != nil {
		return err
	}
	maps.DeleteFunc(settings, func(name, _ string) bool { return slices.Contains(guardedSettings, name) })
	chosen, _ := nofollow.ReadFile(e.chosenRules()) // an older guard has written none
	rules := "local     all          postgres                            peer\n" + cmp.Or(string(chosen), open)
	for _, name := range []string{"hba_file", "ident_file", "ssl_cert_file", "ssl_key_file"} {
		content, err := nofollow.ReadFile(settings[name])
		if name == "hba_file" {
			content = []byte(rules)
		}
		settings[name] = filepath.Join(to, filepath.Base(settings[name]))
		if err != nil {
			return err
		}
		if err := e.writeOwned(settings[name], content, 0o600); err != nil {
			return err
		}
	}
	return errors.Join(e.writeSettings(filepath.Join(to, "postgresql.conf"), settings), durable.SyncDir(e.volume.Path()))
}

// RemoveGuardFiles ends a release. Log that was kept aside is the users' data, and stays.
func (e *Copies) RemoveGuardFiles() error {
	if e.cfg.Adopt != "" {
		if err := adopter(*e).moveBack(); err != nil {
			return err
		}
	}
	if err := (unarchivedWAL{e.place}).moveAside(); err != nil {
		return err
	}
	kept := e.volume.Path("aside")
	for n := 2; exists(kept); n++ { // by an earlier release
		kept = e.volume.Path("aside", fmt.Sprint("release-", n))
	}
	if err := os.Rename(e.volume.Path("tripod", "aside"), kept); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return e.volume.Forget()
}
