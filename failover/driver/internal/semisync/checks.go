package semisync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/driver/guardclient"
	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/internal/dbtls"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// schemaPause is the pause between two readings of the schema, as a multiple of the time that the
// last one took. That time grows with the number of tables.
const schemaPause = 50

// enginesCheck reports the tables that do not use InnoDB.
const enginesCheck = "Engines"

// inspection is what Maintain last found in a running copy.
type inspection struct {
	server, schema []driver.Check
	// bytes is the size of the InnoDB tables, by their statistics.
	bytes      int64
	nextSchema time.Time
}

func (d *Driver) inspected(set driver.Dataset) inspection {
	stored, _ := d.inspections.Load(set.Key())
	found, _ := stored.(inspection)
	return found
}

// checks are the copy's part of the preflight; status is nil while no guard is connected.
func (d *Driver) checks(set driver.Dataset, status *agentv1.GuardStatus) []driver.Check {
	if status == nil {
		return nil
	}
	found := d.inspected(set)
	settings, guardCheck := driver.Check{Name: "Settings"}, driver.Check{Name: traits.GuardCheck, Advisory: true}
	switch facts := status.GetSettings(); {
	case facts == nil: // only the guard of release 7db1377 sends none
		guardCheck.Problem = "this version of tripod-guard has a bug that can leave committed transactions missing on replicas. " +
			"Update the tripod-guard image in the StatefulSet, wait for the replicas to restart, and delete the primary's pod. " +
			"Run tripodctl verify before any switchover"
	case facts.GetRefusal() != "":
		settings.Problem = fmt.Sprintf("%s rejected a parameter, so it is not used (%s): correct it with kubectl -n %s edit dset %s",
			d.flavor.Product, facts.GetRefusal(), set.Namespace, set.Name)
	}
	room := guardclient.RoomCheck(status.GetVolumeBytes(), status.GetFreeBytes(), found.bytes)
	checks := []driver.Check{settings, guardCheck, room}
	if d.flavor.ChecksCrashes {
		checks = append(checks, crashRecoveryCheck(status.GetCrashCheck()))
	}
	return withEnginesAsHazard(slices.Concat(checks, guardclient.Checks(status), found.server, found.schema))
}

// withEnginesAsHazard makes a failed check Engines fail DataSafety too, so that the hub withdraws the condition Protected.
// An older guard reports no check DataSafety.
func withEnginesAsHazard(checks []driver.Check) []driver.Check {
	safety := slices.IndexFunc(checks, func(c driver.Check) bool { return c.Name == traits.DataSafetyCheck })
	if safety < 0 {
		safety, checks = len(checks), append(checks, driver.Check{Name: traits.DataSafetyCheck, Advisory: true})
	}
	if engines := slices.IndexFunc(checks, func(c driver.Check) bool { return c.Name == enginesCheck }); engines >= 0 {
		checks[safety].Problem = cmp.Or(checks[safety].Problem, checks[engines].Problem)
	}
	return checks
}

// inspect renews the checks that need SQL. Only the replication user can see the whole schema.
func (d *Driver) inspect(ctx context.Context, g *guardclient.Copy) error {
	set, primary := g.Call.Dataset, g.Status.GetMode() == guardclient.Primary
	found, source := d.inspected(set), g.Address
	if !primary {
		source = cmp.Or(g.Call.PrimaryAddress, source)
	}
	found.server = []driver.Check{d.credentialsCheck(ctx, set, source)}
	defer func() { d.inspections.Store(set.Key(), found) }()
	c, err := d.connect(ctx, set, server.Login{Address: g.Address, User: server.ReplicationUser})
	if err != nil {
		return err
	}
	defer c.Close()
	checks, err := d.flavor.serverChecks(ctx, c, set)
	if found.server = append(found.server, checks...); err != nil || time.Now().Before(found.nextSchema) {
		return err
	}
	began := time.Now()
	size, unsized := c.Row(ctx, "SELECT sum(clustered_index_size + sum_of_other_index_sizes) * @@innodb_page_size AS bytes FROM mysql.innodb_table_stats")
	if checks, err = d.flavor.schemaChecks(ctx, c, g.Options, primary); err == nil {
		found.bytes, found.schema, found.nextSchema = size.Int("bytes"), checks, time.Now().Add(schemaPause*time.Since(began))
	}
	return errors.Join(unsized, err)
}

// credentialsCheck asks whether the primary accepts the passwords of this cluster's Secret.
func (d *Driver) credentialsCheck(ctx context.Context, set driver.Dataset, primary string) driver.Check {
	check := driver.Check{Name: "Credentials"}
	for _, user := range []string{server.ReplicationUser, server.MonitorUser} {
		password, err := catalog.Password(ctx, d.secrets, set, passwordKeys[user])
		if err != nil {
			check.Problem = err.Error()
			return check
		}
		login := server.Login{Address: primary, User: user, Trust: dbtls.Trust{CA: guardclient.PeerCA(d.guards, set, primary)}}
		c, _, err := server.Connect(ctx, login, []string{password})
		if server.WrongPassword(err) {
			check.Problem = "the primary " + catalog.RefusesPassword(set, passwordKeys[user])
		}
		if err != nil {
			return check
		}
		c.Close()
	}
	return check
}

// serverChecks are Connections, Version and TimeZones.
func (f *Flavor) serverChecks(ctx context.Context, c *server.Client, set driver.Dataset) ([]driver.Check, error) {
	row, err := c.Row(ctx, `SELECT @@version AS version, EXISTS (SELECT 1 FROM mysql.time_zone_name) AS zones,
		@@max_connections AS connections, @@GLOBAL.max_user_connections AS for_clients`)
	connected, uncounted := c.Status(ctx, "Threads_connected")
	if err := errors.Join(err, uncounted); err != nil {
		return nil, err
	}
	const forAStandby = 4 // its receiver, its guard, its agent and a dump
	connections := driver.Check{Name: "Connections"}
	switch {
	case row.Int("connections")-connected.Int("Value") < forAStandby:
		connections.Problem = "the database has too few connections free for a standby to reconnect. Close client sessions, " +
			"or raise the parameter max_connections"
	case connected.Int("Value") >= row.Int("for_clients"):
		connections.Problem, connections.Advisory = "nearly all connections are in use: reduce the clients' connection pools, "+
			"or raise the parameter max_connections", true
	}
	zones := driver.Check{Name: "TimeZones", Advisory: true}
	if row.Int("zones") == 0 {
		zones.Problem = fmt.Sprintf("%s has no named time zones loaded: the image in cluster %s needs /usr/share/zoneinfo and %s",
			f.Product, set.Cluster, f.TimeZoneTool)
	}
	return []driver.Check{connections, f.VersionCheck(row["version"]), zones}, nil
}

// schemaChecks are Engines, DefaultCollation and Events. None of them holds up a promotion.
func (f *Flavor) schemaChecks(ctx context.Context, c *server.Client, options map[string]string, primary bool) ([]driver.Check, error) {
	var checks []driver.Check
	for _, s := range []struct {
		name, query, problem string
		args                 []any
	}{
		{enginesCheck, "SELECT concat(table_schema, '.', table_name) AS name" + server.UserTables + " AND engine <> 'InnoDB'",
			"only InnoDB tables are protected against data loss in a failover, and these tables use another engine: %s. Run ALTER TABLE ... " +
				"ENGINE = InnoDB on the primary", nil},
		{"DefaultCollation", `SELECT schema_name AS name FROM information_schema.SCHEMATA WHERE ? AND default_collation_name <> @@GLOBAL.collation_server
			AND schema_name NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema', 'tripod')`,
			"new tables in these databases do not use the collation in the parameter collation_server: %s. Run ALTER DATABASE ... COLLATE on the primary",
			[]any{options["collation_server"] != ""}},
		{"Events", f.ReplicaDisabledEvents,
			"these scheduled " + f.Product + " events do not run: %s. Tripod cannot tell whether they were enabled on the former primary. " +
				"For each event, run ALTER EVENT ... ENABLE or DISABLE",
			[]any{primary}},
	} {
		// A statement that waits for the standby keeps its locks, and sessions must not pile up behind it.
		rows, err := c.Rows(ctx, f.WithLockTimeout(s.query+" ORDER BY 1 LIMIT 4"), s.args...)
		if err != nil {
			return nil, fmt.Errorf("cannot run the health check %q: %w", s.name, err)
		}
		check := driver.Check{Name: s.name, Advisory: true}
		if len(rows) > 0 {
			check.Problem = fmt.Sprintf(s.problem, firstNames(rows))
		}
		checks = append(checks, check)
	}
	return checks, nil
}

// firstNames lists three names at most.
func firstNames(rows []server.Row) string {
	var names []string
	for _, row := range rows[:min(3, len(rows))] {
		names = append(names, row["name"])
	}
	if len(rows) > len(names) {
		return strings.Join(names, ", ") + " and more"
	}
	return strings.Join(names, ", ")
}
