package scenario

import (
	"context"
	"testing"
	"time"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// explainFailure prints the hub's view of the ledger and the logs of its databases after a failure, because the lab is then removed.
func (f *Fleet) explainFailure(t *testing.T) {
	if !t.Failed() {
		return
	}
	f.explainRuns(t)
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

// explainRuns prints after a failure why runs have not completed. Each gets one line, because a summary of the output keeps only first lines.
func (f *Fleet) explainRuns(t *testing.T) {
	if !t.Failed() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), 10*time.Second)
	defer cancel()
	var runs v1alpha1.RecoveryRunList
	hub, err := f.API()
	if err == nil {
		err = hub.List(ctx, &runs)
	}
	if err != nil {
		t.Logf("cannot list the runs: %v", err)
	}
	for _, run := range runs.Items {
		if st := run.Status; st.Phase != v1alpha1.RunCompleted {
			t.Logf("run %s is %s (%s): %s", run.Name, st.Phase, st.Reason, st.Message)
		}
	}
}
