package postgresql

import (
	"context"
	"errors"
	"math/big"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/jackc/pgx/v5/pgconn"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// accountsQuery returns one row for each role. A physical replica has the same OIDs as its primary.
const accountsQuery = `SELECT format('role %I', rolname), ROW(r,
	ARRAY(SELECT m::text COLLATE "C" FROM pg_auth_members m WHERE member = r.oid ORDER BY 1),
	ARRAY(SELECT s FROM pg_db_role_setting s WHERE setrole = r.oid ORDER BY setdatabase)) FROM pg_authid r`

// sequencesQuery omits unlogged sequences, which a replica cannot read.
const sequencesQuery = `SELECT format('%I', current_database()), format('%I.%I', n.nspname, c.relname), s.seqincrement, s
	FROM pg_sequence s JOIN pg_class c ON c.oid = s.seqrelid JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.relpersistence = 'p'`

// Accounts covers each role's attributes, password, memberships and settings.
func (v verifier) Accounts(ctx context.Context) (objects []*agentv1.VerifyObject, err error) {
	rows, err := v.queryOnce(ctx, "postgres", accountsQuery)
	for _, row := range rows {
		objects = append(objects, &agentv1.VerifyObject{Name: row[0], Checksum: xxhash.Sum64String(row[1])})
	}
	return objects, err
}

// Sequences locks one sequence at a time.
func (v verifier) Sequences(ctx context.Context, database string, strict bool) (objects []*agentv1.VerifyObject, err error) {
	conn, err := v.connect(ctx, database)
	if err != nil {
		return nil, err
	}
	defer conn.close()
	rows, err := conn.query(ctx, sequencesQuery)
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		next, err := conn.nextLoggedValue(ctx, row[1], integer(row[2]))
		if err != nil {
			return nil, err
		}
		objects = append(objects, &agentv1.VerifyObject{Name: "sequence " + strings.Join(row[:2], "."), Checksum: xxhash.Sum64String(row[3]), NextValue: next})
	}
	if strict {
		// The WAL of a nextval is not flushed while its transaction is open. This abort record follows it in the WAL, and a
		// replica imports a later snapshot only after it has replayed the abort. Unlike a commit, it waits for no standby.
		err = conn.exec(ctx, "BEGIN; SELECT txid_current(); ROLLBACK")
	}
	return objects, err
}

// nextLoggedValue adds the values that PostgreSQL has logged in advance, which a replica counts as used. It is empty while DDL
// locks the sequence, or has removed it.
func (c localConn) nextLoggedValue(ctx context.Context, sequence string, increment int64) (string, error) {
	row, err := c.row(ctx, "SELECT last_value, log_cnt, is_called FROM "+sequence)
	// These are undefined_table, invalid_schema_name and lock_not_available.
	if failure, failed := errors.AsType[*pgconn.PgError](err); failed && slices.Contains([]string{"42P01", "3F000", "55P03"}, failure.Code) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	steps := integer(row[1])
	if row[2] == "t" {
		steps++
	}
	next := new(big.Int).Mul(big.NewInt(steps), big.NewInt(increment))
	if next.Add(next, big.NewInt(integer(row[0]))); increment < 0 {
		next.Neg(next)
	}
	return next.String(), nil
}
