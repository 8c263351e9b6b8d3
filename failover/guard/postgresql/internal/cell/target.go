package cell

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/internal/sqlquote"
)

const (
	// maxErrors ends a move whose replication fails this often without progress. PostgreSQL would retry forever.
	maxErrors = 10
	// recoveryTime is how long replication must run without an error before it counts as working.
	recoveryTime = time.Second
)

// sourceOptions override the settings of the source's database that would end a long copy or change values.
const sourceOptions = "-c statement_timeout=0 -c lock_timeout=0 -c idle_in_transaction_session_timeout=0 -c idle_session_timeout=0 " +
	"-c default_transaction_read_only=off -c row_security=off -c role=none -c search_path=pg_catalog"

// target has the steps of the cell that receives slots.
type target struct{ *command }

// subscription is a row of subscription.sql.
type subscription struct {
	Connection              string
	Copied, Connected       bool
	CopyErrors, ApplyErrors int64
	// Applied is the source's WAL position of the last applied transaction.
	Applied string
	// CopyingRows counts the rows of the table copies that are under way.
	CopyingRows int64
}

// applyErrors follows the errors of the apply worker.
type applyErrors struct {
	applied string
	// before is the count when the worker last made progress. count was first seen at countedAt.
	before, count int64
	countedAt     time.Time
}

// checkStream returns nil while replication works. Otherwise it returns Pending, or refuses a move that cannot continue.
func (c target) checkStream(s subscription) error {
	e := &c.applyErrors
	if s.Applied != e.applied {
		e.applied, e.before = s.Applied, s.ApplyErrors
	}
	if s.ApplyErrors != e.count {
		e.count, e.countedAt = s.ApplyErrors, time.Now()
	}
	switch {
	case !s.Copied && s.CopyErrors >= maxErrors, s.ApplyErrors-e.before >= maxErrors:
		return refused("logical replication keeps failing: %s", c.cfg.Log.replicationError())
	case !s.Copied && s.CopyErrors > 0, time.Since(e.countedAt) < recoveryTime, !s.Connected && s.ApplyErrors > 0:
		return pending("logical replication has failed and is being retried: %s", c.cfg.Log.replicationError())
	case !s.Connected:
		return pending("logical replication has not connected to the source database yet")
	}
	return nil
}

// sealed reports whether the database already has all rows of the move.
func (c target) sealed() (bool, error) {
	if c.Move == nil || c.Move.To != c.Cell {
		return false, invalidCommand("wrongly treats cell %s as the target of a move", c.Cell)
	}
	return len(c.Move.Slots.Without(c.state.Complete)) == 0, nil
}

func (c target) subscription(ctx context.Context) (subscription, error) {
	if err := c.checkReplication(ctx); err != nil {
		return subscription{}, err
	}
	found, err := records[subscription](ctx, c.db, render("subscription.sql", nil), objectName(c.Move))
	if err != nil {
		return subscription{}, err
	}
	if len(found) == 0 {
		return subscription{}, interrupted("the move's logical replication subscription %s was dropped", objectName(c.Move))
	}
	return found[0], nil
}

func (c target) subscribe(ctx context.Context) error {
	if sealed, err := c.sealed(); sealed || err != nil {
		return err
	}
	if foreign := c.Move.Slots.Without(c.state.Ranges.OwnedBy(c.Move.From)); len(foreign) > 0 {
		return refused("its database does not list key slots %s as belonging to the source cell %s", foreign, c.Move.From)
	}
	connection, err := c.connectionString()
	if err != nil {
		return err
	}
	if c.state.Replication == nil {
		if err := c.createSubscription(ctx, connection); err != nil {
			return err
		}
	}
	s, err := c.subscription(ctx)
	if err != nil {
		return err
	}
	server, _ := c.sourceServer() // connectionString has returned its error
	if password, err := c.cfg.storedPassword(); err != nil {
		return err
	} else if password != c.Password || !strings.HasPrefix(s.Connection, server) {
		return interrupted("the primary of cell %s changed during the copy", c.Move.From)
	}
	if err := c.estimateRows(ctx, s); err != nil {
		return err
	}
	if !s.Copied {
		return cmp.Or(c.checkCopySlots(ctx, connection), c.checkStream(s), error(errWorking))
	}
	if err := c.checkStream(s); err != nil {
		return err
	}
	// The moving rows may refer to reference rows that are missing here.
	if _, waiting := c.references.check(c.command); len(waiting) > 0 {
		return unfinished{cellcommand.Pending, waiting}
	}
	// Both leave little to do while writes are paused.
	return cmp.Or(comparer(c).foldChanges(ctx), sequences(c).followSource(ctx))
}

// checkCopySlots refuses a copy that can never finish. PostgreSQL drops the replication slot of a table's copy before it commits the
// end of that copy. After a crash or a lost connection in between, it retries with the dropped slot forever, and counts no error.
func (c target) checkCopySlots(ctx context.Context, connection string) error {
	idleCopies := render("idle_copies.sql", nil)
	needed, err := column[string](ctx, c.db, idleCopies, objectName(c.Move))
	if err != nil || len(needed) == 0 {
		return err
	}
	remote, err := c.connectToSource(ctx, connection)
	if err != nil {
		return err
	}
	defer remote.close()
	missing, err := column[string](ctx, remote, "SELECT unnest($1::text[]) EXCEPT SELECT slot_name FROM pg_replication_slots", needed)
	if err != nil {
		return err
	}
	// A worker may have finished a table, and dropped its slot, since the first query.
	needed, err = column[string](ctx, c.db, idleCopies, objectName(c.Move))
	if slices.ContainsFunc(needed, func(slot string) bool { return slices.Contains(missing, slot) }) {
		return interrupted("the copy of a table was interrupted and lost its replication slot")
	}
	return err
}

// estimateRows uses PostgreSQL's statistics, which also count the cell's own inserts.
func (c target) estimateRows(ctx context.Context, s subscription) error {
	inserted, err := value[int64](ctx, c.db, `SELECT coalesce(sum(pg_stat_get_tuples_inserted(tgrelid)), 0)::bigint
		FROM pg_trigger WHERE tgname = 'tripod_cell_insert'`)
	if err != nil {
		return err
	}
	if c.insertedBefore == nil {
		c.insertedBefore = &inserted
	}
	c.response.Rows = max(0, inserted-*c.insertedBefore) + s.CopyingRows
	return nil
}

// keepalives are understood by libpq, but not by pgx.
const keepalives = " keepalives_idle=5 keepalives_interval=2 keepalives_count=3 tcp_user_timeout=10000"

// streamOptions ends the connection string of the subscription, and replaces its earlier options. The source's own wal_sender_timeout
// is meant for standbys. An apply worker answers only after it has applied everything in its socket, so it would lose its connection
// in every large transaction. The source sends a keepalive after half of its timeout, which therefore must not exceed the worker's.
func (c target) streamOptions(ctx context.Context) (string, error) {
	timeout, err := value[string](ctx, c.db, "SELECT current_setting('wal_receiver_timeout')")
	return fmt.Sprintf("%s options='%s -c wal_sender_timeout=%s'", keepalives, sourceOptions, timeout), err
}

// connectionString has an application name that no cluster can have, so the source never counts the target as a standby.
func (c target) connectionString() (string, error) {
	server, err := c.sourceServer()
	if err != nil {
		return "", err
	}
	authentication, err := c.authenticateSource("move-ca.crt")
	return fmt.Sprintf("%s passfile=%s user=%s %s application_name=%s connect_timeout=3 options='%s'",
		server, sqlquote.ConnInfoValue(c.cfg.Passfile), MoveUser, authentication, objectName(c.Move), sourceOptions), err
}

// sourceServer returns the part of a connection string that names the database to copy from.
func (c *command) sourceServer() (string, error) {
	host, port, err := net.SplitHostPort(c.SourceAddress)
	if err != nil || host == "" || strings.ContainsAny(host, "/@,") || c.Password == "" {
		return "", invalidCommand("lacks the password or a HOST:PORT address (got %q) of the database to copy from", c.SourceAddress)
	}
	return fmt.Sprintf("host=%s port=%s dbname=%s", sqlquote.ConnInfoValue(host), sqlquote.ConnInfoValue(port), sqlquote.ConnInfoValue(c.Database)), nil
}

func (c target) connectToSource(ctx context.Context, connection string) (remote conn, _ error) {
	config, err := pgx.ParseConfig(connection)
	if err != nil {
		return remote, err
	}
	config.Password = c.Password
	if remote.Conn, err = pgx.ConnectConfig(ctx, config); err != nil {
		return remote, pending("the primary cannot connect to the primary of cell %s at %s (%v)",
			c.Move.From, c.SourceAddress, err)
	}
	return remote, nil
}

func (c target) createSubscription(ctx context.Context, connection string) error {
	remote, err := c.connectToSource(ctx, connection)
	if err != nil {
		return err
	}
	defer remote.close()
	if err := c.cfg.storePassword(c.Password); err != nil {
		return err
	}
	options, err := c.streamOptions(ctx)
	if err != nil {
		return err
	}
	c.cfg.Log.forget()
	return c.beginReplication(ctx, func(all tables) error {
		if err := c.grantRows(ctx, all.oids()); err != nil {
			return err
		}
		version, err := value[int](ctx, c.db, "SELECT current_setting('server_version_num')::integer")
		if err != nil {
			return err
		}
		name := objectName(c.Move)
		if err := c.db.exec(ctx, render("subscribe.sql", map[string]any{"Name": name, "Connection": connection + options, "Version": version})); err != nil {
			return err
		}
		var oid, system int64
		if err := c.db.QueryRow(ctx, "SELECT oid::bigint, system_identifier FROM pg_subscription, pg_control_system() WHERE subname = $1", name).
			Scan(&oid, &system); err != nil {
			return err
		}
		return remote.exec(ctx, "INSERT INTO tripod_cell.subscribers VALUES ($1, $2) ON CONFLICT DO NOTHING", oid, system)
	})
}

func (c target) seal(ctx context.Context) error {
	sealed, err := c.sealed()
	if err == nil && !sealed {
		err = c.recordSeal(ctx)
	}
	if err == nil && c.response.Tables == nil {
		c.response.Tables, err = comparer(c).totals(ctx)
	}
	if err != nil {
		return err
	}
	return c.awaitReplicas(ctx)
}

// recordSeal drops the subscription in the same transaction, so no replica has both the seal and the subscription.
func (c target) recordSeal(ctx context.Context) error {
	marker, err := c.state.finalMarker(c.Move)
	if err != nil {
		return err
	}
	arrived, err := c.hasMarker(ctx, marker)
	if err != nil {
		return err
	}
	if !arrived && c.awaitingMarker != nil {
		return c.awaitingMarker
	}
	s, err := c.subscription(ctx)
	if err != nil {
		return err
	}
	if !s.Copied || !arrived {
		c.awaitingMarker = cmp.Or(c.checkStream(s), error(errWorking))
		return c.awaitingMarker
	}
	if err := sequences(c).followSource(ctx); err != nil {
		return err
	}
	next := c.state
	next.Complete = union(next.Complete, c.Move.Slots)
	return c.save(ctx, next, func() error {
		return cmp.Or(comparer(c).foldChanges(ctx), c.db.exec(ctx, render("unsubscribe.sql", objectName(c.Move))))
	})
}
