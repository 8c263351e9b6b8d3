package scenario

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/traffic"
)

// onMySQL is the shared fleet while its ledger is a MySQL.
var onMySQL *Fleet

// mysqlInstallation returns the directory above MySQL's bin. Outside CI, it skips the test if there is none.
func mysqlInstallation(t *testing.T) string {
	installation := os.Getenv("TRIPOD_MYSQL")
	if installation == "" {
		const missing = "MySQL is not installed: put micromamba on the PATH, or set TRIPOD_MYSQL to the directory above MySQL's bin"
		if os.Getenv("CI") == "true" {
			t.Fatal(missing)
		}
		t.Skip(missing)
	}
	return installation
}

// mysqlFleet returns the shared fleet, repaired, with the ledger of deploy/mysql.
func mysqlFleet(t *testing.T) *Fleet {
	record(t)
	installation := mysqlInstallation(t)
	start := time.Now()
	tell := func(line string) { fmt.Printf("%7.1fs  %s\n", time.Since(start).Seconds(), line) }
	if onMySQL == nil || shared.fleet != onMySQL {
		discardLab(t)
		config := lab.Config{Name: labName(), BinDir: binDir(t), Nodes: lab.NodesReal}
		noError(t, lab.CacheMySQL(t.Context(), config, installation, tell))
		shared.fleet, shared.err = Boot(t.Context(), config, tell)
		onMySQL = shared.fleet
		noError(t, shared.err)
		noError(t, onMySQL.applyMySQLLedger(t.Context(), installation))
	}
	f := onMySQL
	f.handTo(t, tell)
	noError(t, f.AwaitApplication(t.Context(), 6*time.Minute))
	f.remoteFollows(t)
	return f
}

// rejoinsMySQL repairs the lab after a failover, and approves the clones that errant transactions require.
func (f *Fleet) rejoinsMySQL(t *testing.T, from, to string) {
	t.Helper()
	noError(t, f.Repair(t.Context()))
	f.rejoinsWithApproval(t, from, 5*time.Minute)
	f.rejoinsWithApproval(t, remoteCenter, 5*time.Minute)
	noError(t, f.awaitStandInGone(t.Context(), from, to))
}

func TestS140MySQLLosesPower(t *testing.T) {
	f := mysqlFleet(t)
	f.goHome(t)
	primary, standby, _ := f.pair(t)
	// The failback needs a replica that catches up. On two busy cores, one replays hardly more than the default rate.
	b := mariadbBusiness(t, f, true, func(c *traffic.Config) { c.Pause = 50 * time.Millisecond })
	result, err := b.LosePrimary(t.Context(), false)
	noError(t, err)
	if t.Logf("%+v", result); result.Promoted != standby || !result.EvidenceVerified {
		t.Errorf("want %s promoted, with evidence", standby)
	}
	f.rejoinsMySQL(t, primary, standby)
	f.settled(t, primary, standby)

	f.holdFor(t, 1) // by default, a failback requires ten minutes under one hub leader
	resume := f.stallMySQLReplay(t, primary)
	failback := f.order(t, "failback", application)
	f.comesTo(t, failback, v1alpha1.RunPreflight, "has to replay")
	noError(t, b.AwaitTransfers(t.Context(), 50, time.Minute))
	resume()
	f.comesTo(t, failback, v1alpha1.RunCompleted)
	says(t, must(t)(f.Tripodctl(t.Context(), "run", failback)), "has every write")
	noError(t, b.AwaitTransfers(t.Context(), 100, time.Minute))
	audit(t, b)
}

// stallMySQLReplay locks a table on a replica, as a report would, and waits until its lag exceeds half of the default pause limit.
func (f *Fleet) stallMySQLReplay(t *testing.T, center string) (resume func()) {
	query := func(ctx context.Context, sql string) (string, error) {
		return f.Kubectl(ctx, nil, "--context", "direct-"+center, "-n", "pay", "exec", "ledger-db-0", "--",
			"mysql", "-uroot", "-S", "/var/lib/tripod-db/run/mysql.sock", "-e", sql)
	}
	go func() {
		_, _ = query(t.Context(), "DO GET_LOCK('report', 0); LOCK TABLES ledger.accounts READ; DO SLEEP(120)") // It ends by KILL.
	}()
	noError(t, f.await(t.Context(), time.Minute, center+" lags", func(ctx context.Context) (string, error) {
		status, err := query(ctx, `SHOW REPLICA STATUS\G`)
		if regexp.MustCompile(`Seconds_Behind_Source: \d\d`).MatchString(status) {
			return "", err
		}
		return "it is less than 10 s behind", err
	}))
	return func() { must(t)(query(t.Context(), "SET @id = IS_USED_LOCK('report'); KILL @id")) }
}

func TestS141MySQLIsDrilledVerifiedAndRolledOut(t *testing.T) {
	f := mysqlFleet(t)
	b := mariadbBusiness(t, f, true)
	t.Run("drill", func(t *testing.T) { drillUnderLoad(t, b) })
	t.Run("verify", func(t *testing.T) { t.Log(must(t)(f.Tripodctl(t.Context(), "verify", application))) })
	f.rollsUnder(t, b, func(string) { f.changeSettingAndPasswords(t) })
	f.remoteFollows(t) // It restarts to follow the new primary.
	report, err := f.Tripodctl(t.Context(), "preflight", application)
	if says(t, report, "TimeZones"); err != nil {
		t.Errorf("%v\n%s", err, report)
	}
}

func TestS142MySQLLosesItsStandby(t *testing.T) {
	b := mariadbBusiness(t, mysqlFleet(t), true)
	b.losesStandby(t, func(primary, standby string) (inject, undo fault.Fault) {
		return fault.Fault{Kind: fault.Cut, Center: primary, Peer: standby}, fault.Fault{Kind: fault.Heal}
	})
	audit(t, b)
}

func TestS142MySQLFetchesFromTheRemoteStandby(t *testing.T) {
	b := mariadbBusiness(t, mysqlFleet(t), true)
	from, to := b.losesLinkAndThenPrimary(t)
	b.fleet.rejoinsMySQL(t, from, to)
	b.rejoins(t, from, to)
}

func TestS143MySQLHangs(t *testing.T) {
	f := mysqlFleet(t)
	b := mariadbBusiness(t, f, true)
	from, to := b.primaryFails(t, v1alpha1.FaultUnresponsive, v1alpha1.FenceAcknowledged, func(primary string) (fault.Effect, error) {
		return f.Inject(t.Context(), fault.Fault{Kind: fault.Stop, Process: "mysql", Center: primary})
	})
	f.rejoinsMySQL(t, from, to)
	b.rejoins(t, from, to)
}
