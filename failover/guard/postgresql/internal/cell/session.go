package cell

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/internal/sqlquote"
)

const superuser = "postgres"

// outputSettings make every session of every cell print a value in the same way.
var outputSettings = map[string]string{
	"timezone": "UTC", "datestyle": "ISO", "intervalstyle": "postgres", "extra_float_digits": "3", "bytea_output": "hex", "lc_monetary": "C",
	"search_path": "pg_catalog",
}

// outputClauses returns outputSettings for the definition of a function.
func outputClauses() (clauses string) {
	for _, name := range slices.Sorted(maps.Keys(outputSettings)) {
		clauses += " SET " + name + " = " + sqlquote.PostgresLiteral(outputSettings[name])
	}
	return clauses
}

// commonSettings override those of the database's owner.
var commonSettings = map[string]string{
	"application_name": "tripod-cell", "role": "none", "synchronous_commit": "on", "row_security": "off", "jit": "off",
	"quote_all_identifiers": "off", "max_parallel_workers_per_gather": "0", "enable_tidscan": "on",
	"lock_timeout": "300ms", "client_connection_check_interval": "200ms",
}

var superuserSettings = map[string]string{
	// The guard's own DDL does not fire the event trigger of a move.
	"session_replication_role": "replica",
	// The deadlock check also cancels an autovacuum that holds a lock, so it must run before the lock timeout.
	"deadlock_timeout": "20ms",
	// Planning the catalog queries takes longer than running them.
	"plan_cache_mode": "force_generic_plan",
	// One statement contains a password.
	"log_statement": "none", "log_min_error_statement": "panic", "log_min_duration_statement": "-1", "log_min_duration_sample": "-1",
	"log_transaction_sample_rate": "0", "pgaudit.log": "none", "pg_stat_statements.track": "none",
}

func sessionSettings() map[string]string {
	settings := parameters.Session()
	maps.Copy(settings, outputSettings)
	maps.Copy(settings, commonSettings)
	return settings
}

func (cfg Config) connect(ctx context.Context, user, database string) (conn, error) {
	config, err := pgx.ParseConfig("host=/ user=" + user + " sslmode=disable target_session_attrs=any")
	if err != nil {
		return conn{}, err
	}
	config.Host, config.Port, config.Database = cfg.SocketDirectory, uint16(cfg.Port), database
	config.RuntimeParams = sessionSettings()
	if user == superuser {
		maps.Copy(config.RuntimeParams, superuserSettings)
	}
	c, err := pgx.ConnectConfig(ctx, config)
	return conn{c}, err
}

// session is the superuser's connection, and the progress that is valid only as long as that connection lasts. The
// superuser never queries a keyed table, because even planning a query can run functions of the table's owner.
type session struct {
	cfg      Config
	db       conn
	database string
	state    state

	// earlier are the transactions that may have entered a leaving slot without taking the move lock.
	earlier waitList
	// cleanup is the progress of Delete in this epoch.
	cleanup *cleanup
	// tablesMayBeRemoved is set by a new epoch. Within an epoch, a shorter list of tables may be a late command.
	tablesMayBeRemoved bool
	// position is the WAL position for which Close or Seal waits in this epoch.
	position string
	// recordedEpoch is what this session has written to the file that holds state.ReleasedEpoch.
	recordedEpoch int64
	// scan looks for rows of other cells before the first Sync.
	scan *task[[]string]
	// keyScan looks for invalid keys in tables that have no triggers yet. validKeys has the tables that have passed it.
	keyScan   *task[[]cellcommand.Finding]
	validKeys map[string]bool
	// schemaCopy is the work of Export or Import.
	schemaCopy *task[[]byte]
	misplaced  misplacedRows
	references references
	moveProgress
}

func (s *session) reset() {
	s.scan.stop()
	s.keyScan.stop()
	s.schemaCopy.stop()
	s.misplaced.scan.stop()
	s.references.stop()
	s.forgetMove()
	s.db.close()
	*s = session{cfg: s.cfg}
}

func (s *session) connectedTo(database string) bool {
	return s.database == database && !s.db.IsClosed()
}

// load reads the state, after connecting if necessary.
func (s *session) load(ctx context.Context, database string) (err error) {
	if s.connectedTo(database) {
		if err := s.readState(ctx); err == nil || !s.db.IsClosed() {
			return err
		}
	}
	s.reset()
	if s.db, err = s.cfg.connect(ctx, superuser, database); err != nil {
		return err
	}
	if err := s.db.exec(ctx, "SELECT pg_advisory_lock($1, 0)", sessionLock); err != nil {
		return err
	}
	if err := s.readState(ctx); err != nil {
		return err
	}
	s.database, s.validKeys = database, map[string]bool{}
	return nil
}

// checkSchemaOwners keeps the superuser from using objects that an application has created under Tripod's names.
func (s *session) checkSchemaOwners(ctx context.Context) error {
	foreign, err := column[string](ctx, s.db, `SELECT nspname::text FROM pg_namespace JOIN pg_roles r ON r.oid = nspowner
		WHERE NOT rolsuper AND (nspname = 'tripod_cell' OR nspname = 'tripod' AND rolname <> 'tripod_monitor')`)
	if len(foreign) > 0 {
		return refused("Tripod cannot set up the database for the KeySpace because another role has created the reserved schema %s. "+
			"Rename or drop that schema", foreign[0])
	}
	return err
}

func (s *session) readState(ctx context.Context) error {
	installed, err := value[bool](ctx, s.db, "SELECT to_regclass('tripod_cell.state') IS NOT NULL")
	if err := errors.Join(err, s.checkSchemaOwners(ctx)); err != nil {
		return err
	}
	var stored state
	var complete string
	if installed {
		err := s.db.QueryRow(ctx, "SELECT document, complete FROM tripod_cell.state").Scan(&stored, &complete)
		if err != nil && !errors.Is(err, pgx.ErrNoRows) {
			return err
		}
	}
	if stored.Complete, err = slots.Parse(complete); err != nil {
		return fmt.Errorf("the column \"complete\" of table tripod_cell.state must list key slots, such as 0-99,300-399 (%w)", err)
	}
	s.adopt(stored)
	return nil
}

// save commits a new state in one transaction with the changes that prepare makes. It replaces the ownership check only if
// necessary, because that costs a second commit and makes every application session plan the check again.
func (s *session) save(ctx context.Context, next state, prepare func() error) error {
	if !next.hasSameCheck(s.state) {
		next.Version++
	}
	document, err := json.Marshal(next)
	if err != nil {
		return err
	}
	err = s.db.transaction(ctx, func() error {
		if err := prepare(); err != nil {
			return err
		}
		if next.Version != s.state.Version {
			if err := s.replaceCheck(ctx, next); err != nil {
				return err
			}
		}
		return s.db.exec(ctx, render("state.sql", struct {
			state
			Document string
		}{next, string(document)}))
	})
	if err == nil {
		s.adopt(next)
	}
	return err
}

func (s *session) replaceCheck(ctx context.Context, next state) error {
	data := struct {
		state
		Unrestricted          slots.Set
		Keys, ReportKeys      []keyExpressions
		Transaction, Identity string
		Monitor               uint32
	}{state: next, Unrestricted: next.unrestricted(), Keys: expressionsForAllTypes(next.Scheme, "VALUE"),
		ReportKeys: expressionsForAllTypes(next.Scheme, "key")}
	err := s.db.QueryRow(ctx, "SELECT pg_current_xact_id()::text, tripod_cell.identity(), coalesce(to_regrole('tripod_monitor')::oid, 0)").
		Scan(&data.Transaction, &data.Identity, &data.Monitor)
	if err != nil {
		return err
	}
	return s.db.exec(ctx, render("access.sql", data))
}

// adopt discards the progress that a new state invalidates.
func (s *session) adopt(next state) {
	if !slices.Equal(next.Leaving, s.state.Leaving) {
		s.earlier = waitList{}
	}
	if next.Epoch != s.state.Epoch {
		s.cleanup, s.position = nil, ""
	}
	if !reflect.DeepEqual(next.Layout, s.state.Layout) {
		s.references.stop()
	}
	s.state = next
}
