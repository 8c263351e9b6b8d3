// Package psql runs SQL through long-lived psql processes in a database pod. The caller therefore needs neither a network
// path to the databases nor their passwords.
package psql

import (
	"context"
	"crypto/rand"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"tripod.dev/tripod/internal/imports/podexec"
	"tripod.dev/tripod/internal/sqlquote"
)

//go:embed session.sh
var script string

// Error is an error that the server has reported. The session remains usable.
type Error struct{ Code, Message string }

func (e *Error) Error() string { return e.Message }

// Session is one database connection, which is never re-established. It is not safe for concurrent use.
//
// A request whose context ends is not canceled in the server. The next request runs after it.
type Session struct {
	name      string
	delimiter string
	client    *podexec.Client
}

// Open starts psql with variables of the form NAME=VALUE. The first request reports a failure to connect, and name
// identifies the database in errors. The session outlives ctx, so that the caller can clean up after an interrupt.
func Open(ctx context.Context, pod podexec.Pod, name, conninfo string, variables ...string) *Session {
	command := []string{"sh", "-c", script, "tripodctl-import", pod.Volume, pod.PasswordFile, pod.Programs, "-d", conninfo}
	for _, v := range variables {
		command = append(command, "-v", v)
	}
	delimiter := rand.Text()
	return &Session{name: name, delimiter: delimiter, client: podexec.Start(ctx, pod, name, delimiter, command)}
}

// Close disconnects from psql, which exits after its current request. It accepts a nil session.
func (s *Session) Close() {
	if s != nil {
		s.client.Close()
	}
}

// Script sends input that may contain meta-commands, and returns its output. It does not stop at an SQL error, and returns the last one.
func (s *Session) Script(ctx context.Context, input string) (string, error) {
	const success = "00000"
	request := fmt.Sprintf("\\set LAST_ERROR_SQLSTATE %s\n%s\n\\echo %s :LAST_ERROR_SQLSTATE :LAST_ERROR_MESSAGE\n\\echo %[3]s\n", success, input, s.delimiter)
	reply, err := s.client.Request(ctx, request)
	if err != nil {
		return "", err
	}
	output, status, _ := strings.Cut(reply, s.delimiter+" ")
	if code, message, _ := strings.Cut(status, " "); code != success {
		return "", fmt.Errorf("%s reports: %w", s.name, &Error{code, strings.TrimSpace(message)})
	}
	return strings.TrimSuffix(output, "\n"), nil
}

// Text runs statements as one query, which is one transaction and stops at the first error. It returns a line for each row.
func (s *Session) Text(ctx context.Context, statements ...string) (string, error) {
	if len(statements) == 0 {
		return "", nil
	}
	return s.Script(ctx, strings.Join(statements, "\n\\; ")+";")
}

// Exec is Text without the rows.
func (s *Session) Exec(ctx context.Context, statements ...string) error {
	_, err := s.Text(ctx, statements...)
	return err
}

// Shell runs a one-line shell command in the pod, in which :'NAME' is a quoted psql variable. The session keeps its
// locks until the command has ended, even if the caller is killed.
func (s *Session) Shell(ctx context.Context, command string) error {
	output, err := s.Script(ctx, "\\echo `{ "+command+"; } </dev/null 2>&1 && echo succeeded`")
	if err == nil && !strings.HasSuffix("\n"+output, "\nsucceeded") {
		return errors.New(strings.TrimSpace(output))
	}
	return err
}

// Column returns the first column of a query, converted through JSON.
func Column[T any](ctx context.Context, s *Session, query string) (values []T, err error) {
	text, err := s.Text(ctx, "SELECT coalesce(json_agg(v), '[]') FROM (\n"+query+"\n) q(v)")
	if err == nil {
		err = json.Unmarshal([]byte(text), &values)
	}
	return values, err
}

// Value returns the first value of Column, or the zero value if there is no row.
func Value[T any](ctx context.Context, s *Session, query string) (value T, err error) {
	values, err := Column[T](ctx, s, query)
	if len(values) > 0 {
		value = values[0]
	}
	return value, err
}

// JSON returns a jsonb constant. It panics if the value's type has no JSON encoding.
func JSON(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return sqlquote.PostgresLiteral(string(text)) + "::jsonb"
}

// Array returns a text[] constant.
func Array(values []string) string {
	quoted := make([]string, len(values))
	for i, v := range values {
		quoted[i] = sqlquote.PostgresLiteral(v)
	}
	return "ARRAY[" + strings.Join(quoted, ", ") + "]::text[]"
}
