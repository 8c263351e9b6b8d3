package scenario

import (
	"context"
	"strings"
	"testing"
	"time"
)

// A team without a right in the whole hub moves its application, through a plan whose Job runs in a
// real cluster, and reads the report.
func TestATeamMovesItsOwnApplication(t *testing.T) {
	f := fleet(t)
	hub := desk{t: t, fleet: f, flags: "--context hub -n pay "}
	t.Cleanup(func() { drop(t, f, "hub", "-n", "pay", "rolebinding/team", "rolebinding/clusters") })
	hub.do("create rolebinding team --clusterrole admin --group pay")
	plan := f.runbook(t, "Ordered",
		`{name: books, at: BeforeRun, job: {in: Active, image: "tripod.dev/postgresql:15", command: [/bin/sh, -c, echo they balance]}}`)
	team := f.personOf(t, "pay", "tom")
	move := []string{"--kubeconfig", team, "switchover", "pay/ledger", "--plan", plan}
	b := business(t, f)

	_, err := f.Tripodctl(t.Context(), move...)
	saysError(t, err, "lacks an RBAC permission (use on")
	hub.do("create rolebinding clusters --clusterrole tripod:use-all-clusters --group pay")
	var out string
	if err := f.await(t.Context(), 2*time.Minute, "the team has moved the ledger", func(ctx context.Context) (_ string, err error) {
		out, err = f.Tripodctl(ctx, move...)
		return "", err
	}); err != nil {
		t.Fatal(err)
	}
	run := strings.Fields(out)[1]
	says(t, must(t)(f.Tripodctl(t.Context(), "--kubeconfig", team, "report", run)), "verified", "requested by pay:tom", "they balance")
	audit(t, b)
}
