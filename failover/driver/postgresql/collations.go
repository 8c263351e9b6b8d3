package postgresql

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/failover/internal/pginspection"
)

// Every replica has the primary's indexes and catalogs byte for byte, but sorts text with its own
// libraries. A promotion corrupts indexes when the replica's version of a collation is neither the
// recorded one nor the one that the primary runs with. The second case is common: many databases
// were moved to a newer image without REFRESH VERSION, and they must still be able to fail over.
// So the primary's own mismatches are stored in a table, where a replica finds them after the
// primary is lost. The table is created with the first mismatch.
const mismatchTable = "tripod.collation_mismatches"

// inspection is the guard's report, with what the driver needs to judge it.
type inspection struct {
	pginspection.Report
	// known is false under a guard that publishes no report.
	known bool
	// pending is true while the running server has no result. Mismatches are then the earlier ones.
	pending bool
	replica bool
	// ofPrimary is the content of mismatchTable, sorted.
	ofPrimary []string
}

// observeInspection reads the guard's report from the running database. A failure leaves the rest
// of the observation valid, and shows as a pending inspection.
func (fs *findings) observeInspection(ctx context.Context, conn *pgx.Conn, set driver.Dataset) {
	now, err := readInspection(ctx, conn)
	fs.record(set.Key(), func(r *record) {
		if err != nil {
			now = r.inspection
			now.pending, now.Collations.Error = true, "the agent cannot read the result: "+err.Error()
		}
		if now.pending {
			now.Collations.Mismatches = r.inspection.Collations.Mismatches
		}
		r.inspection = now
	})
}

func readInspection(ctx context.Context, conn *pgx.Conn) (inspection, error) {
	var i inspection
	var report, serverStart string
	var hasTable bool
	err := conn.QueryRow(ctx, "SELECT coalesce(current_setting($1, true), ''), "+pginspection.ServerStartSQL+", pg_is_in_recovery(), to_regclass($2) IS NOT NULL",
		pginspection.Setting, mismatchTable).Scan(&report, &serverStart, &i.replica, &hasTable)
	if err != nil || report == "" {
		return i, err
	}
	if err := json.Unmarshal([]byte(report), &i.Report); err != nil {
		return i, err
	}
	i.known, i.pending = true, i.Collations.ServerStart != serverStart
	if hasTable {
		err = conn.QueryRow(ctx, "SELECT array(SELECT mismatch FROM "+mismatchTable+")").Scan(&i.ofPrimary)
		slices.Sort(i.ofPrimary)
	}
	return i, err
}

// recordPrimaryMismatches brings mismatchTable up to date. It does not wait for standbys.
func (d *Driver) recordPrimaryMismatches(ctx context.Context, set driver.Dataset, address string) error {
	var seen inspection
	d.record(set.Key(), func(r *record) { seen = r.inspection })
	var mismatches []string
	for _, m := range seen.Collations.Mismatches {
		mismatches = append(mismatches, m.String())
	}
	if slices.Sort(mismatches); !seen.known || seen.pending || seen.replica || slices.Equal(mismatches, seen.ofPrimary) {
		return nil
	}
	// The connection is not the shared session, so that observations never wait for this write.
	conn, err := d.connect(ctx, set, address)
	if err != nil {
		return err
	}
	defer hangUp(conn)
	_, err = conn.Exec(ctx, `BEGIN; SET LOCAL synchronous_commit = local; SET LOCAL statement_timeout = '`+statementTimeout+`';
		CREATE TABLE IF NOT EXISTS `+mismatchTable+` (mismatch text NOT NULL); ALTER TABLE `+mismatchTable+` REPLICA IDENTITY FULL;
		DELETE FROM `+mismatchTable+`; INSERT INTO `+mismatchTable+` SELECT unnest($1::text[]); COMMIT`, mismatches)
	if err != nil {
		return fmt.Errorf("cannot record the primary's collation versions: %w", err)
	}
	return nil
}

// collationChecks evaluates the report. Only a failed check halts a rollout or rules out a promotion.
func (i inspection) collationChecks(set driver.Dataset) []driver.Check {
	if !i.known {
		return nil
	}
	accepted := set.Parameters[parameters.AcceptCollationMismatch] == "true"
	checks := []driver.Check{i.collationCheck(accepted)}
	if i.pending && i.replica {
		checks = append(checks, driver.Check{Name: checkCollationPending, Advisory: accepted,
			Problem: "this replica has not been checked yet for collation version mismatches, which can corrupt indexes (" +
				cmp.Or(i.Collations.Error, "the check is in progress") + ")"})
	}
	return checks
}

func (i inspection) collationCheck(accepted bool) driver.Check {
	const rebuild = "REINDEX on the primary, and then REFRESH the collation version (docs/databases.md#collation-versions)"
	c, mismatches := driver.Check{Name: checkCollation}, i.Collations.Mismatches
	if len(mismatches) == 0 {
		return c
	}
	unsafe := slices.IndexFunc(mismatches, func(m pginspection.Mismatch) bool {
		return m.Indexed && !slices.Contains(i.ofPrimary, m.String())
	})
	switch first := mismatches[0]; {
	case !first.Indexed:
		c.Problem, c.Advisory = first.String()+
			". No index uses this collation yet, but text may sort differently on this replica. Run the same image in every cluster, "+
			"and REFRESH the collation version", true
	case !i.replica:
		c.Problem = first.String() + ". Indexes may miss rows or admit duplicates: " + rebuild
	case unsafe < 0:
		c.Problem, c.Advisory = first.String()+". The primary has the same mismatch: "+rebuild, true
	case accepted:
		c.Problem, c.Advisory = mismatches[unsafe].String()+". The parameter "+parameters.AcceptCollationMismatch+" allows promoting this replica anyway. "+
			"If you promote this replica, run "+rebuild, true
	default:
		c.Problem = mismatches[unsafe].String() + ". If this replica were promoted, its indexes would be corrupt. Run the primary's image here. " +
			"To allow a promotion anyway and REINDEX afterward, set the parameter " +
			parameters.AcceptCollationMismatch + " (docs/databases.md#collation-versions)"
	}
	return c
}
