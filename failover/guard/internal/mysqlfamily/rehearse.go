package mysqlfamily

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/sqlquote"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Rehearsal is a drill's use of engine and copies.
type Rehearsal struct {
	*Place
	Engine guard.Engine
	Copier guard.Copier
}

// measured is what a drill tells, in the words of PostgreSQL's.
type measured struct {
	CopySeconds    float64 `json:"copySeconds"`
	PromoteSeconds float64 `json:"promoteSeconds"`
	Tables         int     `json:"tables"`
	Rows           int64   `json:"rows"`
}

// Run implements guard.Database.Rehearse.
func (r Rehearsal) Run(ctx context.Context, source string, options map[string]string) (any, error) {
	var m measured
	e, began := r.Engine, time.Now()
	if !r.Apart {
		return m, errors.New("the drill was not started, because its test database is not isolated from production. This is a bug in Tripod; please report it")
	}
	if err := r.Vacant(); err != nil {
		return m, err
	}
	if err := r.Copier.Copy(ctx, &agentv1.SourceFacts{Address: source}, 0, false); err != nil {
		return m, fmt.Errorf("cannot clone the standby: %w", err)
	}
	m.CopySeconds, began = time.Since(began).Seconds(), time.Now()
	settings := &agentv1.DatabaseSettings{Options: options}
	if err := e.Start(ctx, agentv1.DatabaseMode_DATABASE_MODE_REPLICA, settings, func(error) {}); err != nil {
		return m, fmt.Errorf("cannot start the drill's test database: %w", err)
	}
	if err := e.Promote(ctx, settings); err != nil {
		return m, fmt.Errorf("cannot promote the drill's test database: %w", err)
	}
	db := server.Open(r.Local())
	defer db.Close()
	if err := db.Exec(ctx, "REPLACE INTO tripod.probe VALUES ('drill', 0, UTC_TIMESTAMP(6))"); err != nil {
		return m, fmt.Errorf("cannot write to the drill's test database: %w", err)
	}
	m.PromoteSeconds = time.Since(began).Seconds()
	if err := r.count(ctx, db, &m); err != nil {
		return m, fmt.Errorf("cannot read from the drill's test database: %w", err)
	}
	return m, e.Stop(ctx)
}

// count reads the largest tables of the application's database.
func (r Rehearsal) count(ctx context.Context, db *server.Client, m *measured) error {
	database, err := r.Secret("database")
	if err != nil {
		return err
	}
	tables, err := db.Rows(ctx, `SELECT table_name AS name FROM information_schema.TABLES
		WHERE table_schema = ? AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED') ORDER BY data_length DESC LIMIT 32`, database)
	for _, table := range tables {
		row, err := db.Row(ctx, "SELECT count(*) AS n FROM "+sqlquote.MySQLIdentifier(database, table["name"]))
		if err != nil {
			return err
		}
		m.Tables, m.Rows = m.Tables+1, m.Rows+row.Int("n")
	}
	return err
}
