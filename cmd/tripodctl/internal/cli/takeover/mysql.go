package takeover

import (
	"context"
	"fmt"
	"strings"

	"tripod.dev/tripod/internal/mysql/mysqlsurvey"
)

// mysqlLayout is the part of a layout that only MySQL and MariaDB have. It is zero for PostgreSQL.
type mysqlLayout struct {
	// driver, programs and binlog are the guard's --driver, --programs and --adopt-binlog.
	driver, programs, binlog string
}

func (l mysqlLayout) isMySQL() bool { return l.driver != "" }

func (l mysqlLayout) guardFlags() []string {
	return []string{"--driver=" + l.driver, "--programs=" + literal(l.programs), "--adopt-binlog=" + literal(l.binlog)}
}

func (t *connections) mysqlContainer() mysqlsurvey.Container {
	return func(ctx context.Context, command []string) ([]byte, error) { return t.exec(ctx, t.Cluster, command) }
}

func (t *examination) surveyMySQL(ctx context.Context) (survey, error) {
	s, err := t.mysqlContainer().Survey(ctx)
	if err != nil {
		return survey{}, err
	}
	return survey{mysql: s, User: s.User, Port: s.Port, Data: s.Data, TLS: s.TLS, Largest: s.Largest, Bytes: s.Bytes,
		Size: fmt.Sprintf("about %d MiB", s.Bytes>>20)}, nil
}

// preflightMySQL completes the layout, and records the survey's findings.
func (t *examination) preflightMySQL(db *database, found inspection) {
	s := db.mysql
	db.layout.mysqlLayout = mysqlLayout{driver: db.driver(), programs: s.Programs, binlog: s.Binlog}
	t.missing, t.notes = append(t.missing, s.Problems...), append(t.notes, s.Notes...)
	t.mysqlRules.restricted = s.RestrictedAccounts
	if db.layout.volume == db.layout.data {
		for _, name := range found["schema"] {
			t.miss("Tripod needs the name %s in the data directory for its own files. Move the tables of that schema to another, and drop it", name)
		}
	}
	t.note("%s's data directory will be %s, and its Unix socket %s/%s.sock. Update the sidecars and backup jobs that use them.",
		s.Product, db.layout.guardedData(), db.layout.socketDirectory(), db.driver())
}

// driver returns the name of the Dataset's driver.
func (s survey) driver() string {
	if s.mysql != nil {
		return strings.ToLower(s.mysql.Product)
	}
	return "postgresql"
}

func (s survey) productAndVersion() string {
	if s.mysql != nil {
		return s.mysql.Product + " " + s.mysql.Version
	}
	return fmt.Sprint("PostgreSQL ", s.Version/10000)
}

func (s survey) standardPort() int32 {
	if s.mysql != nil {
		return 3306
	}
	return 5432
}
