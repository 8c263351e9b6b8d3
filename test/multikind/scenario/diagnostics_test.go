package scenario

import (
	"context"
	"testing"
	"time"

	"tripod.dev/tripod/deploy/ledger"
)

// explainFailure prints the hub's view of the ledger and the logs of its databases after a failure, because the lab is then removed.
func (f *Fleet) explainFailure(t *testing.T) {
	if !t.Failed() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), 30*time.Second)
	defer cancel()
	if d, err := f.Dataset(ctx); err == nil {
		t.Log(states(d))
	}
	for _, command := range []string{"apps", "runs"} {
		out, _ := f.prepare(ctx, "tripodctl", command).CombinedOutput() // The exit code reports the problems that the output names.
		t.Logf("tripodctl %s:\n%s", command, out)
	}
	for _, c := range f.Lab.Centers() {
		log, err := f.Kubectl(ctx, nil, "--context", "direct-"+c.Name, "-n", ledger.Namespace, "logs", "ledger-db-0", "--tail=60")
		t.Logf("%s (%v):\n%s", c.Name, err, log)
	}
}
