package cellsim

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/cells"
	"tripod.dev/tripod/failover/guard/postgresql/celltest"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
	"tripod.dev/tripod/test/manual"
)

var applications = flag.String("applications", "", "the directory with go-tpc and miniflux.app, which make test-cell-schemas builds")

func startApplication(t *testing.T, cells int) realCells {
	if *applications == "" {
		t.Skip("`make test-cell-schemas` runs it")
	}
	return useServers(t, startServers(t, cells))
}

func (r realCells) execute(command *exec.Cmd) string {
	r.Helper()
	out, err := command.CombinedOutput()
	if err != nil {
		r.Fatalf("%s: %v: %s", command, err, out[max(0, len(out)-2000):])
	}
	return string(out)
}

// split follows the manual: assess, run the proposed SQL, create the KeySpace, and let the empty cells get the schema.
func (r realCells) split(key string) {
	r.Helper()
	plan, findings := r.correct([]session{r.in("c0")}, key)
	if r.Logf("the proposal is %+v", plan.Layout); len(findings) > 0 {
		r.Fatalf("the proposed SQL leaves %v", findings)
	}
	r.adopt(plan)
	r.awaitValid()
}

// driver sends each transaction to the cell that owns its key, and learns the owners from refusals.
type driver struct {
	mu        sync.Mutex
	addresses map[string]string
	// A transaction is in doubt if its connection was lost.
	acknowledged, inDoubt atomic.Int64
}

func (d *driver) follow(r realCells) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.addresses = map[string]string{}
	for _, db := range r.databases {
		d.addresses[db.name] = db.server.DSN()
	}
}

func (d *driver) address(cell string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.addresses[cell]
}

// run sends transactions for the keys from 1 to keys until ctx ends.
func (d *driver) run(ctx context.Context, t *testing.T, keys int, transaction func(key int) string) {
	owners, conns := slices.Repeat([]string{"c0"}, keys+1), map[string]*pgx.Conn{}
	for pace := time.Tick(30 * time.Millisecond); ctx.Err() == nil; <-pace {
		key := 1 + rand.N(keys)
		cell := owners[key]
		if conns[cell] == nil {
			if conns[cell], _ = pgx.Connect(ctx, d.address(cell)); conns[cell] == nil {
				continue
			}
			defer conns[cell].Close(context.Background())
		}
		_, err := conns[cell].Exec(t.Context(), fmt.Sprintf("SELECT tripod.enter(%d); %s", key, transaction(key)))
		switch refusal, refused := cells.AsRefusal(err); {
		case err == nil:
			d.acknowledged.Add(1)
		case refused:
			owners[key] = refusal.Cell
		case conns[cell].IsClosed():
			d.inDoubt.Add(1)
			conns[cell] = nil
		case !slices.Contains([]string{"25006", "40P01"}, sqlState(err)):
			t.Errorf("the transaction of key %d failed: %v", key, err)
			return
		}
	}
}

// divideUnderLoad gives key 2 to c1 and key 3 to c2. The source, which is also the reference cell, fails over during the first move.
func (r realCells) divideUnderLoad(transaction func(key int) string) *driver {
	failOver, d := r.database("c0").server.AddStandby(), &driver{}
	d.follow(r)
	ctx, stop := context.WithCancel(r.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for range 3 {
		clients.Go(func() { d.run(ctx, r.T, 3, transaction) })
	}
	awaitWrites := func() {
		before := d.acknowledged.Load()
		r.until("clients write", func() bool { return d.acknowledged.Load() > before+100 })
	}
	awaitWrites()
	r.beginMove("2", "c0", "c1")
	r.reach(v1alpha1.SlotsComparing)
	r.replaceServer(r.database("c0"), failOver())
	d.follow(r)
	if r.endMove(""); r.run.Status.SlotMoves[0].Attempt != 2 {
		r.Errorf("the failover did not restart the copy: %+v", r.run.Status.SlotMoves[0])
	}
	awaitWrites()
	r.move("3", "c0", "c2")
	awaitWrites()
	r.mustCleanUp()
	return d
}

// checkCount requires that the cells have each acknowledged transaction once.
func (r realCells) checkCount(d *driver, query string) {
	count, err := r.report(query, nil)
	r.must(err)
	if r.Logf("%d acknowledged, %d in doubt, %d found", d.acknowledged.Load(), d.inDoubt.Load(), count); count < d.acknowledged.Load() ||
		count > d.acknowledged.Load()+d.inDoubt.Load() {
		r.Error("transactions were lost or repeated")
	}
}

func TestPgbench(t *testing.T) {
	r := startApplication(t, 3)
	r.execute(exec.Command(celltest.Binary("pgbench"), "--initialize", "--scale=3", "--foreign-keys", r.databases[0].server.DSN()))
	r.split("pgbench_branches.bid")
	d := r.divideUnderLoad(func(branch int) string {
		return fmt.Sprintf(`UPDATE pgbench_accounts SET abalance = abalance + %[4]d WHERE aid = %[3]d; UPDATE pgbench_tellers SET tbalance = tbalance + %[4]d WHERE tid = %[2]d;
			UPDATE pgbench_branches SET bbalance = bbalance + %[4]d WHERE bid = %[1]d; INSERT INTO pgbench_history VALUES (%[2]d, %[1]d, %[3]d, %[4]d, now())`,
			branch, 10*branch-rand.N(10), 100000*branch-rand.N(100000), 1+rand.N(5000))
	})
	r.checkCount(d, "SELECT count(*) FROM pgbench_history WHERE tripod.covers($1, bid)")
	r.in("c1").fails("TC421", "UPDATE pgbench_branches SET bbalance = 0 WHERE bid = 2; INSERT INTO pgbench_history VALUES (1, 1, 1, 1, now())")
	for i, db := range r.databases {
		r.in(db.name).returns(fmt.Sprint(i+1, " 100000 t"), `SELECT concat_ws(' ', bid, (SELECT count(*) FROM pgbench_accounts), bbalance = ALL (ARRAY[
			(SELECT sum(abalance) FROM pgbench_accounts), (SELECT sum(tbalance) FROM pgbench_tellers), (SELECT sum(delta) FROM pgbench_history)])) FROM pgbench_branches`)
	}
}

func goTPC(ctx context.Context, server *celltest.Server, arguments ...string) *exec.Cmd {
	host, port, _ := strings.Cut(server.Address(), ":")
	return exec.CommandContext(ctx, filepath.Join(*applications, "go-tpc"), append([]string{"tpcc", "--driver=postgres", "--user=app", "--host", host, "--port", port,
		"--db=app", "--conn-params=sslmode=disable", "--warehouses=3"}, arguments...)...)
}

func TestTPCC(t *testing.T) {
	r := startApplication(t, 3)
	r.execute(goTPC(t.Context(), r.databases[0].server, "prepare", "--no-check", "--threads=2"))
	r.in("c0").run("ANALYZE")
	r.split("warehouse.w_id")

	// go-tpc chooses its warehouses itself, so the cells must refuse most of its transactions, and those that span cells.
	ctx, stop := context.WithCancel(t.Context())
	var unrouted sync.WaitGroup
	for _, db := range r.databases {
		workload := goTPC(ctx, db.server, "run", "--ignore-error", "--silence", "--threads=1")
		r.must(workload.Start())
		unrouted.Go(func() { _ = workload.Wait() })
	}
	d := r.divideUnderLoad(func(warehouse int) string {
		return fmt.Sprintf(`UPDATE district SET d_ytd = d_ytd + 7 WHERE (d_w_id, d_id) = (%[1]d, %[2]d); UPDATE warehouse SET w_ytd = w_ytd + 7 WHERE w_id = %[1]d;
			UPDATE customer SET c_balance = c_balance - 7, c_ytd_payment = c_ytd_payment + 7, c_payment_cnt = c_payment_cnt + 1 WHERE (c_w_id, c_d_id, c_id) = (%[1]d, %[2]d, %[3]d);
			INSERT INTO history VALUES (%[3]d, %[2]d, %[1]d, %[2]d, %[1]d, now(), 7, 'routed')`, warehouse, 1+rand.N(10), 1+rand.N(3000))
	})
	for _, db := range r.databases[1:] {
		const orders = "SELECT sum(d_next_o_id) FROM district"
		before := r.in(db.name).value(orders)
		r.until("go-tpc places an order in cell "+db.name, func() bool { return r.in(db.name).value(orders) != before })
	}
	stop()
	unrouted.Wait()
	r.checkCount(d, "SELECT count(*) FROM history WHERE h_data = 'routed' AND tripod.covers($1, h_w_id)")
	r.in("c0").run("UPDATE item SET i_price = 1.23 WHERE i_id = 1")
	r.in("c2").eventuallyReturns("1.23", "SELECT i_price FROM item WHERE i_id = 1")
	// go-tpc prints a failed check, and still exits with code 0.
	out := r.execute(goTPC(t.Context(), r.union(), "check", "--threads=2"))
	if checks := strings.Count(out, "3.3.2."); checks != 3*11 || strings.Contains(out, "failed") {
		t.Errorf("want 11 consistency conditions for each warehouse, and no failure:\n%s", out)
	}
}

// union returns a new server with the rows of all cells.
func (r realCells) union() *celltest.Server {
	server, source := celltest.Start(r.T), r.database("c1").server
	whole := session{r, r.connect(server.DSN())}
	restore := func(section string) {
		dump := r.execute(exec.Command(celltest.Binary("pg_dump"), "--section", section, "--table=public.*", "--no-privileges", source.DSN()))
		whole.run(strings.Join(slices.DeleteFunc(strings.Split(dump, "\n"), func(line string) bool {
			return strings.HasPrefix(line, `\`) || strings.Contains(line, "tripod_cell")
		}), "\n"))
	}
	restore("pre-data")
	for _, table := range r.keySpace.Spec.Tables {
		for _, db := range r.databases {
			var rows bytes.Buffer
			_, err := r.in(db.name).conn.PgConn().CopyTo(r.Context(), &rows, "COPY "+table.Name+" TO STDOUT")
			r.must(err)
			_, err = whole.conn.PgConn().CopyFrom(r.Context(), &rows, "COPY public."+table.Name+" FROM STDIN")
			r.must(err)
		}
	}
	restore("post-data")
	whole.run("CREATE INDEX ON public.history (h_c_w_id, h_c_d_id, h_c_id); ANALYZE") // One check would read the table for each customer.
	return server
}

func TestMiniflux(t *testing.T) {
	r := startApplication(t, 2)
	miniflux := func(cell string, arguments ...string) {
		command := exec.Command(filepath.Join(*applications, "miniflux.app"), arguments...)
		command.Env = append(os.Environ(), "DATABASE_URL="+r.database(cell).server.DSN())
		r.execute(command)
	}
	miniflux("c0", "-migrate")
	c0 := r.in("c0").run(`INSERT INTO users (id, username) VALUES (1, 'first'), (5, 'second'); INSERT INTO categories (id, user_id, title) VALUES (1, 1, 'All'), (2, 5, 'All');
		INSERT INTO feeds (id, user_id, category_id, title, feed_url, site_url) VALUES (1, 5, 2, 'Feed', 'http://feed.test', 'http://site.test');
		INSERT INTO icons (id, hash, mime_type, content) VALUES (1, 'h', 'image/png', ''); INSERT INTO feed_icons (feed_id, icon_id) VALUES (1, 1)`)
	_, findings := r.assess("users.id")
	rules := map[cellcommand.Rule]int{}
	for _, finding := range findings {
		rules[finding.Rule]++
	}
	if t.Log(rules); rules["MissingKey"] == 0 || rules["UniqueIndex"] == 0 || rules["ForeignKey"] == 0 {
		t.Errorf("the assessment has missed an obstacle: %v", findings)
	}
	r.split("users.id")
	r.move("5-9", "c0", "c1")
	r.mustCleanUp()
	miniflux("c1", "-migrate") // It fails if the new cell lacks the history of migrations.
	const icons = "SELECT u.username FROM users u JOIN feeds f ON f.user_id = u.id JOIN feed_icons ON feed_id = f.id JOIN icons i ON i.id = icon_id"
	r.in("c1").run("DELETE FROM feed_icons; INSERT INTO feed_icons (feed_id, icon_id) VALUES (1, 1)").returns("second", icons)
	c0.returns("", icons)
}

// TestTheManualsJDBCExample needs a JDK and Debian's package libpostgresql-jdbc-java.
func TestTheManualsJDBCExample(t *testing.T) {
	r := startApplication(t, 2)
	r.startAccounts()
	source := filepath.Join(t.TempDir(), "Deposit.java")
	r.must(os.WriteFile(source, []byte(manual.Programs(t, "cell-applications", "Use JDBC", "java")[0]), 0o600))
	deposit := exec.Command("java", "-cp", "/usr/share/java/postgresql.jar", source, "5", "7")
	for _, db := range r.databases {
		deposit.Args = append(deposit.Args, db.name+"=jdbc:postgresql://"+db.server.Address()+"/app?user=app&sslmode=disable")
	}
	r.beginMove("5-9", "c0", "c1")
	r.reach(v1alpha1.SlotsOpening)
	const rollbacks = "SELECT xact_rollback FROM pg_stat_database WHERE datname = 'app'"
	c0 := r.asSuperuser("c0")
	before := c0.value(rollbacks)
	var out bytes.Buffer
	deposit.Stdout, deposit.Stderr = &out, &out
	r.must(deposit.Start())
	// The hub stands still until the program has been refused.
	r.must(wait.PollUntilContextTimeout(t.Context(), 50*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
		return c0.value(rollbacks) != before, nil
	}))
	r.endMove("")
	if err := deposit.Wait(); err != nil {
		t.Fatalf("%v: %s", err, &out)
	}
	r.in("c1").returns(8, "SELECT balance FROM accounts WHERE id = 5")
}

// TestCostOfTheReportFilter alternates the queries, so that a change of the machine's speed affects both.
func TestCostOfTheReportFilter(t *testing.T) {
	for _, keyType := range []v1alpha1.KeyType{v1alpha1.KeyNumeric, v1alpha1.KeyHashed} {
		r := startApplication(t, 2)
		r.keySpace.Spec.KeyType = keyType
		r.inAll(accountsTable)
		c0 := r.in("c0").run("INSERT INTO accounts SELECT generate_series(1, 200000)").run("VACUUM ANALYZE accounts")
		r.start("accounts/id")
		measure := func(state string) {
			const rounds, query = 31, "SELECT sum(balance) FROM accounts"
			covered := c0.run("BEGIN ISOLATION LEVEL REPEATABLE READ").value("SELECT slots FROM tripod.begin_report()")
			var times [2][]float64
			for i := range 2 * rounds {
				began := time.Now()
				c0.run([]string{query, query + " WHERE tripod.covers('" + covered + "', id)"}[i%2])
				times[i%2] = append(times[i%2], 1000*time.Since(began).Seconds())
			}
			c0.run("COMMIT")
			plain := stats.Percentile(times[0], 50)
			report.Row{Bench: fmt.Sprint("cells/report-filter/", keyType, "/", state), Ours: stats.Percentile(times[1], 50), Peer: "the plain query", Theirs: plain,
				Unit: "ms", Better: report.Lower, Rounds: rounds, Goal: new(2 * plain)}.Print(os.Stdout)
		}
		measure("own-rows")
		r.move("9", "c0", "c1")
		measure("retained-rows")
	}
}
