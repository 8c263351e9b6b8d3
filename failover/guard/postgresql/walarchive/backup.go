package walarchive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/internal/retry"
)

// restoredSettings are those that the replay of WAL needs, or that change the results of queries. Others may name
// files or memory that the restore's pod does not have.
const restoredSettings = "shared_preload_libraries, max_connections, max_locks_per_transaction, timezone, default_text_search_config"

var errNotPrimary = errors.New("the replica is no longer the primary")

// Backup returns when the catalog has an interval that starts with the new backup, or earlier.
func (d *driver) Backup(ctx context.Context, _ archive.Config, store bucket.Bucket) error {
	shipment, l, err := d.ship(ctx, store)
	if err != nil {
		return err
	}
	if !shipment.Primary {
		return errNotPrimary
	}
	options, err := d.prepareBackup(ctx)
	if err != nil {
		return fmt.Errorf("cannot prepare the database for a base backup: %w", err)
	}
	r := d.open(store)
	// pgBackRest's checks of the archive apply to archive_command, which this driver does not use.
	if err := r.run(ctx, command{name: "backup", stanza: l.current().Stanza, asOwner: true, args: append(d.databaseArguments(),
		"--type=full", "--start-fast", "--no-archive-check", "--no-expire-auto", "--no-resume", "--repo1-bundle", "--process-max=2")}); err != nil {
		return err
	}
	b, err := r.describeNewest(ctx, l.current())
	if err != nil {
		return err
	}
	b.Options = options
	if err := store.PutJSON(ctx, backupPrefix+b.Name, b); err != nil {
		return err
	}
	for shipment.ArchivedThrough.Before(b.FinishedAt) {
		if err := retry.Sleep(ctx, time.Until(b.FinishedAt)+time.Millisecond); err != nil {
			return err
		}
		if shipment, _, err = d.ship(ctx, store); err != nil {
			return err
		} else if !shipment.Primary {
			return errNotPrimary
		}
	}
	return nil
}

// describeNewest asks pgBackRest about the backup that it has just taken.
func (r *repository) describeNewest(ctx context.Context, t timeline) (backup, error) {
	var output bytes.Buffer
	if err := r.run(ctx, command{name: "info", stanza: t.Stanza, args: []string{"--output=json"}, stdout: &output}); err != nil {
		return backup{}, err
	}
	var stanzas []struct {
		Backup []struct {
			Label        string
			Archive, LSN struct{ Start, Stop string }
			Timestamp    struct{ Start, Stop int64 }
			Info         struct{ Size int64 }
		}
		Status struct{ Message string }
	}
	if err := json.Unmarshal(output.Bytes(), &stanzas); err != nil || len(stanzas) != 1 {
		return backup{}, errors.Join(fmt.Errorf("pgbackrest info does not describe the stanza %s", t.Stanza), err)
	}
	if len(stanzas[0].Backup) == 0 {
		return backup{}, fmt.Errorf("pgbackrest info does not list the new base backup: %s", stanzas[0].Status.Message)
	}
	info := stanzas[0].Backup[len(stanzas[0].Backup)-1]
	if !strings.HasPrefix(info.Archive.Start, fmt.Sprintf("%08X", t.Number)) {
		return backup{}, errNotPrimary
	}
	// pgBackRest rounds times down to seconds.
	b := backup{Stanza: t.Stanza, Label: info.Label, Backup: archive.Backup{Name: info.Label + "-" + t.Stanza, Bytes: info.Info.Size,
		StartedAt: time.Unix(info.Timestamp.Start, 0).UTC(), FinishedAt: time.Unix(info.Timestamp.Stop+1, 0).UTC()}}
	start, startErr := wal.ParseLSN(info.LSN.Start)
	stop, stopErr := wal.ParseLSN(info.LSN.Stop)
	objects, err := r.store.List(ctx, b.prefix())
	b.Start, b.Stop, b.Objects = start, stop, len(objects)
	return b, errors.Join(startErr, stopErr, err)
}

// prepareBackup returns the settings and the client authentication rules of the running database.
func (d *driver) prepareBackup(ctx context.Context) (map[string]string, error) {
	db, err := d.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer db.close(ctx)
	// pgBackRest refuses a promoted standby until a checkpoint has written the new timeline to pg_control.
	// This can take longer than a query's timeout.
	if err := db.conn.Exec(ctx, "CHECKPOINT").Close(); err != nil {
		return nil, err
	}
	rows, err := db.query(ctx, "SELECT name, current_setting(name) FROM unnest('{%s}'::text[]) name", restoredSettings)
	if err != nil {
		return nil, err
	}
	options := map[string]string{}
	for _, row := range rows {
		options[row[0]] = row[1]
	}
	isModule := func(library string) bool { return strings.Contains(library, "tripod_commits.so") }
	options["shared_preload_libraries"] = strings.Join(slices.DeleteFunc(strings.Split(options["shared_preload_libraries"], ","), isModule), ",")
	for name, file := range map[string]string{parameters.Rules: "clients.conf", parameters.UserMaps: "pg_ident.conf"} {
		content, err := nofollow.ReadFile(filepath.Join(d.place.Volume, "tripod", file))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		options[name] = string(content)
	}
	return options, nil
}
