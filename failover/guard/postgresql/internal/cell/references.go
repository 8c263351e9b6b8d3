package cell

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/internal/sqlquote"
)

const (
	// referenceInterval is how often a cell asks the reference cell for changes.
	referenceInterval = 500 * time.Millisecond
	// referenceGrace is how long copying may fail before that is a finding. It outlasts a failover of the reference cell.
	referenceGrace = time.Minute
)

// references serves the reference tables in the reference cell, and copies them in every other. The copies use no replication
// slot, so they continue after a failover of either cell.
type references struct {
	// password is that of ReferenceUser, once this session has set it.
	password string
	follower *follower
}

func (r *references) stop() {
	if r.follower != nil {
		r.follower.cancel()
		<-r.follower.done
		r.follower = nil
	}
}

func (r *references) maintain(ctx context.Context, c *command) error {
	if len(c.ReferenceTables) == 0 {
		return nil
	}
	if err := c.db.execEach(ctx, "SELECT statement FROM tripod_cell.missing_reference_triggers()"); err != nil {
		return err
	}
	var all []referenceTable
	var oids []uint32
	for _, t := range c.ReferenceTables {
		// The rules report a table that is missing or has no primary key.
		found, err := records[referenceTable](ctx, c.db, render("reference_table.sql", nil), t.Schema, t.Name)
		if err != nil {
			return err
		}
		for _, t := range found {
			all, oids = append(all, t), append(oids, t.OIDs...)
		}
	}
	switch {
	case c.Cell == c.ReferenceCell:
		return r.serve(ctx, c, oids)
	case c.Migrating || c.Password == "": // Without a password, the reference cell has no primary at the moment.
		return nil
	}
	return r.follow(ctx, c, all, oids)
}

func (r *references) serve(ctx context.Context, c *command, oids []uint32) error {
	if r.password == "" {
		password := rand.Text()
		if err := c.db.exec(ctx, createReferenceUser+"; ALTER ROLE "+ReferenceUser+" LOGIN BYPASSRLS PASSWORD "+sqlquote.PostgresLiteral(password)); err != nil {
			return err
		}
		r.password = password
	}
	c.response.Password = r.password
	if err := c.db.execGenerated(ctx, render("grants.sql", nil), ReferenceUser, oids, []string{"SELECT"}); err != nil {
		return err
	}
	return c.db.exec(ctx, `WITH merged AS (DELETE FROM tripod_cell.reference_changes WHERE relation IN (
			SELECT relation FROM tripod_cell.reference_changes GROUP BY 1 HAVING count(*) > 10) RETURNING *)
		INSERT INTO tripod_cell.reference_changes SELECT relation, sum(token) FROM merged GROUP BY 1`)
}

const createReferenceUser = "DO 'BEGIN CREATE ROLE " + ReferenceUser + "; EXCEPTION WHEN duplicate_object THEN END'"

func (r *references) follow(ctx context.Context, c *command, all []referenceTable, oids []uint32) error {
	server, err := c.sourceServer()
	if err != nil {
		return err
	}
	authentication, err := c.authenticateSource("reference-ca.crt")
	if err != nil {
		return err
	}
	server += " " + authentication
	readable := oids
	for i, t := range all {
		users, err := records[struct {
			Query string
			Table uint32
		}](ctx, c.db, render("reference_users.sql", nil), t.OIDs[0], previousRows(i))
		if err != nil {
			return err
		}
		for _, user := range users {
			all[i].checks, readable = append(all[i].checks, user.Query), append(readable, user.Table)
		}
	}
	if err := c.grantRows(ctx, oids); err != nil {
		return err
	}
	if err := c.db.execGenerated(ctx, render("grants.sql", nil), RowsUser, readable, []string{"SELECT"}); err != nil {
		return err
	}
	source := referenceSource{cell: c.ReferenceCell, server: server, password: c.Password, database: c.Database, tables: all}
	if r.follower != nil && reflect.DeepEqual(r.follower.source, source) {
		return nil
	}
	if err := c.db.execGenerated(ctx, "SELECT format('GRANT TEMPORARY ON DATABASE %I TO %I', $1::text, $2::text) WHERE NOT has_database_privilege($2, $1, 'TEMP')",
		c.Database, RowsUser); err != nil {
		return err
	}
	r.stop()
	r.follower = startFollower(c.cfg, source)
	return nil
}

// check returns a finding if copying has failed for long, and otherwise says if the copies are not current.
func (r *references) check(c *command) (failing []cellcommand.Finding, waiting []string) {
	if len(c.ReferenceTables) == 0 || c.Cell == c.ReferenceCell || c.Migrating {
		return nil, nil
	}
	message := "the reference tables have not been copied from cell " + c.ReferenceCell + " yet"
	if r.follower == nil {
		return nil, []string{message}
	}
	switch status := r.follower.status(); {
	case status.err != nil:
		message = fmt.Sprintf("the reference tables cannot be copied from cell %s: %v", c.ReferenceCell, status.err)
		if errors.Is(status.err, errConflict) || time.Since(status.since) > referenceGrace {
			failing = []cellcommand.Finding{{Rule: cellcommand.RuleReferenceCopy, Message: message}}
		}
	case status.current:
		return nil, nil
	}
	return failing, []string{message}
}

// referenceSource says what a follower copies.
type referenceSource struct {
	cell, server, password, database string
	tables                           []referenceTable
}

// follower copies the reference tables until it is stopped. It needs no hub for that.
type follower struct {
	source referenceSource
	cancel context.CancelFunc
	done   chan struct{}

	mu     sync.Mutex
	latest followerStatus
}

type followerStatus struct {
	current bool
	err     error
	// since is the time of the last success, or of the start.
	since time.Time
}

func (f *follower) status() followerStatus {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.latest
}

func (f *follower) record(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.latest.current, f.latest.err = err == nil, err; err == nil {
		f.latest.since = time.Now()
	}
}

func startFollower(cfg Config, source referenceSource) *follower {
	ctx, cancel := context.WithCancel(context.Background())
	f := &follower{source: source, cancel: cancel, done: make(chan struct{}), latest: followerStatus{since: time.Now()}}
	go func() {
		defer close(f.done)
		for pause := time.Duration(0); rest(ctx, pause) == nil; {
			var attempt time.Duration
			f.record(f.connectAndCopy(ctx, cfg, &attempt))
			pause = max(referenceInterval, min(10*attempt, referenceGrace))
		}
	}()
	return f
}

// connectAndCopy returns at the first error, with the duration of the copy that has failed.
func (f *follower) connectAndCopy(ctx context.Context, cfg Config, attempt *time.Duration) error {
	config, err := pgx.ParseConfig(f.source.server + " connect_timeout=3 user=" + ReferenceUser)
	if err != nil {
		return err
	}
	config.Password, config.RuntimeParams = f.source.password, sessionSettings()
	c := referenceCopier{source: f.source, applied: make([]string, len(f.source.tables))}
	if c.remote.Conn, err = pgx.ConnectConfig(ctx, config); err != nil {
		return err
	}
	defer c.remote.close()
	if c.local, err = cfg.connect(ctx, RowsUser, f.source.database); err != nil {
		return err
	}
	defer c.local.close()
	for {
		began := time.Now()
		err := c.copyChanged(ctx)
		if *attempt = time.Since(began); err != nil {
			return err
		}
		f.record(nil)
		if err := rest(ctx, max(referenceInterval, *attempt)); err != nil {
			return err
		}
	}
}
