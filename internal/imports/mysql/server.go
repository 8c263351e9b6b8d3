package mysql

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"strings"

	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/sqlquote"
)

//go:embed sql
var sqlFiles embed.FS

// server is the imported database on the source or on the target, with the command's main session.
type server struct {
	*session
	database string
	// connect opens another session. A statement that is expected to fail runs there, so that the main session survives.
	connect func(context.Context) (*session, error)
}

// sql returns an embedded query, in which :database stands for the database's name.
func (s *server) sql(name string) string {
	text, err := sqlFiles.ReadFile("sql/" + name + ".sql")
	if err != nil {
		panic(err)
	}
	return strings.ReplaceAll(string(text), ":database", sqlquote.MySQLLiteral(s.database))
}

func (s *server) qualified(table string) string {
	return sqlquote.MySQLIdentifier(s.database) + "." + sqlquote.MySQLIdentifier(table)
}

func (s *server) tables(ctx context.Context) ([]string, error) {
	return s.column(ctx, "SELECT table_name FROM information_schema.TABLES WHERE table_type = 'BASE TABLE' AND table_schema = "+sqlquote.MySQLLiteral(s.database))
}

// collation is empty if the database does not exist.
func (s *server) collation(ctx context.Context) (string, error) {
	return s.value(ctx, "SELECT default_collation_name FROM information_schema.SCHEMATA WHERE schema_name = "+sqlquote.MySQLLiteral(s.database))
}

func (s *server) isReadOnly(ctx context.Context) (bool, error) {
	return s.isTrue(ctx, "SELECT options LIKE '%READ ONLY=1%' FROM information_schema.SCHEMATA_EXTENSIONS WHERE schema_name = "+sqlquote.MySQLLiteral(s.database))
}

// closeStatement waits for open transactions, and then rejects the writes of every account. Replication threads are exempt.
func (s *server) closeStatement() string {
	return "ALTER SCHEMA " + sqlquote.MySQLIdentifier(s.database) + " READ ONLY = 1"
}

func (s *server) openStatement() string {
	return "ALTER SCHEMA " + sqlquote.MySQLIdentifier(s.database) + " READ ONLY = 0"
}

// kill ends the sessions whose IDs a query selects, and does not wait for them.
func (s *server) kill(ctx context.Context, query string) (found bool, err error) {
	ids, err := s.column(ctx, query)
	var killer *session
	defer func() { killer.close() }()
	for _, id := range ids {
		if killer == nil {
			if killer, err = s.connect(ctx); err != nil {
				return true, err
			}
		}
		if err := killer.exec(ctx, "KILL "+id); isError(err, unknownThread) {
			killer.close()
			killer = nil
		} else if err != nil {
			return true, err
		}
	}
	return len(ids) > 0, err
}

// terminate returns when the query selects no more sessions.
func (s *server) terminate(ctx context.Context, query string) error {
	return workflow.Poll(ctx, fastPoll, "the terminated sessions have ended", func() (bool, error) {
		found, err := s.kill(ctx, query)
		return !found, err
	})
}

// lockHolder returns the query for the session that holds a named lock.
func lockHolder(name string) string {
	return fmt.Sprintf("SELECT IS_USED_LOCK(%[1]s) AS id HAVING id IS NOT NULL", sqlquote.MySQLLiteral(name))
}

// acquire takes a named lock until the session ends.
func (s *session) acquire(ctx context.Context, name string) error {
	acquired, err := s.isTrue(ctx, "GET_LOCK("+sqlquote.MySQLLiteral(name)+", 10)")
	if err != nil || acquired {
		return err
	}
	holder, err := s.value(ctx, lockHolder(name))
	return errors.Join(err, fmt.Errorf("another import command is running in MySQL session %s. Wait for it, or end that session with KILL", holder))
}
