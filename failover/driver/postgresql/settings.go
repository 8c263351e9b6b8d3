package postgresql

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/postgresql/parameters"
)

// certificateWarning is how long before its end a certificate is named in the preflight.
const certificateWarning = 14 * 24 * time.Hour

// ofEveryGuard are the options that the oldest guard knows. It ignores others in silence.
var ofEveryGuard = []string{"max_connections", "shared_buffers", "wal_keep_size", "max_wal_size", "max_slot_wal_keep_size", parameters.Commits}

// Options are the settings of the database among a dataset's parameters.
func Options(given map[string]string) map[string]string {
	options, _ := parameters.Options(given) // the check Parameters names what is left out
	return options
}

// drillOptions are those that a copy needs to be read. A drill's pod has none of the files and
// programs that other settings name, and no client.
func drillOptions(given map[string]string) map[string]string {
	options := Options(given)
	maps.DeleteFunc(options, func(name, value string) bool {
		needed := slices.Contains(ofEveryGuard, name) || name == "shared_preload_libraries" || name == "dynamic_library_path"
		return !needed || strings.ContainsAny(value, "=\n")
	})
	if libraries, has := options["shared_preload_libraries"]; has {
		options["shared_preload_libraries"] = strings.ReplaceAll(libraries, `"`, "") // the flag's parser would take the last quote
	}
	return options
}

// clientOptions are pg_hba.conf and pg_ident.conf.
func clientOptions(given map[string]string) map[string]string {
	options := Options(given)
	maps.DeleteFunc(options, func(name, _ string) bool { return name != parameters.Rules && name != parameters.UserMaps })
	return options
}

// settingsChecks say what of a user's wishes does not hold. None keeps a copy from taking over.
func settingsChecks(ctx context.Context, conn *pgx.Conn, set driver.Dataset) ([]driver.Check, error) {
	var everySetting bool
	var slots, unready string
	err := conn.QueryRow(ctx, `SELECT current_setting('tripod_guard.takes', true) IS NOT NULL, coalesce(string_agg(slot_name, ', ' ORDER BY slot_name), '')
		FROM pg_replication_slots s WHERE slot_type = 'logical' AND NOT temporary AND NOT pg_is_in_recovery() AND slot_name !~ '^(tripod_move|pg_[0-9]+_sync)_'
		AND NOT coalesce((to_jsonb(s)->'failover')::boolean AND current_setting('sync_replication_slots', true)::boolean, false)`).Scan(&everySetting, &slots)
	if err != nil {
		return nil, err
	}
	// A standby keeps its copy of a slot as temporary until the consumer has passed the standby's oldest WAL and rows.
	err = conn.QueryRow(ctx, `SELECT coalesce(string_agg(slot_name, ', ' ORDER BY slot_name), '') FROM pg_replication_slots s
		WHERE pg_is_in_recovery() AND (to_jsonb(s)->'synced')::boolean AND (temporary OR to_jsonb(s)->>'invalidation_reason' IS NOT NULL)`).Scan(&unready)
	if err != nil {
		return nil, err
	}
	given, logical := driver.Check{Name: "Parameters", Advisory: true}, driver.Check{Name: "LogicalSlots", Advisory: true}
	options, leftOut := parameters.Options(set.Parameters)
	maps.DeleteFunc(options, func(name, _ string) bool { return everySetting || slices.Contains(ofEveryGuard, name) })
	switch {
	case leftOut != nil:
		given.Problem = fmt.Sprintf("a parameter of the Dataset is invalid and is ignored: %s. To edit the parameters, run kubectl -n %s edit dset %s",
			strings.ReplaceAll(leftOut.Error(), "\n", "; "),
			set.Namespace, set.Name)
	case len(options) > 0:
		given.Problem = "tripod-guard in the database pod is " +
			"too old to apply " + strings.Join(slices.Sorted(maps.Keys(options)), ", ") + ": update the tripod-guard image in " +
			"the StatefulSet"
	}
	if slots != "" {
		logical.Problem = "a switchover or failover would lose the logical replication slots " + slots +
			". To keep a slot, run PostgreSQL 17 with sync_replication_slots, and create the slot with the failover option"
	}
	if unready != "" {
		logical.Problem = "a move to this standby would lose the logical replication slots " + unready +
			", because it has not synchronized them yet. Check that their consumers are running"
	}
	return []driver.Check{given, logical, certificateCheck(conn)}, nil
}

// certificateCheck finds a standby's old certificate before clients do.
func certificateCheck(conn *pgx.Conn) driver.Check {
	c := driver.Check{Name: "Certificate", Advisory: true}
	if secured, ok := conn.PgConn().Conn().(*tls.Conn); ok {
		if end := secured.ConnectionState().PeerCertificates[0].NotAfter; time.Until(end) < certificateWarning {
			c.Problem = "the database's TLS certificate expires on " + end.UTC().Format(time.DateOnly) + ": renew it in its Secret"
		}
	}
	return c
}
