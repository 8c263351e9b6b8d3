package scenario

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/test/multikind/fault"
)

func TestS79ADifferentReplicaIsFoundAndRecloned(t *testing.T) {
	f := mariadbFleet(t)
	primary, standby, _ := f.pair(t)
	f.rootSQL(t, primary, "CREATE OR REPLACE TABLE rates (id int PRIMARY KEY, rate int) SELECT seq AS id, 1 AS rate FROM seq_1_to_1000")
	b := mariadbBusiness(t, f, false)
	noError(t, b.AwaitTransfers(t.Context(), 50, time.Minute))
	if _, err := f.atHub(t, "-n", "pay", "patch", "dset", "ledger-db", "--type", "merge", "-p", `{"spec":{"verification":{"schedule":"nightly"}}}`); err == nil {
		t.Error("an invalid schedule was accepted")
	}
	f.verify(t, 0, "Equal")

	f.rootSQL(t, standby, "SET @tripod_guard = 1, sql_log_bin = 0; UPDATE rates SET rate = 2 WHERE id = 421")
	report := f.verify(t, 2, "ledger-db in "+standby+" differs from the primary: table ledger.rates, id = 421")

	f.inject(t, fault.Fault{Kind: fault.Kill, Process: "agent", Center: standby})
	leader := remoteCenter
	if must(t)(f.Leader(t.Context())) == leader {
		leader = primary
	}
	noError(t, f.LeadFrom(t.Context(), leader))
	f.awaitOutput(t, "pay/ledger-db (table ledger.rates, id = 421", true, "preflight", "pay/ledger")
	noError(t, f.await(t.Context(), time.Minute, "the new leader exports the difference", func(ctx context.Context) (string, error) {
		if all, err := f.metrics(ctx, leader); !strings.Contains(fmt.Sprint(all), `key_range="id = 421"`) {
			return "the metric is absent", err
		}
		return "", nil
	}))
	f.verify(t, 2, "id = 421", "--last")

	must(t)(f.Tripodctl(t.Context(), "approve", regexp.MustCompile(`discard\.\S+`).FindString(report)))
	noError(t, f.await(t.Context(), 4*time.Minute, standby+" is re-cloned and back in the sync set", func(ctx context.Context) (string, error) {
		d, err := f.Dataset(ctx)
		if err != nil || d.Status.Verification.Replica(standby) == nil && d.Status.Rollout == nil {
			return "", err
		}
		return fmt.Sprint(d.Status.Conditions), nil
	}))
	noError(t, f.AwaitApplication(t.Context(), 2*time.Minute))
	f.verify(t, 0, "Equal")
	if old := must(t)(f.inDatabasePod(t, standby, "sh", "-c",
		"echo /var/lib/tripod-db/tripod/aside/epoch-*/data-*/ledger/rates.ibd")); strings.Contains(old, "*") {
		t.Error("the old data directory was not kept")
	}
	audit(t, b)
}

func (f *Fleet) inDatabasePod(t *testing.T, center string, command ...string) (string, error) {
	return f.execInDatabase(t.Context(), center, command...)
}

func (f *Fleet) rootSQL(t *testing.T, center, statements string) {
	t.Helper()
	must(t)(f.inDatabasePod(t, center, "mariadb", "--no-defaults", "--socket=/var/lib/tripod-db/run/mariadb.sock", "ledger", "-e", statements))
}

// verify runs tripodctl verify, and returns what it printed.
func (f *Fleet) verify(t *testing.T, code int, text string, flags ...string) string {
	t.Helper()
	cmd := f.prepare(t.Context(), "tripodctl", append([]string{"verify", "pay/ledger"}, flags...)...)
	said, err := cmd.CombinedOutput()
	if t.Logf("%s", said); cmd.ProcessState.ExitCode() != code || !strings.Contains(string(said), text) {
		t.Fatalf("want exit code %d and %q, got %v", code, text, err)
	}
	return string(said)
}
