package mysql

import (
	"context"
	"crypto/rand"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"tripod.dev/tripod/internal/imports/podexec"
)

//go:embed client.sh
var script string

// sessionSettings make quoting and results independent of the server's defaults.
const sessionSettings = `SET NAMES utf8mb4 COLLATE utf8mb4_bin, sql_mode = '', time_zone = '+00:00', autocommit = 1, completion_type = 0,
	transaction_isolation = 'REPEATABLE-READ', sql_select_limit = 18446744073709551615, sql_big_selects = 1, sql_safe_updates = 0,
	sql_quote_show_create = 1, max_execution_time = 0, lock_wait_timeout = 15, wait_timeout = 2147483`

// Prefixes of the client's error messages.
const (
	accessDenied    = "ERROR 1045 "
	unknownThread   = "ERROR 1094 "
	lockWaitTimeout = "ERROR 1205 "
	deadlock        = "ERROR 1213 "
)

func isError(err error, prefix string) bool {
	return err != nil && strings.Contains(err.Error(), prefix)
}

func command(pod podexec.Pod, arguments []string) []string {
	return append([]string{"sh", "-c", script, "tripodctl-import", pod.Volume, pod.PasswordFile, pod.Programs}, arguments...)
}

// session is one connection of the mysql client. The first SQL error ends it, which releases its locks.
type session struct {
	client    *podexec.Client
	delimiter string
	// id is the server's connection ID.
	id string
}

// row maps column names to values.
type row map[string]string

func openSession(ctx context.Context, pod podexec.Pod, name string, arguments ...string) (s *session, err error) {
	s = &session{delimiter: rand.Text()}
	s.client = podexec.Start(ctx, pod, name, s.delimiter, command(pod, arguments))
	// MariaDB rejects the settings with an error that would not explain the cause.
	version, err := s.value(ctx, "@@version")
	if err == nil {
		err = checkVersion(version)
	}
	if err == nil {
		err = s.exec(ctx, sessionSettings)
	}
	if err == nil {
		s.id, err = s.value(ctx, "connection_id()")
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// close accepts a nil or closed session.
func (s *session) close() {
	if s != nil {
		s.client.Close()
	}
}

// rows runs statements, of which at most one may return rows.
func (s *session) rows(ctx context.Context, statements ...string) ([]row, error) {
	reply, err := s.client.Request(ctx, fmt.Sprintf("%s;\nSELECT '%s' AS end_of_reply;\n", strings.Join(statements, ";\n"), s.delimiter))
	return parseRows(strings.TrimSuffix(reply, "end_of_reply\n")), err
}

var batchEscapes = strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\t`, "\t", `\0`, "\x00")

// parseRows reads the output of mysql --batch.
func parseRows(text string) (rows []row) {
	header, body, _ := strings.Cut(text, "\n")
	names := strings.Split(header, "\t")
	for line := range strings.Lines(body) {
		r := row{}
		for i, value := range strings.SplitN(strings.TrimSuffix(line, "\n"), "\t", len(names)) {
			r[names[i]] = batchEscapes.Replace(value)
		}
		rows = append(rows, r)
	}
	return rows
}

func (s *session) exec(ctx context.Context, statements ...string) error {
	_, err := s.rows(ctx, statements...)
	return err
}

// row returns nil if the query has no result.
func (s *session) row(ctx context.Context, query string) (row, error) {
	rows, err := s.rows(ctx, query)
	if len(rows) == 0 {
		return nil, err
	}
	return rows[0], err
}

// column returns the values of a query that has one column.
func (s *session) column(ctx context.Context, query string) (values []string, err error) {
	rows, err := s.rows(ctx, query)
	for _, r := range rows {
		for _, value := range r {
			values = append(values, value)
		}
	}
	return values, err
}

// value evaluates an expression or a scalar query, and returns "" for NULL.
func (s *session) value(ctx context.Context, expression string) (string, error) {
	r, err := s.row(ctx, "SELECT ifnull(("+expression+"), '') AS v")
	return r["v"], err
}

func (s *session) isTrue(ctx context.Context, condition string) (bool, error) {
	value, err := s.value(ctx, condition)
	return value == "1", err
}

// runScript runs an action of client.sh to its end.
func runScript(ctx context.Context, pod podexec.Pod, log *scriptLog, arguments ...string) error {
	err := pod.Exec(ctx, command(pod, arguments), strings.NewReader(""), io.Discard, log)
	if err != nil && ctx.Err() == nil && len(log.messages) > 0 {
		return errors.New(strings.Join(log.messages, " "))
	}
	return err
}

// scriptLog separates the progress of mysqldump --verbose from error messages.
type scriptLog struct {
	// snapshotTaken, if not nil, is closed when mysqldump has started its transaction.
	snapshotTaken chan struct{}
	once          sync.Once
	partialLine   string
	messages      []string
}

func (l *scriptLog) Write(data []byte) (int, error) {
	lines := strings.Split(l.partialLine+string(data), "\n")
	l.partialLine = lines[len(lines)-1]
	for _, line := range lines[:len(lines)-1] {
		if !strings.HasPrefix(line, "-- ") {
			l.messages = append(l.messages, line)
		} else if l.snapshotTaken != nil && strings.HasPrefix(line, "-- Setting savepoint") {
			l.once.Do(func() { close(l.snapshotTaken) })
		}
	}
	return len(data), nil
}

// escapeWildcards returns the LIKE pattern that matches only name.
func escapeWildcards(name string) string {
	return strings.NewReplacer(`\`, `\\`, `_`, `\_`, `%`, `\%`).Replace(name)
}
