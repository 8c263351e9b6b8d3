package postgresql

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"tripod.dev/tripod/failover/driver"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// A primary tells a client that a commit is done when its standbys have it. PostgreSQL has
// ways around that: a wait that is cancelled ends with "done", and whoever lowers
// synchronous_commit does not wait. The guard's module closes them. Where it is not in
// force, what could be counted is told; that nothing was counted proves nothing.

// answered is what the guard knows of the last epoch that this copy held; nil if it does
// not know that epoch whole.
func answered(s *agentv1.GuardStatus) *driver.Answers {
	c := s.GetCommits()
	if c == nil || c.GetEpoch() != s.GetHeldEpoch() || c.GetEpoch() == 0 {
		return nil
	}
	a := &driver.Answers{Enforced: c.GetEnforced(), Early: c.GetCancelledWaits(), Reason: c.GetReason()}
	if at := c.GetLastCancelledUnix(); at > 0 {
		a.Last = time.Unix(at, 0)
	}
	return a
}

// early says why a commit may have been acknowledged, or read, that no standby had; it is
// empty only where the module has prevented that.
func early(a *driver.Answers) string {
	switch {
	case a == nil:
		return "there is no record of whether the former primary acknowledged commits before a standby had them"
	case a.Enforced:
		return ""
	case a.Early > 0:
		return fmt.Sprintf("on the former primary, %d transactions were acknowledged or visible to clients before a standby had them, "+
			"most recently at %s",
			a.Early, a.Last.UTC().Format(time.RFC3339))
	case len(a.Lowered) > 0:
		return fmt.Sprintf("synchronous_commit was lowered on the former primary for %s, "+
			"so commits may have been acknowledged to clients before a standby had them",
			strings.Join(a.Lowered, ", "))
	}
	return "the former primary ran without tripod-guard's PostgreSQL module and may have acknowledged commits before a standby had them"
}

// lowered asks whose commits do not wait until a standby has them on its disk, by the
// settings of the server, its databases and its roles.
const lowered = `SELECT coalesce(string_agg(who, ', ' ORDER BY who), '') FROM (
	SELECT 'everybody' WHERE lower(current_setting('synchronous_commit')) NOT IN ('on', 'remote_apply')
	UNION ALL
	SELECT concat_ws(' in ', 'role ' || r.rolname, 'database ' || d.datname)
	FROM pg_db_role_setting s LEFT JOIN pg_roles r ON r.oid = s.setrole LEFT JOIN pg_database d ON d.oid = s.setdatabase
	WHERE EXISTS (SELECT FROM unnest(s.setconfig) c WHERE lower(split_part(c, '=', 1)) = 'synchronous_commit'
		AND lower(split_part(c, '=', 2)) NOT IN ('on', 'remote_apply', 'true', 'yes', '1'))
) AS settings(who)`

func readLowered(ctx context.Context, q querier) ([]string, error) {
	var names string
	if err := q.QueryRow(ctx, lowered).Scan(&names); err != nil || names == "" {
		return nil, err
	}
	return strings.Split(names, ", "), nil
}

// noteAnswers adds to what the guard knows whom the primary's settings let off, and writes
// it into the data when it has changed: a copy that returns reads there what was so while
// it was away, and one that never was the primary knows it from nowhere else. What cannot
// be written now is tried again with the next observation.
func (s *session) noteAnswers(ctx context.Context, epoch int64, a *driver.Answers) {
	if a == nil {
		return
	}
	if !a.Enforced {
		a.Lowered, _ = readLowered(ctx, s.conn)
	}
	noted := fmt.Sprint(epoch, a.Enforced, a.Early, a.Lowered)
	if s.noted != noted && pgx.BeginFunc(ctx, s.conn, func(tx pgx.Tx) error { return writeAnswers(ctx, tx, epoch, a) }) == nil {
		s.noted = noted
	}
}

// writeAnswers keeps the worst that was known of an epoch. It does not wait for standbys.
func writeAnswers(ctx context.Context, tx pgx.Tx, epoch int64, a *driver.Answers) error {
	if _, err := tx.Exec(ctx, "SET LOCAL synchronous_commit = local"); err != nil {
		return err
	}
	if _, err := tx.Exec(ctx, `CREATE TABLE IF NOT EXISTS tripod.answers
		(epoch bigint PRIMARY KEY, enforced boolean NOT NULL, early bigint NOT NULL, last timestamptz NOT NULL, lowered text NOT NULL)`); err != nil {
		return err
	}
	_, err := tx.Exec(ctx, `INSERT INTO tripod.answers AS was (epoch, enforced, early, last, lowered) VALUES ($1, $2, $3, $4, $5)
		ON CONFLICT (epoch) DO UPDATE SET enforced = was.enforced AND excluded.enforced, early = greatest(was.early, excluded.early),
			last = greatest(was.last, excluded.last), lowered = coalesce(nullif(excluded.lowered, ''), was.lowered)`,
		epoch, a.Enforced, a.Early, a.Last, strings.Join(a.Lowered, ", "))
	return err
}

// told is what is known of the answers of the primary whose writes a copy holds: the copy
// itself was that, or followed it.
func (s source) told(status *agentv1.GuardStatus) *driver.Answers {
	if status.GetStandby() || status.GetHeldEpoch() == 0 {
		return s.answers[status.GetKnown().GetEpoch()]
	}
	a := answered(status)
	if a == nil || a.Enforced {
		return a
	}
	a.Lowered = s.lowered
	if noted := s.answers[status.GetHeldEpoch()]; noted != nil {
		a.Lowered = merged(a.Lowered, noted.Lowered)
	}
	return a
}

// undefinedTable is PostgreSQL's code for a table that is not there.
const undefinedTable = "42P01"

// readAnswers is what the data says of the epochs of its primaries.
func readAnswers(ctx context.Context, conn *pgx.Conn) (map[int64]*driver.Answers, error) {
	all := map[int64]*driver.Answers{}
	rows, err := conn.Query(ctx, "SELECT epoch, enforced, early, last, lowered FROM tripod.answers")
	if err == nil {
		var epoch int64
		var a driver.Answers
		var names string
		_, err = pgx.ForEachRow(rows, []any{&epoch, &a.Enforced, &a.Early, &a.Last, &names}, func() error {
			one := a
			if names != "" {
				one.Lowered = strings.Split(names, ", ")
			}
			all[epoch] = &one
			return nil
		})
	}
	if refused := new(pgconn.PgError); errors.As(err, &refused) && refused.Code == undefinedTable {
		return all, nil // written by an agent that did not know of it
	}
	return all, err
}
