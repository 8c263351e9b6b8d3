package postgresql

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"tripod.dev/tripod/failover/guard/unguarded"
	"tripod.dev/tripod/failover/guard/volume"
)

// releasedFolder holds the configuration of a database without a guard. Only Release makes it, so
// the plain command starts no other copy of the dataset.
const releasedFolder = "config"

// guardedSettings are the lines that serve replication and the guard.
var guardedSettings = regexp.MustCompile(`(?m)^(#|synchronous_standby_names|primary_conninfo|include_if_exists|restart_after_crash|cluster_name|tripod\.).*\n`)

// dropOwn takes nothing along that a user has made depend on Tripod's schema: it fails instead.
const dropOwn = "DROP OWNED BY " + MonitorUser + ", " + ReplicationUser + "; DROP ROLE " + MonitorUser + ", " + ReplicationUser + ";\n"

// Unguarded says how the released database on a volume is run.
func Unguarded(cfg Config, volume string) unguarded.Database {
	d := unguarded.Database{
		Start: []string{filepath.Join(cfg.Programs, "postgres"), "-D", filepath.Join(volume, releasedFolder)},
		Ready: []string{filepath.Join(cfg.Programs, "pg_isready"), "-h", filepath.Join(volume, "run"), "-p", fmt.Sprint(cfg.Port), "-U", "postgres"},
		Stop:  []string{filepath.Join(cfg.Programs, "pg_ctl"), "stop", "--mode=fast", "-D", filepath.Join(volume, "data")},
	}
	if cfg.User != nil {
		d.UID, d.GID = new(int64(cfg.User.Uid)), new(int64(cfg.User.Gid))
	}
	return d
}

// Released is true once Release has written the database's own configuration.
func (e *Copies) Released() bool {
	_, err := os.Stat(e.volume.Path(releasedFolder, "postgresql.conf"))
	return err == nil
}

// Release makes a plain PostgreSQL of the stopped primary, with its settings and certificate, and
// without Tripod's slots, roles and schema. It may be repeated until RemoveGuardFiles.
func (e *Copies) Release(ctx context.Context) error {
	if err := e.writeReleased(); err != nil {
		return fmt.Errorf("write the database's own configuration: %w", err)
	}
	stale, err := filepath.Glob(e.data("pg_replslot", "tripod_*"))
	for _, path := range append(stale, e.data(formed), e.data("postmaster.pid")) {
		err = errors.Join(err, os.RemoveAll(path))
	}
	if err != nil {
		return err
	}
	if _, err := e.tool(ctx, dropOwn, "postgres", "--single", "-D", e.volume.Path(releasedFolder), "-c", "exit_on_error=on", "postgres"); err != nil {
		// Two idle roles are no reason to keep a database down.
		fmt.Fprintf(os.Stderr, "tripod-guard: Tripod's roles may be left: %v\nAs the superuser: %s", err, dropOwn)
	}
	return ctx.Err()
}

func (e *Copies) writeReleased() error {
	from, to := e.volume.Path("tripod")+"/", e.volume.Path(releasedFolder)+"/"
	err := errors.Join(e.ownFolder(to), e.writeOwned(to+"pg_hba.conf", []byte("local     all          postgres                            peer\n"+open), 0o600))
	if err != nil {
		return err
	}
	for _, name := range []string{"pg_ident.conf", "server.crt", "server.key", "postgresql.conf"} {
		content, err := os.ReadFile(from + name)
		if err != nil {
			return err
		}
		if name == "postgresql.conf" {
			content = []byte(strings.ReplaceAll(guardedSettings.ReplaceAllString(string(content), ""), "'"+from, "'"+to))
		}
		if err := e.writeOwned(to+name, content, 0o600); err != nil {
			return err
		}
	}
	return volume.SyncDir(e.volume.Path())
}

// RemoveGuardFiles ends a release. Log that was kept aside is the users' data, and stays.
func (e *Copies) RemoveGuardFiles() error {
	if err := os.Rename(e.volume.Path("tripod", "aside"), e.volume.Path("aside")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return e.volume.Forget()
}
