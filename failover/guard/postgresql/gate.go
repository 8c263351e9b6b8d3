package postgresql

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"tripod.dev/tripod/internal/sqlquote"
)

// A primary that starts shows every commit in its log to everybody, those that waited
// for a standby too. So clients come in only when every standby that it waits for has the
// log up to where the start found its end: what a client can read is then as safe as
// what it was told. A promotion opens at once: a failover's target waits for nobody, and
// a switchover's shows what its source holds.

// What pg_hba.conf says. While it is closed it turns away everybody but tripod's own
// users, who bring the log to the standbys, and the superuser of this container: only root
// and the database's user can enter the socket's folder. A dataset's rules stand in for open.
const (
	own = `# Written by tripod-guard before every start; edits are lost.
` + superuser + `hostssl   replication  ` + ReplicationUser + `             all  scram-sha-256
hostssl   postgres     ` + ReplicationUser + `             all  scram-sha-256
hostssl   postgres     ` + MonitorUser + `                 all  scram-sha-256
host      all,replication ` + ReplicationUser + `,` + MonitorUser + ` all reject
` + cellRules
	superuser = "local     all          postgres                            trust\n"
	open      = `hostssl   all          all                                 all  scram-sha-256
hostnossl all          all                                 all  reject
`
	closed = `# Clients are let in when the standbys have the log up to the start.
host      all          all                                 all  reject
`
)

// lookPause is between two looks at the standbys, and looks how many one session takes.
const (
	lookPause = 5 * time.Millisecond
	looks     = 200
)

// gate is who may connect to the running copy.
type gate struct {
	mu sync.Mutex
	// awaits are the standbys that must have the log first; empty: clients are let in.
	awaits []string
	// chosen are the dataset's rules for clients, or empty.
	chosen string
	end    func() // of the wait under way
}

func (g *gate) choose(rules string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.chosen = rules
}

func (g *gate) missing() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.awaits)
}

func (g *gate) await(awaits []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.awaits = slices.Clone(awaits)
}

// rules are what pg_hba.conf says now.
func (g *gate) rules() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.awaits) > 0 {
		return own + closed
	}
	return own + cmp.Or(g.chosen, open)
}

// halt ends the wait under way, if there is one, and returns when it has ended.
func (g *gate) halt() {
	if g.end != nil {
		g.end()
		g.end = nil
	}
}

// Awaits names the standbys that must have the log before clients are let in.
func (e *Engine) Awaits() []string { return e.gate.missing() }

// opened is called when the database has become writable: it lets clients in as soon as
// the standbys have what they could read.
func (e *Engine) opened() {
	unarchivedWAL{e.place}.rearm()
	if !e.cfg.Apart {
		e.alongside(func(ctx context.Context) {
			if err := e.amend(ctx); err != nil && ctx.Err() == nil {
				fmt.Fprintln(os.Stderr,
					"tripod-guard: cannot update the permissions of Tripod's roles, so the agent's queries may fail when clients use all connections:", err)
			}
		})
	}
	e.admit()
}

// admit waits for the standbys beside the running primary and then lets clients in.
func (e *Engine) admit() {
	awaits, child := e.Awaits(), e.child
	if len(awaits) == 0 {
		return
	}
	needed := len(awaits)
	if len(e.settings.GetAlternates()) > 0 {
		needed = 1
	}
	e.gate.end = e.alongside(func(ctx context.Context) {
		answer := e.awaitStandbys(ctx, awaits, needed)
		if answer == "ahead" {
			e.stopAfterLostWAL(child)
		}
		if answer != "yes" {
			return
		}
		e.gate.await(nil)
		if err := e.writeOwned(e.clients(), []byte(e.gate.rules()), 0o600); err != nil {
			e.gate.await(awaits)
			fmt.Fprintln(os.Stderr, "tripod-guard: client connections are still refused because the pg_hba rules could not be written:", err)
			return
		}
		child.Signal(syscall.SIGHUP)
	})
}

// alongside runs f until it is done or the running database has ended. end ends it, and
// returns when it has.
func (e *Engine) alongside(f func(context.Context)) (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	ended, child := make(chan struct{}), e.child
	e.waiting.Go(func() {
		defer cancel()
		select {
		case <-child.Done():
		case <-ctx.Done():
		}
	})
	e.waiting.Go(func() {
		defer close(ended)
		defer cancel()
		f(ctx)
	})
	return func() { cancel(); <-ended }
}

// awaitStandbys returns the first answer of haveLog other than no, or "" when ctx ends.
func (e *Engine) awaitStandbys(ctx context.Context, standbys []string, needed int) string {
	question := haveLog(standbys, needed)
	retry := time.NewTicker(lookPause * looks / 4)
	defer retry.Stop()
	for ctx.Err() == nil {
		out, err := e.ask(ctx, question)
		if answer := strings.TrimSpace(string(out)); err == nil && answer != "no" {
			return answer
		}
		if err == nil {
			continue
		}
		select {
		case <-retry.C:
		case <-ctx.Done():
		}
	}
	return ""
}

// ask runs statements as the superuser on a log sender's connection: clients cannot take
// those away.
func (e *Engine) ask(ctx context.Context, statements string) ([]byte, error) {
	return e.psql(ctx, "dbname=postgres replication=database", statements)
}

// haveLog looks for a second whether the standbys have the log up to its first look. That
// a position was sent says that the standby follows this timeline: one that was ahead on
// an older one says for a moment that it holds what it never saw. The answer is yes, no,
// or ahead if a standby has replayed more than the primary has written.
func haveLog(standbys []string, needed int) string {
	names := make([]string, len(standbys))
	for i, name := range standbys {
		names[i] = sqlquote.PostgresLiteral(name)
	}
	return fmt.Sprintf(`SET client_min_messages = error;
DO $$
DECLARE reached pg_lsn := pg_current_wal_flush_lsn(); answer text;
BEGIN
  FOR look IN 1..%d LOOP
    PERFORM pg_stat_clear_snapshot();
    SELECT CASE WHEN max(replay_lsn) > pg_current_wal_flush_lsn() THEN 'ahead' WHEN count(DISTINCT application_name) >= %d THEN 'yes' END
      INTO answer FROM pg_stat_replication WHERE state = 'streaming' AND usename = '`+ReplicationUser+`'
      AND sent_lsn >= reached AND flush_lsn >= reached AND application_name IN (%s);
    IF answer IS NOT NULL THEN
      PERFORM set_config('guard.confirmed', answer, false);
      RETURN;
    END IF;
    PERFORM pg_sleep(%f);
  END LOOP;
END $$;
SELECT coalesce(current_setting('guard.confirmed', true), 'no');
`, looks, needed, strings.Join(names, ", "), lookPause.Seconds())
}
