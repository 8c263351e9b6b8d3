package mysql

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/mysql/gtidset"
	"tripod.dev/tripod/internal/sqlquote"
)

var versionPattern = regexp.MustCompile(`^8\.([04])\.(\d+)`)

// checkVersion requires read-only schemas, which MySQL 8.0.22 introduced.
func checkVersion(version string) error {
	if found := versionPattern.FindStringSubmatch(version); found != nil {
		if patch, _ := strconv.Atoi(found[2]); found[1] == "4" || patch >= 22 {
			return nil
		}
	}
	return fmt.Errorf("the source runs version %s, but an import requires Oracle MySQL 8.0 (8.0.22 or later) or 8.4. "+
		"Upgrade an older MySQL first. For MariaDB, stop the writes and load a dump instead", version)
}

// check returns the problems that it has found.
type check func(context.Context) ([]string, error)

// checker has the checks.
type checker struct{ *operation }

func requireAll(ctx context.Context, summary string, checks ...check) error {
	var problems []string
	for _, check := range checks {
		found, err := check(ctx)
		if err != nil {
			return err
		}
		problems = append(problems, found...)
	}
	return workflow.Refusal(summary, problems)
}

// precheck runs before the copy. The permissions come first, because they decide what the other checks can see.
func (o *operation) precheck(ctx context.Context) error {
	const summary = "the database cannot be imported"
	c := checker{o}
	if err := cmp.Or(runScript(ctx, o.pod, &scriptLog{}, "check"), requireAll(ctx, summary, c.permissions)); err != nil {
		return err
	}
	if err := requireAll(ctx, summary, c.sourceState, c.compatibility, c.history(position{}), c.emptyTarget, c.events, c.definers, c.references,
		c.timeZone, c.dumpedValues, c.generatedValues); err != nil {
		return err
	}
	accounts, err := targetDatabase{o}.writers(ctx)
	if len(accounts) > 0 {
		o.printf("During the copy, these accounts of the Dataset are locked and disconnected: %s.", strings.Join(accounts, ", "))
	}
	return cmp.Or(err, c.warnAboutSQLMode(ctx))
}

// warnAboutSQLMode names a difference that does not affect the import, but changes the results of the clients' statements.
func (c checker) warnAboutSQLMode(ctx context.Context) error {
	source, sourceErr := c.source.value(ctx, "@@GLOBAL.sql_mode")
	target, targetErr := c.target.value(ctx, "@@GLOBAL.sql_mode")
	err := cmp.Or(sourceErr, targetErr)
	if err == nil && source != target {
		c.printf("Warning: sql_mode is %q on the source, and %q in the Dataset. Server settings are not imported.", source, target)
	}
	return err
}

// checkServers fails unless an import in the phase Following can continue.
func (o *operation) checkServers(ctx context.Context) error {
	c := checker{o}
	return requireAll(ctx, "the import cannot continue", c.permissions, c.sourceState, c.compatibility, c.history(o.Snapshot), c.readOnlyTarget)
}

func (c checker) permissions(ctx context.Context) ([]string, error) {
	grants, err := c.source.column(ctx, "SHOW GRANTS")
	return missingGrants(grants, c.source.database), err
}

// missingGrants interprets the output of SHOW GRANTS, which includes the privileges of active roles.
func missingGrants(grants []string, database string) (problems []string) {
	var account string
	held := map[string][]string{}
	for _, grant := range grants {
		privileges, rest, _ := strings.Cut(strings.TrimPrefix(grant, "GRANT "), " ON ")
		if scope, to, found := strings.Cut(rest, ".* TO "); found {
			account = strings.TrimSuffix(to, " WITH GRANT OPTION")
			held[scope] = append(held[scope], strings.Split(strings.ReplaceAll(privileges, ", ", ","), ",")...)
		}
	}
	require := func(scope string, granted []string, wanted ...string) {
		wanted = slices.DeleteFunc(wanted, func(p string) bool { return slices.Contains(granted, p) || slices.Contains(granted, "ALL PRIVILEGES") })
		if len(wanted) > 0 {
			problems = append(problems, fmt.Sprintf("the source's account lacks privileges. Run: GRANT %s ON %s.* TO %s", strings.Join(wanted, ", "), scope, account))
		}
	}
	if slices.Contains(held["*"], "SELECT") {
		held["*"] = append(held["*"], "SHOW_ROUTINE")
	}
	require("*", held["*"], "REPLICATION SLAVE", "REPLICATION CLIENT", "PROCESS", "SHOW_ROUTINE")
	pattern := sqlquote.MySQLIdentifier(escapeWildcards(database))
	require(pattern, slices.Concat(held["*"], held[sqlquote.MySQLIdentifier(database)], held[pattern]),
		"SELECT", "SHOW VIEW", "TRIGGER", "EVENT", "LOCK TABLES", "ALTER")
	return problems
}

func (c checker) sourceState(ctx context.Context) ([]string, error) {
	problems, err := c.source.column(ctx, c.source.sql("source_problems"))
	binlog, binlogErr := c.source.binlogStatus(ctx)
	only, ignored := binlog["Binlog_Do_DB"], binlog["Binlog_Ignore_DB"]
	if only != "" || ignored != "" {
		problems = append(problems, "the source's binlog may omit changes. Remove its options binlog-do-db and binlog-ignore-db")
	}
	channels, channelsErr := c.source.rows(ctx, "SHOW REPLICA STATUS")
	if slices.ContainsFunc(channels, func(r row) bool { return r["Replica_SQL_Running"] == "Yes" }) {
		problems = append(problems, "the source replicates from another server, whose writes a cutover cannot stop. Import from the primary, or run STOP REPLICA")
	}
	readOnly, readOnlyErr := c.source.isReadOnly(ctx)
	if readOnly {
		problems = append(problems, "the source's database is read-only. Unless another import has already moved it, run: "+c.source.openStatement())
	}
	return problems, cmp.Or(err, binlogErr, channelsErr, readOnlyErr)
}

func (c checker) compatibility(ctx context.Context) (problems []string, err error) {
	const query = "SELECT left(@@version, 3) AS series, @@lower_case_table_names AS lowercase"
	target, targetErr := c.target.row(ctx, query)
	source, sourceErr := c.source.row(ctx, query)
	if source["series"] > target["series"] {
		problems = append(problems, fmt.Sprintf("the source runs MySQL %s, and the Dataset %s. Give the Dataset a newer image", source["series"], target["series"]))
	}
	if source["lowercase"] != target["lowercase"] {
		problems = append(problems, fmt.Sprintf("the source has lower_case_table_names = %s. Create the Dataset with that value in its parameter my.cnf",
			source["lowercase"]))
	}
	return problems, cmp.Or(targetErr, sourceErr)
}

// history returns a check that the source will not reuse a GTID that the target has applied, or one of the snapshot, which is
// the zero value before the copy. The applier would skip the former, and the cutover would not wait for the latter.
func (c checker) history(snapshot position) check {
	return func(ctx context.Context) (problems []string, err error) {
		// The target is read first, because it continues to receive transactions.
		executed, executedErr := c.target.value(ctx, "@@GLOBAL.gtid_executed")
		logged, loggedErr := c.source.loggedGTIDs(ctx)
		uuid, uuidErr := c.source.value(ctx, "@@server_uuid")
		received, receivedErr := gtidset.Parse(executed)
		copied, copiedErr := gtidset.Parse(snapshot.GTIDs)
		kept, err := gtidset.Parse(logged)
		switch {
		case !kept.Contains(received.OfServer(uuid)):
			problems = append(problems, "the source has lost transactions that the Dataset received from it, and would reuse their GTIDs. Import into a new Dataset")
		case snapshot.ServerUUID != "" && snapshot.ServerUUID != uuid:
			problems = append(problems, "the source is not the server that was copied, for example after a failover. "+startOver)
		case !kept.Contains(copied):
			problems = append(problems, "the source has lost transactions that were copied, or its binlog was reset, and it would reuse their GTIDs. "+startOver)
		}
		return problems, cmp.Or(executedErr, loggedErr, uuidErr, receivedErr, copiedErr, err)
	}
}

func (c checker) readOnlyTarget(ctx context.Context) (problems []string, err error) {
	closed, err := c.target.isReadOnly(ctx)
	if !closed {
		problems = append(problems, "the database in the Dataset was dropped or made writable. "+startOver)
	}
	return problems, err
}

func (c checker) emptyTarget(ctx context.Context) (problems []string, err error) {
	for _, other := range c.others {
		if other.Phase != workflow.Completed {
			problems = append(problems, fmt.Sprintf("the Dataset is importing database %q. Complete or abort that import first", other.Source.Database))
		}
	}
	used, err := c.target.isTrue(ctx, c.target.sql("has_objects"))
	if used && c.Phase == "" {
		problems = append(problems, fmt.Sprintf("database %q is not empty in the Dataset. Use a new Dataset, or drop that database", c.target.database))
	}
	return problems, err
}

func (c checker) definers(ctx context.Context) (problems []string, err error) {
	accounts, targetErr := c.target.column(ctx, "SELECT concat(user, '@', host) AS account FROM mysql.user")
	definers, err := c.source.rows(ctx, c.source.sql("definers"))
	for _, d := range definers {
		if !slices.Contains(accounts, d["account"]) {
			problems = append(problems, fmt.Sprintf("%s has the definer %s. Create that account in the Dataset, with its grants", d["example"], d["account"]))
		}
	}
	return problems, cmp.Or(targetErr, err)
}

// events refuses enabled events. A copied event would write to the target, and an event that is due in a read-only
// schema ends that server's scheduler for all databases.
func (c checker) events(ctx context.Context) (problems []string, err error) {
	events, err := c.source.rows(ctx, "SELECT event_name AS name, definer AS account FROM information_schema.EVENTS "+
		"WHERE status = 'ENABLED' AND event_schema = "+sqlquote.MySQLLiteral(c.source.database))
	for _, e := range events {
		problems = append(problems, fmt.Sprintf("an event must not run during the copy or the cutover. As its definer %s, run on the source: ALTER EVENT %s DISABLE",
			e["account"], c.source.qualified(e["name"])))
	}
	return problems, err
}

func (c checker) clients(ctx context.Context) (problems []string, err error) {
	known, targetErr := c.target.column(ctx, "SELECT user FROM mysql.user")
	connected, err := c.source.column(ctx, "SELECT DISTINCT user FROM information_schema.PROCESSLIST WHERE db = "+sqlquote.MySQLLiteral(c.source.database))
	for _, user := range connected {
		if user != c.Source.User && user != "unauthenticated user" && !slices.Contains(known, user) {
			problems = append(problems, fmt.Sprintf("user %q is connected to the source. Create its account in the Dataset, or disconnect it", user))
		}
	}
	return problems, cmp.Or(targetErr, err)
}
