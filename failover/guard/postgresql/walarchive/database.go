package walarchive

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/failover/guard/postgresql"
)

const (
	queryTimeout = 15 * time.Second
	// asMonitor makes the rest of a query's transaction commit without a standby, which only that role may do.
	asMonitor = "SET LOCAL synchronous_commit = local; SET LOCAL ROLE " + postgresql.MonitorUser + ";"
)

var (
	errNotRunning = errors.New("the archiver cannot connect to PostgreSQL")
	stanzaPattern = regexp.MustCompile(`^\d+-[a-z0-9]+$`)
)

// database is a superuser's session with the local replica. It is a walsender, so clients cannot use up its connection.
type database struct {
	conn    *pgconn.PgConn
	primary bool
	// position is how far the replica had flushed or replayed its WAL at the start of the session.
	position wal.LSN
	lineage
}

func (d *driver) socketDirectory() string { return filepath.Join(d.place.Volume, "run") }

func (d *driver) connect(ctx context.Context) (*database, error) {
	config, err := pgconn.ParseConfig("host=/ sslmode=disable user=postgres dbname=postgres target_session_attrs=any")
	if err != nil {
		return nil, err
	}
	config.Host, config.Port, config.ConnectTimeout = d.socketDirectory(), uint16(d.place.Port), queryTimeout
	config.RuntimeParams = parameters.Session()
	maps.Copy(config.RuntimeParams, map[string]string{"replication": "database", "application_name": "tripod-archiver", "log_statement": "none"})
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNotRunning, err)
	}
	db := &database{conn: conn}
	if err := db.identify(ctx); err != nil {
		db.close(ctx)
		return nil, fmt.Errorf("cannot read the replica's timeline: %w", err)
	}
	return db, nil
}

func (db *database) close(ctx context.Context) { _ = db.conn.Close(ctx) } // The socket is closed in any case.

// query runs statements in one transaction, and returns the rows of all of them. NULL is an empty string.
func (db *database) query(ctx context.Context, format string, args ...any) (rows [][]string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	results, err := db.conn.Exec(ctx, fmt.Sprintf(format, args...)).ReadAll()
	for _, result := range results {
		for _, values := range result.Rows {
			row := make([]string, len(values))
			for i, value := range values {
				row[i] = string(value)
			}
			rows = append(rows, row)
		}
	}
	return rows, err
}

// scan reads the first row of a query into as many targets as it is given.
func (db *database) scan(ctx context.Context, query string, targets ...any) error {
	rows, err := db.query(ctx, "%s", query)
	if err != nil {
		return err
	}
	if len(rows) == 0 || len(rows[0]) < len(targets) {
		return fmt.Errorf("the query %q returned no result", query)
	}
	for i, target := range targets {
		switch target := target.(type) {
		case *string:
			*target = rows[0][i]
		case *wal.LSN:
			*target, err = wal.ParseLSN(rows[0][i])
		default:
			_, err = fmt.Sscan(rows[0][i], target)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// identify asks for the role first. A primary's timeline cannot change afterwards, but a standby's can.
func (db *database) identify(ctx context.Context) error {
	var current int64
	var size uint64
	var text string
	if err := db.scan(ctx, "SELECT NOT pg_is_in_recovery(), current_setting('server_version_num')::int / 10000, bytes_per_wal_segment FROM pg_control_init()",
		&db.primary, &db.Version, &size); err != nil {
		return err
	}
	if err := db.scan(ctx, "IDENTIFY_SYSTEM", &db.System, &current, &db.position); err != nil {
		return err
	}
	if !db.primary { // A slot cannot advance to WAL that is only received.
		if err := db.scan(ctx, "SELECT pg_last_wal_replay_lsn()", &db.position); err != nil {
			return err
		}
	}
	if current > 1 {
		if err := db.scan(ctx, fmt.Sprint("TIMELINE_HISTORY ", current), new(string), &text); err != nil {
			return err
		}
	}
	history, err := wal.ParseHistory(text, current)
	db.SegmentSize = wal.LSN(size)
	var start wal.LSN
	for _, ended := range append(history.Ended, wal.End{Timeline: current}) {
		db.Timelines, start = append(db.Timelines, timeline{Number: ended.Timeline, Start: start}), ended.LSN
	}
	return err
}

// readStanzas reads the timelines' names. They are in a table, so that they reach the standbys with the WAL that they name.
func (db *database) readStanzas(ctx context.Context) error {
	var exists bool
	if err := db.scan(ctx, "SELECT to_regclass('tripod.archived_timelines') IS NOT NULL", &exists); err != nil || !exists {
		return err
	}
	rows, err := db.query(ctx, asMonitor+"SELECT timeline, stanza FROM tripod.archived_timelines WHERE system = '%s'", db.System)
	stanzas := map[string]string{}
	for _, row := range rows {
		if !stanzaPattern.MatchString(row[1]) {
			return fmt.Errorf("the table tripod.archived_timelines has the invalid name %q. Delete that row", row[1])
		}
		stanzas[row[0]] = row[1]
	}
	for i, t := range db.Timelines {
		db.Timelines[i].Stanza = stanzas[strconv.FormatInt(t.Number, 10)]
	}
	return err
}

// nameTimelines gives a stanza to each timeline of the primary that has none.
func (db *database) nameTimelines(ctx context.Context) error {
	var rows []string
	for _, t := range db.Timelines {
		if t.Stanza == "" {
			rows = append(rows, fmt.Sprintf("('%s', %d, '%[2]d-%.12s')", db.System, t.Number, strings.ToLower(rand.Text())))
		}
	}
	if len(rows) == 0 {
		return nil
	}
	// The lock makes the sessions of several stores create the table one after the other.
	if _, err := db.query(ctx, asMonitor+`LOCK tripod.lineage IN SHARE UPDATE EXCLUSIVE MODE;
		CREATE TABLE IF NOT EXISTS tripod.archived_timelines (system text, timeline bigint, stanza text NOT NULL, PRIMARY KEY (system, timeline));
		INSERT INTO tripod.archived_timelines VALUES %s ON CONFLICT DO NOTHING`, strings.Join(rows, ", ")); err != nil {
		return fmt.Errorf("cannot record the timeline in the table tripod.archived_timelines: %w", err)
	}
	return db.readStanzas(ctx)
}
