package mariadb

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tripod.dev/tripod/failover/driver/mariadb/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// rehearsal is a drill's use of engine and copies.
type rehearsal struct {
	engine *engine
	copies copies
}

// measured is what a drill tells, in the words of PostgreSQL's.
type measured struct {
	CopySeconds    float64 `json:"copySeconds"`
	PromoteSeconds float64 `json:"promoteSeconds"`
	Tables         int     `json:"tables"`
	Rows           int64   `json:"rows"`
}

func (r rehearsal) run(ctx context.Context, source string, options map[string]string) (any, error) {
	var m measured
	e, began := r.engine, time.Now()
	if !e.Apart {
		return m, errors.New("the drill was not started, because its test database is not isolated from production. This is a bug in Tripod; please report it")
	}
	if err := r.copies.vacant(); err != nil {
		return m, err
	}
	if err := r.copies.Copy(ctx, &agentv1.SourceFacts{Address: source}, 0, false); err != nil {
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
	if err := e.current.Load().Exec(ctx, "REPLACE INTO tripod.probe VALUES ('drill', 0, UTC_TIMESTAMP(6))"); err != nil {
		return m, fmt.Errorf("cannot write to the drill's test database: %w", err)
	}
	m.PromoteSeconds = time.Since(began).Seconds()
	if err := r.count(ctx, &m); err != nil {
		return m, fmt.Errorf("cannot read from the drill's test database: %w", err)
	}
	return m, e.Stop(ctx)
}

// count reads the largest tables of the application's database.
func (r rehearsal) count(ctx context.Context, m *measured) error {
	database, err := r.engine.secret("database")
	if err != nil {
		return err
	}
	db := r.engine.current.Load()
	tables, err := db.Rows(ctx, `SELECT table_name AS name FROM information_schema.TABLES
		WHERE table_schema = ? AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED') ORDER BY data_length DESC LIMIT 32`, database)
	for _, table := range tables {
		row, err := db.Row(ctx, "SELECT count(*) AS n FROM "+server.Quote(database, table["name"]))
		if err != nil {
			return err
		}
		m.Tables, m.Rows = m.Tables+1, m.Rows+row.Int("n")
	}
	return err
}
