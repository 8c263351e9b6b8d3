package postgresql

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/guardclient"
	"tripod.dev/tripod/failover/driver/postgresql/wal"
)

var _ driver.Maintainer = (*Driver)(nil)

const databaseSize = "SELECT sum(pg_database_size(oid))::bigint FROM pg_database"

// Maintain gives a running copy its parameters, keeps log for its peers, and renews its checks.
func (d *Driver) Maintain(ctx context.Context, c driver.Call, peers []string) error {
	g, err := d.begin(c)
	if err != nil {
		return err
	}
	if facts := g.Status.GetSettings(); facts != nil && !maps.Equal(g.Options, facts.GetOptions()) {
		if err := g.SetOptions(ctx); err != nil {
			return err
		}
	}
	if unqueryable(g.Status) {
		return nil
	}
	checks, err := d.maintainBySQL(ctx, g, peers)
	if g.Status.GetMode() == guardclient.Primary {
		err = errors.Join(err, d.recordPrimaryMismatches(ctx, c.Dataset, g.Address))
	}
	primary := c.PrimaryAddress
	if primary == "" || c.Primary == c.Dataset.Cluster {
		primary = g.Address
	}
	checks = append(checks, d.credentialsCheck(ctx, c.Dataset, primary))
	d.record(c.Dataset.Key(), func(r *record) { r.checks = checks })
	return err
}

func (d *Driver) maintainBySQL(ctx context.Context, g guarded, peers []string) ([]driver.Check, error) {
	set := g.Call.Dataset
	conn, err := d.open(ctx, set, g.Address, asSender)
	if full(err) {
		return []driver.Check{{Name: "Connections", Problem: noSenders}}, nil
	} else if err != nil {
		return nil, err
	}
	defer hangUp(conn)
	check, err := connectionsCheck(ctx, conn, set)
	if err != nil {
		return nil, err
	}
	var due bool // the size takes a look at every file
	d.record(set.Key(), func(r *record) { due = time.Since(r.sized) > time.Minute })
	if due {
		var bytes int64
		err = conn.QueryRow(ctx, databaseSize).Scan(&bytes)
		d.record(set.Key(), func(r *record) { r.size, r.sized = bytes, time.Now() })
	}
	checks, unchecked := settingsChecks(ctx, conn, set)
	checks = append(checks, check)
	archiving, archivingErr := archivingCheck(ctx, conn)
	if archivingErr == nil {
		checks = append(checks, archiving)
	}
	return checks, errors.Join(err, unchecked, archivingErr, keepLog(ctx, conn, peers))
}

// Each copy has a replication slot for each peer, which the driver moves on. No receiver uses
// a slot, so a missing one stops nothing, and an absent peer holds back no vacuum. A replica
// keeps the log from its last restartpoint, which a rewind needs after its promotion. There
// are no slots where nothing bounds them, as under an older guard. Only with
// sync_replication_slots does a receiver use its slot, as PostgreSQL demands, and move it itself.
const wantedSlots = `WITH wanted AS (SELECT * FROM unnest($1::text[], $2::text[]) AS w(peer, slot_name)
	WHERE current_setting('max_slot_wal_keep_size') <> '-1' OR current_setting('sync_replication_slots', true)::boolean) `

// A slot that a receiver has used holds back vacuum: it is made anew when no receiver will return to it.
var slotStatements = []string{
	`SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots
		WHERE starts_with(slot_name, 'tripod_peer_') AND NOT active AND (wal_status = 'lost' OR xmin IS NOT NULL AND NOT coalesce(current_setting('sync_replication_slots', true)::boolean AND NOT pg_is_in_recovery(), false)
			OR slot_name NOT IN (SELECT slot_name FROM wanted))`,
	`SELECT pg_create_physical_replication_slot(slot_name, true) FROM wanted WHERE slot_name NOT IN (SELECT slot_name FROM pg_replication_slots)`,
	`SELECT pg_replication_slot_advance(slot_name, reached) FROM wanted JOIN pg_replication_slots USING (slot_name), LATERAL (
		SELECT CASE WHEN pg_is_in_recovery() THEN (SELECT redo_lsn FROM pg_control_checkpoint()) ELSE min(least(sent_lsn, flush_lsn)) END AS reached
		FROM pg_stat_replication WHERE application_name IN (peer, '` + wal.CopyPrefix + `' || peer) AND flush_lsn IS NOT NULL) r
		WHERE reached > restart_lsn AND NOT active`,
}

func keepLog(ctx context.Context, conn *pgx.Conn, peers []string) error {
	slots := make([]string, len(peers))
	for i, peer := range peers {
		slots[i] = wal.SlotOf(peer)
	}
	for _, statement := range slotStatements {
		if _, err := conn.Exec(ctx, wantedSlots+statement, peers, slots); err != nil {
			return fmt.Errorf("cannot retain WAL for the other replicas: %w", err)
		}
	}
	return nil
}

// Restart stops a replica in order, and starts it with the call's parameters.
func (d *Driver) Restart(ctx context.Context, c driver.Call) error {
	g, err := d.beginIdle(ctx, c)
	if err != nil || !follows(g.Status, c.PrimaryAddress) {
		return err
	}
	if err := g.halt(ctx); err != nil {
		return err
	}
	err = g.follow(ctx, nil)
	d.noteOutcome(ctx, c.Dataset, err)
	return err
}
