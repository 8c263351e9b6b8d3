package postgresql

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover/internal/pginspection"
	"tripod.dev/tripod/internal/retry"
	"tripod.dev/tripod/internal/sqlquote"
)

const (
	// The libraries change only with a restart, which is inspected at once. Later inspections find
	// new databases and indexes. While a finding is recent they are more frequent, so that a fix
	// shows soon.
	collationInterval      = time.Minute
	collationRetryInterval = 2 * time.Second
	// collationIdleFactor keeps the inspection of many databases below 5 % of the time.
	collationIdleFactor = 20
	// collationTimeout bounds the inspection of one database.
	collationTimeout = 30 * time.Second
	// maxMismatches bounds the size of the report.
	maxMismatches = 100
)

// listDatabases leaves out templates, because a session would make CREATE DATABASE wait, and
// databases that an interrupted DROP DATABASE has left invalid.
const listDatabases = `SELECT json_build_object('serverStart', ` + pginspection.ServerStartSQL + `, 'databases', json_agg(datname ORDER BY datname))
FROM pg_database WHERE datallowconn AND NOT datistemplate AND datconnlimit <> -2`

// findMismatches compares the database's default collation, and every other collation that an
// object uses. The C locales sort by code point in every library. An index also depends on the
// collations in its expressions and its predicate, which only their node trees name.
const findMismatches = `WITH used AS MATERIALIZED (
	SELECT oid, collname, collprovider, collcollate, collversion FROM pg_collation WHERE collprovider <> 'd'
	AND oid IN (SELECT attcollation FROM pg_attribute UNION SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass)
), versions(oid, name, provider, locale, recorded, actual) AS (
	SELECT (SELECT oid FROM pg_collation WHERE collprovider = 'd'), 'default'::name, datlocprovider, datcollate, datcollversion, pg_database_collation_actual_version(oid)
	FROM pg_database WHERE datname = current_database()
	UNION ALL SELECT oid, collname, collprovider, collcollate, collversion, pg_collation_actual_version(oid) FROM used
)
SELECT coalesce(json_agg(json_build_object('database', current_database(), 'collation', name,
	'recorded', coalesce(recorded, 'none'), 'actual', coalesce(actual, 'none'),
	'indexed', EXISTS (SELECT FROM pg_index WHERE v.oid = ANY (indcollation) OR concat(indexprs, indpred) ~ (':inputcollid ' || v.oid || ' '))
		OR EXISTS (SELECT FROM pg_partitioned_table WHERE v.oid = ANY (partcollation) AND partstrat = 'r')) ORDER BY name, oid), '[]')
FROM versions v WHERE recorded IS DISTINCT FROM actual AND NOT (provider = 'c' AND locale ~* '^(C|POSIX)(\.|$)')`

// missingLocale is in PostgreSQL's error when a database's locale is not installed.
const missingLocale = "database locale is incompatible with operating system"

// watchCollations keeps u.collations current until ctx ends. A failed inspection keeps the last
// result, which is still valid for the running server's libraries.
func (u *upkeep) watchCollations(ctx context.Context) {
	inspected, changed := false, time.Now()
	for {
		began := time.Now()
		result, err := u.inspectCollations(ctx)
		switch {
		case err == nil:
			if last := u.collations.Swap(&result); !inspected || !slices.Equal(last.Mismatches, result.Mismatches) {
				inspected, changed = true, began
			}
		case !inspected:
			u.collations.Store(&pginspection.Collations{Error: err.Error()})
		}
		interval := collationInterval
		if err != nil || len(result.Mismatches) > 0 {
			interval = min(interval, max(collationRetryInterval, time.Since(changed)/4))
		}
		if retry.Sleep(ctx, max(interval, min(collationIdleFactor*time.Since(began), 10*collationInterval))) != nil {
			return
		}
	}
}

func (e *Engine) inspectCollations(ctx context.Context) (pginspection.Collations, error) {
	var server struct {
		ServerStart string
		Databases   []string
	}
	if err := e.queryJSON(ctx, "postgres", listDatabases, &server); err != nil {
		return pginspection.Collations{}, fmt.Errorf("cannot list the databases: %w", err)
	}
	var indexed, others []pginspection.Mismatch
	for _, database := range server.Databases {
		var found []pginspection.Mismatch
		if err := e.queryJSON(ctx, database, findMismatches, &found); err != nil {
			if !strings.Contains(err.Error(), missingLocale) {
				return pginspection.Collations{}, fmt.Errorf("cannot check the collation versions of database %q: %w", database, err)
			}
			found = []pginspection.Mismatch{{Database: database, Collation: "default", Actual: pginspection.Unavailable, Indexed: true}}
		}
		for _, m := range found {
			if m.Indexed {
				indexed = append(indexed, m)
			} else {
				others = append(others, m)
			}
		}
	}
	all := slices.Concat(indexed, others)
	return pginspection.Collations{ServerStart: server.ServerStart, Mismatches: all[:min(len(all), maxMismatches)]}, nil
}

// queryJSON decodes the single value of a query. It connects as a walsender, which works while
// clients hold every ordinary connection.
func (e *Engine) queryJSON(ctx context.Context, database, query string, result any) error {
	ctx, cancel := context.WithTimeout(ctx, collationTimeout)
	defer cancel()
	out, err := e.psql(ctx, "dbname="+sqlquote.ConnInfoValue(database)+" replication=database", query)
	if err != nil {
		return err
	}
	return json.Unmarshal(out, result)
}
