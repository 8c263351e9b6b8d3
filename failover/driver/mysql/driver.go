// Package mysql is the driver of Oracle MySQL 8.0 and 8.4. DESIGN.md explains its guarantees.
package mysql

import (
	"context"
	"strings"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/driver/internal/semisync"
	"tripod.dev/tripod/failover/internal/mysqlserver"
	"tripod.dev/tripod/internal/mysql/gtidset"
	"tripod.dev/tripod/internal/mysql/server"
)

// Entry is the driver's line in failover/driver/builtin.
func Entry() catalog.Entry {
	return flavor.Entry(func(a catalog.Agent) driver.Driver { return semisync.New(flavor, a.Guards, a.Secrets) })
}

var flavor = &semisync.Flavor{
	Name: mysqlserver.Name, Version: "8.0", Product: "MySQL",
	Options: mysqlserver.Options, CheckOption: mysqlserver.CheckOption,
	ReadState: readState, Transactions: gtidset.CountOf, SourcePrefix: "Rpl_semi_sync_source_",
	VersionCheck: versionCheck, TimeZoneTool: "mysql_tzinfo_to_sql",
	ReplicaDisabledEvents: `SELECT concat(event_schema, '.', event_name) AS name FROM information_schema.EVENTS
		WHERE ? AND status NOT IN ('ENABLED', 'DISABLED')`,
	WithLockTimeout: func(query string) string {
		return strings.Replace(query, "SELECT", "SELECT /*+ SET_VAR(lock_wait_timeout = 2) */", 1)
	},
}

func readState(ctx context.Context, c *server.Client) (semisync.State, error) {
	r, err := mysqlserver.ReadReplica(ctx, c)
	if err != nil || !r.Writable {
		return semisync.State{Position: positionOf(r.OnDisk()), Replication: r.Threads}, err
	}
	logged, err := mysqlserver.Logged(ctx, c)
	return semisync.State{Writable: true, Position: positionOf(logged), GTIDs: logged.String()}, err
}

// positionOf counts transactions. Each start of a primary adds a UUID, and so begins a timeline.
func positionOf(s gtidset.Set) driver.Position {
	return driver.Position{Text: s.Position(), Bytes: s.Count(), Timeline: s.Servers()}
}

func versionCheck(version string) driver.Check {
	check := driver.Check{Name: "Version"}
	if err := mysqlserver.CheckVersion(version); err != nil {
		check.Problem = err.Error()
	}
	return check
}
