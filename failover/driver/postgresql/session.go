package postgresql

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/driver/guardclient"
	"tripod.dev/tripod/failover/driver/internal/eta"
)

// Users, keys of the credentials Secret, and the database that tripod's own
// schema is in; failover/guard/postgresql makes them.
const (
	monitorUser      = "tripod_monitor"
	monitorPassword  = "monitor-password"
	replicationUser  = "tripod_replication"
	replicationKey   = "replication-password"
	maintenance      = "postgres"
	statementTimeout = "5s"
	connectTimeout   = 2 * time.Second
	// askingTimeout bounds the questions to a source, and its checkpoint.
	askingTimeout      = 30 * time.Minute
	observationTimeout = 1500 * time.Millisecond
	// tooManyConnections is PostgreSQL's code for it.
	tooManyConnections = "53300"
)

// session is one connection, used by one call at a time.
type session struct {
	mu      sync.Mutex
	address string
	conn    *pgx.Conn
	noted   string // see noteAnswers
	flushed string // see commitsHang
	replay  eta.Estimator
	sends   map[string]*eta.Estimator // by receiver
	stalls  map[string]stall          // by standby
}

type sessions struct {
	mu   sync.Mutex
	open map[string]*session
}

func (s *sessions) of(key string) *session {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open[key] == nil {
		s.open[key] = &session{}
	}
	return s.open[key]
}

// drop forgets a connection, so that the next use makes a new one.
func (s *sessions) drop(key string) {
	c := s.of(key)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closeLocked()
}

func (s *sessions) closeAll() {
	s.mu.Lock()
	open := s.open
	s.open = map[string]*session{}
	s.mu.Unlock()
	for _, c := range open {
		c.mu.Lock()
		c.closeLocked()
		c.mu.Unlock()
	}
}

func (s *session) closeLocked() {
	if s.conn == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	_ = s.conn.Close(ctx)
	s.conn = nil
}

// dialer makes connections to copies with the passwords of their Secrets.
type dialer struct {
	hosts    guardclient.Hosts
	secrets  Secrets
	sessions sessions

	passwords catalog.RecentPasswords
}

// withSession runs f on the kept connection to this copy. A connection on which
// anything failed is not used again.
func (d *dialer) withSession(ctx context.Context, set driver.Dataset, address string, f func(*session) error) error {
	s := d.sessions.of(set.Key())
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn != nil && (s.conn.IsClosed() || s.address != address) {
		s.closeLocked()
	}
	if s.conn == nil {
		conn, err := d.connect(ctx, set, address)
		if err != nil {
			return err
		}
		s.conn, s.address = conn, address
	}
	err := f(s)
	if err != nil {
		s.closeLocked()
	}
	return err
}

func (d *dialer) connect(ctx context.Context, set driver.Dataset, address string) (*pgx.Conn, error) {
	conn, err := d.open(ctx, set, address, asMonitor)
	if full(err) {
		return d.connectAside(ctx, set, address)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot connect to %s: %w", address, err)
	}
	return conn, nil
}

// connectAside is for a database whose clients have taken every connection: commits that
// wait for a standby keep theirs, and without the agent that standby would not come back.
// Log senders have slots of their own, and run SQL as well.
func (d *dialer) connectAside(ctx context.Context, set driver.Dataset, address string) (*pgx.Conn, error) {
	conn, err := d.open(ctx, set, address, asSender)
	if full(err) {
		return nil, fmt.Errorf("cannot connect to %s, because all client connections and all walsenders are in use (max_wal_senders). Close some connections: %w",
			address, err)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot connect to %s. All client connections are in use, and the fallback to a replication connection failed: %w", address, err)
	}
	if _, err := conn.Exec(ctx, "SET ROLE "+monitorUser); err != nil {
		hangUp(conn)
		return nil, fmt.Errorf("cannot query %s, because all client connections are in use. "+
			"The fallback (user %s with SET ROLE %s) requires a newer tripod-guard image: %w",
			address, replicationUser, monitorUser, err)
	}
	return conn, nil
}

// full is true when a database has no connection left of the kind that was asked for.
func full(err error) bool {
	var refused *pgconn.PgError
	return errors.As(err, &refused) && refused.Code == tooManyConnections
}

// prove writes who the primary is: the lineage that a returning primary reads,
// and the probe. It does not wait for standbys.
func (s *session) prove(ctx context.Context, c driver.Call) error {
	tx, err := s.conn.Begin(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback(ctx) }()
	for _, statement := range []string{
		"SET LOCAL synchronous_commit = local",
		"SET LOCAL statement_timeout = '" + statementTimeout + "'",
	} {
		if _, err := tx.Exec(ctx, statement); err != nil {
			return err
		}
	}
	timeline, err := writtenTimeline(ctx, tx)
	if err != nil {
		return err
	}
	if c.Primary == c.Dataset.Cluster {
		if err := claim(ctx, tx, timeline, c); err != nil {
			return err
		}
	}
	if _, err := tx.Exec(ctx, `INSERT INTO tripod.probe (cluster, epoch, at) VALUES ($1, $2, now())
		ON CONFLICT (cluster) DO UPDATE SET epoch = excluded.epoch, at = excluded.at`,
		c.Dataset.Cluster, c.Epoch); err != nil {
		return err
	}
	return tx.Commit(ctx)
}

// claim writes that this cluster began the timeline it writes. What another one
// began reaches a copy with the log of that timeline alone; so a copy that holds
// such a row and was promoted to the same number has lost sight of that log.
func claim(ctx context.Context, tx pgx.Tx, timeline int64, c driver.Call) error {
	var began string
	err := tx.QueryRow(ctx, `INSERT INTO tripod.lineage (timeline, epoch, cluster, at) VALUES ($1, $2, $3, now())
		ON CONFLICT (timeline) DO UPDATE SET epoch = greatest(tripod.lineage.epoch, excluded.epoch) RETURNING cluster`,
		timeline, c.Epoch, c.Dataset.Cluster).Scan(&began)
	if err == nil && began != c.Dataset.Cluster {
		err = fmt.Errorf("this replica's timeline %d conflicts with a timeline of the same number that cluster %s started in a separate promotion. "+
			"Their data may differ, so compare both replicas manually: %w",
			timeline, began, driver.ErrRefused)
	}
	return err
}

type querier interface {
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

// writtenTimeline is the timeline that a primary writes now; pg_control names
// it only after the next checkpoint.
func writtenTimeline(ctx context.Context, q querier) (int64, error) {
	var segment string
	if err := q.QueryRow(ctx, "SELECT pg_walfile_name(pg_current_wal_lsn())").Scan(&segment); err != nil {
		return 0, err
	}
	if len(segment) < 8 {
		return 0, fmt.Errorf("cannot determine the timeline, because PostgreSQL returned the invalid WAL file name %q", segment)
	}
	return strconv.ParseInt(segment[:8], 16, 64)
}

// parseStandbys reads from synchronous_standby_names the standbys that every commit waits for. A
// quorum has none.
func parseStandbys(setting string) []string {
	method, list, found := strings.Cut(setting, "(")
	if !found || strings.HasPrefix(method, "ANY ") {
		return nil
	}
	var names []string
	for name := range strings.SplitSeq(strings.TrimSuffix(list, ")"), ",") {
		names = append(names, strings.Trim(strings.TrimSpace(name), `"`))
	}
	return names
}

// hangUp closes a connection, without waiting for a database that no longer answers.
func hangUp(conn interface {
	Close(ctx context.Context) error
}) {
	closing, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	_ = conn.Close(closing)
}

// replication runs commands of the replication protocol on a connection of its
// own; only the replication user may.
func (d *dialer) replication(ctx context.Context, set driver.Dataset, address string, f func(*pgconn.PgConn) error) error {
	conn, err := d.open(ctx, set, address, asSender)
	if err != nil {
		return fmt.Errorf("cannot connect to %s for replication: %w", address, err)
	}
	defer hangUp(conn)
	return f(conn.PgConn())
}
