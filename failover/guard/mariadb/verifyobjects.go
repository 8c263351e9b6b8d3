package mariadb

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"strings"

	"github.com/cespare/xxhash/v2"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/sqlquote"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Accounts reads the same attributes as the comparison after a crash.
func (v verifier) Accounts(ctx context.Context) (objects []*agentv1.VerifyObject, err error) {
	reader, err := v.NewReaderAt(ctx, v.Local())
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	exempt, err := exemptAccountObjects(ctx, reader)
	if err != nil {
		return nil, err
	}
	for _, p := range catalogProbes(nil) {
		if !strings.Contains(p.query, comparedAccount) {
			continue
		}
		found, _ := p.read(ctx, reader)
		if found.err != nil {
			return nil, fmt.Errorf("cannot read %s: %w", p.subject, found.err)
		}
		for name, digest := range found.digests {
			objects = append(objects, &agentv1.VerifyObject{Name: name, Checksum: xxhash.Sum64String(digest), Exempt: exempt[name]})
		}
	}
	return objects, nil
}

// exemptAccountObjects returns the names, as catalogProbes formats them, of what can differ between healthy servers.
func exemptAccountObjects(ctx context.Context, reader *mysqlfamily.Reader) (map[string]bool, error) {
	exempt := map[string]bool{}
	for _, query := range []string{
		// A new credentials Secret does not reach all clusters at once.
		"SELECT 'the password of ', user, '@%' FROM tripod.passwords",
		// With automatic_sp_privileges, a primary grants ALTER ROUTINE to a routine's creator, and a replica to its definer.
		`SELECT 'the grant to ', user, '@', host, ' on ', lower(routine_type), ' ', db, '.', routine_name FROM mysql.procs_priv
			WHERE find_in_set('Alter Routine', proc_priv)`,
	} {
		rows, err := reader.Query(ctx, query)
		if err != nil && server.ErrorNumber(err) != errNoSuchTable {
			return nil, fmt.Errorf("cannot read the accounts: %w", err)
		}
		for _, row := range rows {
			exempt[strings.Join(row, "")] = true
		}
	}
	return exempt, nil
}

// Sequences reads the end of each sequence's cache, which is the value that MariaDB writes to the binlog.
func (v verifier) Sequences(ctx context.Context, database string, strict bool) (objects []*agentv1.VerifyObject, err error) {
	reader, err := v.NewReaderAt(ctx, v.Local())
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	names, err := queryCompletely(ctx, reader, "SELECT table_name FROM information_schema.TABLES WHERE table_schema = ? AND table_type = 'SEQUENCE'", database)
	if err != nil {
		return nil, fmt.Errorf("cannot list the sequences: %w", err)
	}
	for _, name := range names {
		object, err := readSequence(ctx, reader, sqlquote.MySQLIdentifier(database, name[0]), strict)
		if server.ErrorNumber(err) == errNoSuchTable {
			continue
		} else if err != nil {
			return nil, fmt.Errorf("cannot read sequence %s: %w", name[0], err)
		}
		objects = append(objects, object)
	}
	return objects, nil
}

func readSequence(ctx context.Context, reader *mysqlfamily.Reader, name string, strict bool) (*agentv1.VerifyObject, error) {
	rows, err := reader.Query(ctx, "SELECT next_not_cached_value, increment, minimum_value, maximum_value, start_value, cache_size, cycle_option FROM "+name)
	if err != nil {
		return nil, err
	}
	if len(rows) != 1 {
		return nil, errors.New("it does not have exactly one row")
	}
	object := &agentv1.VerifyObject{Name: "sequence " + name, Checksum: xxhash.Sum64String(strings.Join(rows[0][1:], " "))}
	if strict {
		if used, err := isInUse(ctx, reader, name); used || err != nil {
			return object, err
		}
	}
	if next, valid := new(big.Int).SetString(rows[0][0], 10); valid {
		if strings.HasPrefix(rows[0][1], "-") {
			next.Neg(next)
		}
		object.NextValue = next.String()
	}
	return object, nil
}

// isInUse reports whether a statement or a transaction holds the sequence's metadata lock. Its new value may not be in the binlog yet.
func isInUse(ctx context.Context, reader *mysqlfamily.Reader, sequence string) (bool, error) {
	for _, statement := range []string{"SET SESSION TRANSACTION READ WRITE", "LOCK TABLES " + sequence + " WRITE NOWAIT", "UNLOCK TABLES"} {
		if _, err := reader.Query(ctx, statement); server.ErrorNumber(err) == lockWaitTimeout {
			return true, nil
		} else if err != nil {
			return false, err
		}
	}
	return false, nil
}
