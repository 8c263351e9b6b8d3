package effector_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// The guard has moved the data directory and edited postgresql.auto.conf when PostgreSQL fails to start.
func TestAFailedTakeoverIsRolledBackOnTheVolume(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "north-1")
	f.existing("pgdata")
	autoConf := f.volume("north-1", "pgdata", "postgresql.auto.conf")
	const settings = "listen_addresses = '*'\nssl_ca_file = '/missing'\n"
	must(t, os.WriteFile(autoConf, []byte(settings), 0o600))
	f.commit(func() {
		f.primary, f.epoch, f.parameters = "north-1", 1, map[string]string{"max_prepared_transactions": "3"}
	})
	f.comeBack("north-1")
	// The hub repeats a promotion, and on a busy machine the first one may find no fresh proof.
	wait(t, 3*time.Minute, "PostgreSQL fails on the missing file", func() bool {
		f.direct("north-1", agentv1.Verb_VERB_PROMOTE, 10*tick, nil)
		return strings.Contains(f.observed("north-1").String(), "/missing")
	})
	f.off("north-1")

	release := func() *exec.Cmd {
		return exec.Command("sh", append([]string{"../../cmd/tripodctl/internal/cli/takeover/release.sh", f.volume("north-1"),
			guardBinary, "release", "--volume", f.volume("north-1")}, f.centers["north-1"].flags...)...)
	}
	stateFile := f.volume("north-1", "tripod", "state.json")
	state, err := os.ReadFile(stateFile)
	must(t, err)
	must(t, os.WriteFile(stateFile, []byte(strings.Replace(string(state), `"epoch": 1`, `"epoch": 2`, 1)), 0o600))
	if out, err := release().CombinedOutput(); err == nil || !strings.Contains(string(out), "nothing was changed") {
		t.Fatalf("the rollback of a volume that has seen a failover: %v: %s", err, out)
	}
	must(t, os.WriteFile(stateFile, state, 0o600))
	succeeds(t, release())
	succeeds(t, release())
	if now, err := os.ReadFile(autoConf); string(now) != settings {
		t.Errorf("postgresql.auto.conf is %q: %v", now, err)
	}
	p := f.runPlain("north-1", f.volume("north-1", "pgdata"), "admin", "--max_prepared_transactions=3")
	if got := succeeds(t, p.psql("ledger", "COMMIT PREPARED 'xa'; SELECT count(*) FROM transfer")); got != "2" {
		t.Errorf("%s of 2 rows are there", got)
	}
}
