package cellsim

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
	"tripod.dev/tripod/test/manual"
)

var applications = flag.String("applications", "", "the directory with miniflux.app, which make test-cell-schemas builds")

func startApplication(t *testing.T, cells int) realCells {
	if *applications == "" {
		t.Skip("`make test-cell-schemas` runs it")
	}
	return useServers(t, startServers(t, cells))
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

func TestMiniflux(t *testing.T) {
	r := startApplication(t, 2)
	miniflux := func(cell string, arguments ...string) {
		command := exec.Command(filepath.Join(*applications, "miniflux.app"), arguments...)
		command.Env = append(os.Environ(), "DATABASE_URL="+r.database(cell).server.DSN())
		if out, err := command.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", command, err, out)
		}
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
