package module_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.Cleanup(func(code int) {
		os.RemoveAll(template.dir)
		os.Exit(code)
	}))
}

// away is the standby that commits wait for, and that no test starts by itself.
const away = "away"

// stillWaits is what the module says when something tries to end a commit's wait.
const stillWaits = "the commit still waits for its standbys"

// commit is a statement under way that commits one row.
type commit struct {
	s    *server
	id   int
	conn *pgx.Conn
	pid  uint32
	done chan error
}

// commits runs how in a session of user, after before and while the standby is away.
// %d stands for the row.
func (s *server) commits(user string, id int, how string, before ...string) *commit {
	s.t.Helper()
	back := s.standby(away)
	conn, err := s.connect(user)
	must(s.t, err)
	s.t.Cleanup(func() { conn.Close(context.Background()) })
	row := func(sql string) string { return strings.ReplaceAll(sql, "%d", fmt.Sprint(id)) }
	ctx, cancel := context.WithTimeout(s.t.Context(), 30*time.Second)
	defer cancel()
	for _, sql := range before {
		_, err := conn.Exec(ctx, row(sql), pgx.QueryExecModeSimpleProtocol)
		must(s.t, err)
	}
	back()
	wait(s.t, "the standby is away", func() bool { return s.value("SELECT pid::text FROM pg_stat_replication") == "" })
	c := &commit{s: s, id: id, conn: conn, pid: conn.PgConn().PID(), done: make(chan error, 1)}
	go func() {
		_, err := conn.Exec(context.Background(), row(how), pgx.QueryExecModeSimpleProtocol)
		c.done <- err
	}()
	return c
}

const insert = "INSERT INTO transfer VALUES (%d)"

func (c *commit) waits() {
	c.s.t.Helper()
	wait(c.s.t, "the commit waits for its standby", func() bool {
		return c.s.value(fmt.Sprintf("SELECT wait_event FROM pg_stat_activity WHERE pid = %d AND wait_event = 'SyncRep'", c.pid)) != ""
	})
}

// seen says whether another session reads the row.
func (c *commit) seen() bool {
	return c.s.value(fmt.Sprintf("SELECT id::text FROM transfer WHERE id = %d", c.id)) != ""
}

// ended is how the statement ended.
func (c *commit) ended() error {
	c.s.t.Helper()
	select {
	case err := <-c.done:
		return err
	case <-time.After(30 * time.Second):
		c.s.t.Fatal("the commit has no answer")
		return nil
	}
}

// unanswered fails the test if the commit has an answer, or others see it.
func (c *commit) unanswered() {
	c.s.t.Helper()
	select {
	case err := <-c.done:
		c.s.t.Errorf("answered without the standby: %v", err)
	default:
	}
	if c.seen() {
		c.s.t.Error("another session reads what the standby does not have")
	}
}

// What tells PostgreSQL to end a commit's wait.
var interruptions = map[string]struct {
	before []string
	how    string
	act    func(c *commit)
	// ends: the client has no answer, whatever becomes of the commit.
	ends bool
}{
	"a cancel request": {how: insert, act: cancel},
	"an administrator's cancel": {how: insert, act: func(c *commit) {
		c.s.value(fmt.Sprintf("SELECT pg_cancel_backend(%d)::text", c.pid))
	}},
	"an administrator's end of the session": {how: insert, ends: true, act: func(c *commit) {
		c.s.value(fmt.Sprintf("SELECT pg_terminate_backend(%d)::text", c.pid))
	}},
	"a time-out of the statement around a commit": {before: []string{"SET statement_timeout = 500"},
		how: "DO $$ BEGIN INSERT INTO transfer VALUES (%d); COMMIT; END $$", act: func(*commit) {}},
	"a cancel request where only errors are logged": {before: []string{"SET log_min_messages = fatal"}, how: insert, act: cancel},
	"a cancel request to COMMIT PREPARED": {before: []string{"BEGIN", insert, "PREPARE TRANSACTION 'p%d'"},
		how: "COMMIT PREPARED 'p%d'", act: cancel},
}

func cancel(c *commit) {
	c.s.t.Helper()
	must(c.s.t, c.conn.PgConn().CancelRequest(c.s.t.Context()))
}

func TestNothingEndsTheWaitOfACommit(t *testing.T) {
	s := start(t, true)
	s.waitsFor(away)
	id := 0
	for name, tc := range interruptions {
		id++
		t.Run(name, func(t *testing.T) {
			s := s.in(t)
			said := strings.Count(s.log(), stillWaits)
			c := s.commits("postgres", id, tc.how, tc.before...)
			c.waits()
			tc.act(c)
			wait(t, "the server has refused to end the wait", func() bool { return strings.Count(s.log(), stillWaits) > said })
			c.unanswered()
			s.standby(away)
			if err := c.ended(); (err != nil) != tc.ends {
				t.Errorf("with the standby back the answer is %v", err)
			}
			wait(t, "others see the commit", c.seen)
		})
	}
	if strings.Contains(s.log(), "canceling") {
		t.Error("PostgreSQL gave up a wait")
	}
}

// Each of the interruptions is a real one: PostgreSQL by itself shows the row.
func TestWithoutTheModuleEachOfThemShowsWhatMayBeLost(t *testing.T) {
	s := start(t, false)
	s.waitsFor(away)
	id := 0
	for name, tc := range interruptions {
		id++
		t.Run(name, func(t *testing.T) {
			s := s.in(t)
			c := s.commits("postgres", id, tc.how, tc.before...)
			c.waits()
			tc.act(c)
			wait(t, "others see what no standby has", c.seen)
			if err := c.ended(); (err != nil) != tc.ends {
				t.Errorf("the answer is %v", err)
			}
		})
	}
}

// How a session chooses to be told before the standbys have its commit.
var choices = map[string]struct {
	always []string // as the superuser
	before []string
	how    string
}{
	"its role's setting":              {always: []string{"ALTER ROLE app SET synchronous_commit = off"}, how: insert},
	"its database's setting":          {always: []string{"ALTER DATABASE postgres SET synchronous_commit = local"}, how: insert},
	"its own setting":                 {before: []string{"SET synchronous_commit = off"}, how: insert},
	"the transaction's setting":       {before: []string{"BEGIN", "SET LOCAL synchronous_commit = off", insert}, how: "COMMIT"},
	"local, to prepare a transaction": {before: []string{"SET synchronous_commit = local", "BEGIN", insert}, how: "PREPARE TRANSACTION 'q%d'"},
	"local, to commit a prepared one": {before: []string{"BEGIN", insert, "PREPARE TRANSACTION 'q%d'", "SET synchronous_commit = local"},
		how: "COMMIT PREPARED 'q%d'"},
	"ALTER SYSTEM for the whole server": {always: []string{"ALTER SYSTEM SET synchronous_commit = off", "SELECT pg_reload_conf()"}, how: insert},
}

func (s *server) choose(always []string) {
	s.t.Helper()
	for _, sql := range always {
		s.exec(sql)
	}
	s.t.Cleanup(func() {
		s := &server{t: s.t, port: s.port, ctx: context.Background()}
		s.waitsFor("")
		for _, sql := range []string{"ALTER ROLE app RESET ALL", "ALTER DATABASE postgres RESET ALL",
			"ALTER SYSTEM RESET synchronous_commit", "SELECT pg_reload_conf()"} {
			s.exec(sql)
		}
	})
}

func TestNoSessionChoosesNotToWait(t *testing.T) {
	s := start(t, true)
	id := 0
	for name, tc := range choices {
		id++
		t.Run(name, func(t *testing.T) {
			s := s.in(t)
			s.waitsFor("")
			s.choose(tc.always)
			s.waitsFor(away)
			c := s.commits("app", id, tc.how, tc.before...)
			c.waits()
			c.unanswered()
			s.standby(away)
			if err := c.ended(); err != nil {
				t.Errorf("with the standby back the answer is %v", err)
			}
			_, err := c.conn.Exec(t.Context(), "SELECT 1")
			must(t, err)
		})
	}
}

func TestWithoutTheModuleEachSessionChooses(t *testing.T) {
	s := start(t, false)
	id := 0
	for name, tc := range choices {
		id++
		t.Run(name, func(t *testing.T) {
			s := s.in(t)
			s.waitsFor("")
			s.choose(tc.always)
			s.waitsFor(away)
			if err := s.commits("app", id, tc.how, tc.before...).ended(); err != nil {
				t.Error(err)
			}
		})
	}
}
