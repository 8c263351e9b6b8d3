package scenario

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/deploy/cells"
)

func TestS191PgbenchIsSplitIntoCells(t *testing.T) {
	s := deployEmptyDatabase(t)
	s.execute(exec.Command(postgreSQLBinaries+"pgbench", "--initialize", "--scale=3", "--foreign-keys", s.url("ledger-a")))
	s.createKeySpace("pgbench_branches.bid")
	d := s.divideUnderLoad(func(branch int) string {
		return fmt.Sprintf(`UPDATE pgbench_accounts SET abalance = abalance + %[4]d WHERE aid = %[3]d; UPDATE pgbench_tellers SET tbalance = tbalance + %[4]d WHERE tid = %[2]d;
			UPDATE pgbench_branches SET bbalance = bbalance + %[4]d WHERE bid = %[1]d; INSERT INTO pgbench_history VALUES (%[2]d, %[1]d, %[3]d, %[4]d, now())`,
			branch, 10*branch-rand.N(10), 100000*branch-rand.N(100000), 1+rand.N(5000))
	})
	s.checkRefusesTwoCells("UPDATE pgbench_branches SET bbalance = -1 WHERE bid = 1; INSERT INTO pgbench_history VALUES (11, 2, 100001, 1, now())")
	s.checkCount(d, "SELECT count(*) FROM pgbench_history")
	for _, cell := range splitCells {
		const query = `SELECT string_agg(concat_ws(' ', (SELECT count(*) FROM pgbench_accounts), bbalance = ALL (ARRAY[(SELECT sum(abalance) FROM pgbench_accounts),
			(SELECT sum(tbalance) FROM pgbench_tellers), (SELECT sum(delta) FROM pgbench_history)])), ', ') FROM pgbench_branches`
		if got := queryCell[string](s, cell, query); got != "100000 t" {
			t.Errorf("%s: got %q, want one branch with 100000 accounts and equal balances", cell, got)
		}
	}
}

func TestS191TPCCIsSplitIntoCells(t *testing.T) {
	s := deployEmptyDatabase(t)
	s.execute(s.goTPC(t.Context(), "ledger-a", "public", "prepare", "--no-check", "--threads=1"))
	s.inCell("ledger-a", "ANALYZE")
	s.createKeySpace("warehouse.w_id")

	// go-tpc chooses its warehouses itself, so a cell must refuse most of its transactions.
	runUnrouted := func(cell string) (stop func()) {
		ctx, cancel := context.WithCancel(t.Context())
		workload := s.goTPC(ctx, cell, "public", "run", "--ignore-error", "--silence", "--threads=1")
		noError(t, workload.Start())
		return func() { cancel(); _ = workload.Wait() }
	}
	stop := runUnrouted("ledger-a")
	d := s.divideUnderLoad(func(warehouse int) string {
		return fmt.Sprintf(`UPDATE district SET d_ytd = d_ytd + 7 WHERE (d_w_id, d_id) = (%[1]d, %[2]d); UPDATE warehouse SET w_ytd = w_ytd + 7 WHERE w_id = %[1]d;
			UPDATE customer SET c_balance = c_balance - 7, c_ytd_payment = c_ytd_payment + 7, c_payment_cnt = c_payment_cnt + 1 WHERE (c_w_id, c_d_id, c_id) = (%[1]d, %[2]d, %[3]d);
			INSERT INTO history VALUES (%[3]d, %[2]d, %[1]d, %[2]d, %[1]d, now(), 7, 'routed')`, warehouse, 1+rand.N(10), 1+rand.N(3000))
	})
	stop()
	for _, cell := range splitCells {
		const orders = "SELECT sum(d_next_o_id) FROM district"
		before, stop := queryCell[int64](s, cell, orders), runUnrouted(cell)
		s.await("go-tpc places orders in "+cell, time.Minute, func() bool { return queryCell[int64](s, cell, orders) > before+10 })
		stop()
	}
	s.checkRefusesTwoCells("UPDATE warehouse SET w_ytd = -1 WHERE w_id = 1; INSERT INTO history VALUES (1, 1, 2, 1, 2, now(), 7, 'routed')")
	s.checkCount(d, "SELECT count(*) FROM history WHERE h_data = 'routed'")
	s.inCell("ledger-a", "UPDATE item SET i_price = 1.23 WHERE i_id = 1")
	s.await("the new price reaches ledger-c", time.Minute, func() bool { return queryCell[bool](s, "ledger-c", "SELECT i_price = 1.23 FROM item WHERE i_id = 1") })

	s.collectUnion("ledger-b", "whole")
	// One check would otherwise read the table for each customer.
	s.inCell("ledger-b", "CREATE INDEX ON whole.history (h_c_w_id, h_c_d_id, h_c_id); ANALYZE")
	// go-tpc prints a failed check, and still exits with code 0.
	out := s.execute(s.goTPC(t.Context(), "ledger-b", "whole", "check", "--threads=1"))
	if checks := strings.Count(out, "3.3.2."); checks != 3*11 || strings.Contains(out, "failed") {
		t.Errorf("want 11 consistency conditions for each warehouse, and no failure:\n%s", out)
	}
}

func (s *split) goTPC(ctx context.Context, cell, schema string, arguments ...string) *exec.Cmd {
	host, port, err := net.SplitHostPort(s.connect(cell).PgConn().Conn().RemoteAddr().String())
	noError(s.t, err)
	return exec.CommandContext(ctx, filepath.Join(binDir(s.t), "go-tpc"), append([]string{"tpcc", "--driver=postgres", "--host", host, "--port", port,
		"--user", cells.User, "--password", cells.Password, "--db", cells.Database, "--conn-params=sslmode=require&search_path=" + schema, "--warehouses=3"},
		arguments...)...)
}

// collectUnion copies the keyed rows of all cells into a new schema of one cell.
func (s *split) collectUnion(into, schema string) {
	ctx, union := s.t.Context(), s.connect(into).PgConn()
	s.inCell(into, "CREATE SCHEMA "+schema)
	for _, table := range s.keySpace.Spec.Tables {
		name := pgx.Identifier{table.Name}.Sanitize()
		s.inCell(into, fmt.Sprintf("CREATE UNLOGGED TABLE %s.%s (LIKE %[2]s INCLUDING INDEXES)", schema, name))
		for _, cell := range splitCells {
			var rows bytes.Buffer
			_, err := s.connect(cell).PgConn().CopyTo(ctx, &rows, "COPY "+name+" TO STDOUT")
			noError(s.t, err)
			_, err = union.CopyFrom(ctx, &rows, "COPY "+schema+"."+name+" FROM STDIN")
			noError(s.t, err)
		}
	}
}
