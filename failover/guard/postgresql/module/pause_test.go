package module_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
)

func TestAPauseHoldsBackEveryCommitAndWaitsForNoOpenTransaction(t *testing.T) {
	t.Parallel()
	s := start(t, true)
	s.exec("CREATE DATABASE other")
	session := func(user, database, statements string) *pgx.Conn {
		conn, err := s.connect(user, func(c *pgx.ConnConfig) { c.Database = database })
		must(t, err)
		t.Cleanup(func() { conn.Close(context.Background()) })
		_, err = conn.Exec(t.Context(), statements)
		must(t, err)
		return conn
	}
	impatient := session("app", "postgres", "SET lock_timeout = 1")
	commits := map[*pgx.Conn]string{
		session("app", "postgres", "BEGIN; INSERT INTO transfer VALUES (1)"):                          "COMMIT",
		session("app", "postgres", "BEGIN; INSERT INTO transfer VALUES (2); PREPARE TRANSACTION 'p'"): "COMMIT PREPARED 'p'",
		impatient: "INSERT INTO transfer VALUES (3)",
	}
	pause := session("postgres", "other", "BEGIN; SET LOCAL lock_timeout = '1min'; LOCK TABLE pg_shseclabel IN EXCLUSIVE MODE")
	results := make(chan error, len(commits))
	for conn, statement := range commits {
		go func() {
			_, err := conn.Exec(t.Context(), statement)
			results <- err
		}()
	}
	wait(t, "all commits have waited for longer than the lock timeout", func() bool {
		return len(results) > 0 || s.value(`SELECT (count(*) = 3)::text FROM pg_locks WHERE NOT granted AND relation = 'pg_shseclabel'::regclass
			AND waitstart < now() - interval '50ms'`) == "true"
	})
	if rows := s.value("SELECT count(*)::text FROM transfer"); len(results) > 0 || rows != "0" {
		t.Fatalf("during the pause, %d commits have ended and %s rows are visible", len(results), rows)
	}
	_, err := pause.Exec(t.Context(), "ROLLBACK")
	must(t, err)
	for range commits {
		must(t, <-results)
	}
	var timeout string
	must(t, impatient.QueryRow(t.Context(), "SHOW lock_timeout").Scan(&timeout))
	if timeout != "1ms" {
		t.Errorf("the session's lock_timeout has become %s", timeout)
	}
}
