package postgresql

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/guardclient"
	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/failover/internal/pginspection"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Names of checks that alert rules or the hub refer to.
const (
	checkRoom      = "Room"
	checkArchiving = "WALArchiving"
	// A replica that fails checkCollation is no promotion target.
	checkCollation = "Collation"
	// checkCollationPending exists only while a server has not been inspected since its start.
	checkCollationPending = "CollationPending"
)

// guardChecks are the checks that a guard's status answers; an older guard's answers none.
func guardChecks(set driver.Dataset, status *agentv1.GuardStatus, databaseBytes int64, low []pginspection.Volume) []driver.Check {
	facts := status.GetSettings()
	if facts == nil {
		return nil
	}
	settings := driver.Check{Name: "Settings"}
	switch {
	case facts.GetRefusal() != "":
		settings.Problem = fmt.Sprintf("PostgreSQL is not running with the requested settings (%s). Check the database pod's log, "+
			"and correct the Dataset's parameters with kubectl -n %s edit dset %s",
			facts.GetRefusal(), set.Namespace, set.Name)
	case facts.GetBelowPrimary():
		settings.Problem = "WAL replay has stopped because a setting such as max_connections is higher on the primary than on this standby. " +
			"The standby will restart with the primary's values"
	}
	return []driver.Check{settings, roomCheck(status.GetVolumeBytes(), status.GetFreeBytes(), databaseBytes, low)}
}

// commitModuleCheck applies to a primary that waits for a standby. The guard gives a reason only while the running server
// lacks the module, so a restart with the module passes the check within the same epoch.
func commitModuleCheck(o *driver.Observation) []driver.Check {
	if o.Role != driver.RolePrimary || o.Answers == nil || len(o.Acknowledges)+len(o.Quorum) == 0 {
		return nil
	}
	c := driver.Check{Name: traits.CommitModuleCheck, Advisory: true}
	if o.Answers.Reason != "" {
		c.Problem = "clients can skip or cancel the wait for the synchronous standby, because PostgreSQL runs without tripod-guard's module (" +
			o.Answers.Reason + "). Use PostgreSQL 15 to 18 with a tripod-guard image that has the module, and restart the database"
	}
	return []driver.Check{c}
}

// foreignStandbyCheck exists only while it fails.
func foreignStandbyCheck(standbys []standby) []driver.Check {
	i := slices.IndexFunc(standbys, standby.isForeign)
	if i < 0 {
		return nil
	}
	return []driver.Check{{Name: traits.DataSafetyCheck, Advisory: true, Problem: fmt.Sprintf("a replication client of role %q uses the application_name %q, "+
		"so it can confirm commits that the standby in that cluster lacks. Give that client another application_name", standbys[i].foreignUser, standbys[i].name)}}
}

// roomCheck covers the data volume, and in low the file systems of pg_wal and of the tablespaces.
func roomCheck(volume, free, database int64, low []pginspection.Volume) driver.Check {
	c := guardclient.RoomCheck(volume, free, database)
	if len(low) > 0 && (c.Problem == "" || c.Advisory) {
		c.Problem, c.Advisory = lowVolumeProblem(low[0]), false
	}
	return c
}

func lowVolumeProblem(v pginspection.Volume) string {
	least := size(pginspection.MinimumFree(v.Size))
	if v.Link == "pg_wal" {
		return fmt.Sprintf("the WAL volume at %s has less than %s free. Expand the volume, "+
			"and check whether the archive command or a replication slot retains WAL",
			v.Path, least)
	}
	return fmt.Sprintf("the tablespace at %s has less than %s free: enlarge its volume", v.Path, least)
}

// connectionsCheck asks whether a standby and a client could connect to the copy.
func connectionsCheck(ctx context.Context, conn *pgx.Conn, set driver.Dataset) (driver.Check, error) {
	const forABaseCopy, fewClients = 2, 5
	c := driver.Check{Name: "Connections"}
	var senders, clients, raised int
	err := conn.QueryRow(ctx, `SELECT current_setting('max_wal_senders')::int - count(*) FILTER (WHERE backend_type = 'walsender'),
		current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int - count(*) FILTER (WHERE backend_type = 'client backend'),
		(SELECT coalesce(max(setting::int), 0) FROM pg_settings WHERE name = 'max_connections' AND source = 'command line' AND NOT pg_is_in_recovery())
		FROM pg_stat_activity`).Scan(&senders, &clients, &raised)
	switch {
	case senders < forABaseCopy:
		c.Problem = noSenders
	case clients < fewClients:
		c.Problem, c.Advisory = "nearly all connections are in use: reduce the clients' connection pools, or raise the parameter max_connections", true
	case raised > 0:
		c.Problem, c.Advisory = fmt.Sprintf("max_connections is %d, inherited from the former primary. To apply the lower value that the Dataset configures, "+
			"delete the database pod in cluster %s, which pauses writes",
			raised, set.Cluster), true
	}
	return c, err
}

const noSenders = "too few walsenders are free for a standby to reconnect: stop backups or other clients listed in pg_stat_replication"
