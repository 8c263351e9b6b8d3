package scenario

import (
	"bufio"
	"context"
	"errors"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/traffic"
)

// S48: no way out stops a database, and none changes anything without --yes.
func TestS48LeavingIsRefusedOrAnnounced(t *testing.T) {
	f := fleet(t)
	primary, standby, before := f.pair(t)
	for command, refusal := range map[string]string{
		"cluster " + primary:                "has the primary of dataset pay/ledger-db",
		"cluster " + standby:                "last synchronous standby",
		"hub":                               "tripodctl remove protection pay/ledger-db",
		"agent --context direct-" + primary: "runs a database that needs the agent",
		"agent --context hub":               "to the hub",
		"protection ledger-db":              "does not have the form NAMESPACE/DATASET",
	} {
		_, err := f.Tripodctl(t.Context(), strings.Fields("remove "+command+" --yes")...)
		saysError(t, err, refusal)
	}
	says(t, must(t)(f.Tripodctl(t.Context(), "remove", "protection", "pay/ledger-db")), "restart pod ledger-db-0", "Nothing was changed")
	says(t, must(t)(f.Tripodctl(t.Context(), "remove", "cluster", remoteCenter)), "from Dataset pay/ledger-db", "Nothing was changed")
	if _, _, after := f.pair(t); after.Generation != before.Generation {
		t.Errorf("the dataset was changed: %+v", after.Spec)
	}
}

// S48: docs/leaving.md under traffic, until the ledger runs on with nothing of Tripod around it.
func TestS48EverythingLeaves(t *testing.T) {
	record(t)
	f, ctx := bootOwn(t, must(t)(filepath.Abs(folder+"/bin")), ledger.Params{}), t.Context()
	primary, standby, _ := f.pair(t)
	b := business(t, f)
	noError(t, b.AwaitTransfers(ctx, 100, time.Minute))
	began := traffic.Monotonic()

	f.follows(t, "leaving", "Remove a cluster from the hub")
	f.follows(t, "leaving", "Uninstall an agent")
	noError(t, f.AwaitApplication(ctx, time.Minute))
	const erase = "/run/tripod/bin/tripod-hub erase --config /var/lib/tripod-hub/config.yaml --yes 2>&1; ls /var/lib/tripod-hub/data"
	says(t, f.inside(ctx, t, remoteCenter, erase), "in use by another process", "pki")
	f.inject(t, fault.Fault{Kind: fault.Kill, Process: "hub", Center: remoteCenter})
	says(t, f.inside(ctx, t, remoteCenter, erase), "1 datasets (pay/ledger-db)", "pki")
	noError(t, f.Lab.ReplaceHubMember(ctx, remoteCenter))
	noError(t, f.Lab.AwaitHub(ctx))

	for _, step := range []string{"scale StatefulSet", "restart pod", "remove tripod-guard"} {
		f.killsAt(t, step, "remove", "protection", "pay/ledger-db", "--yes")
	}
	f.follows(t, "leaving", "Remove protection from a database")
	noError(t, b.AwaitTransfers(ctx, 100, time.Minute))
	noError(t, b.Stop())
	pauses, err := b.pauses(began)
	noError(t, err)
	b.longest = pauses[0]
	t.Logf("the longest pauses of writes were %v", pauses[:3])
	for _, cluster := range []string{primary, standby} {
		must(t)(f.Kubectl(ctx, nil, "--context", "direct-"+cluster, "-n", "pay", "wait", "--for=delete", "secret/tripod-guard-ledger-db"))
	}
	must(t)(f.Kubectl(ctx, nil, "--context", "direct-"+standby, "-n", "pay", "wait", "--for=delete", "pod/ledger-db-0"))
	must(t)(f.Kubectl(ctx, nil, "--context", "direct-"+standby, "-n", "pay", "get", "secret/ledger-db-credentials"))

	f.follows(t, "leaving", "Remove the hub")
	for _, c := range f.Lab.Centers() {
		f.inject(t, fault.Fault{Kind: fault.Kill, Process: "hub", Center: c.Name})
		if out := f.inside(ctx, t, c.Name, erase); !strings.HasSuffix(out, ".\napiserver\n") {
			t.Errorf("want only the audit log's folder left in %s: %s", c.Name, out)
		}
		f.hasNoTrace(t, c.Name)
	}
	for _, command := range []string{"delete pod ledger-db-0", "wait --for=create pod/ledger-db-0", "wait --for=condition=Ready pod/ledger-db-0 --timeout=2m"} {
		must(t)(f.Kubectl(ctx, nil, strings.Fields("--context direct-"+primary+" -n pay "+command)...))
	}
	noError(t, f.await(ctx, time.Minute, "the plain database has every transfer", func(ctx context.Context) (string, error) {
		report, err := b.Audit(ctx, standby, remoteCenter)
		t.Logf("audit: %+v", report)
		return "", errors.Join(err, report.Err())
	}))
}

// killsAt kills tripodctl when it announces a step.
func (f *Fleet) killsAt(t *testing.T, step string, arguments ...string) {
	t.Helper()
	command := f.prepare(t.Context(), "tripodctl", arguments...)
	command.Stderr = t.Output()
	out, err := command.StdoutPipe()
	noError(t, errors.Join(err, command.Start()))
	defer command.Wait()
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if _, action, _ := strings.Cut(lines.Text(), " "); strings.HasPrefix(lines.Text(), step) || strings.HasPrefix(action, step) {
			noError(t, command.Process.Kill())
			return
		}
	}
	t.Fatalf("tripodctl %v did not come to step %s", arguments, step)
}

// hasNoTrace searches the metadata of every object of a cluster.
func (f *Fleet) hasNoTrace(t *testing.T, cluster string) {
	t.Helper()
	there := "--context=direct-" + cluster
	kinds := slices.DeleteFunc(strings.Fields(must(t)(f.Kubectl(t.Context(), nil, there, "api-resources", "--verbs=list", "-o", "name"))),
		func(kind string) bool { return strings.HasPrefix(kind, "events") })
	all := must(t)(f.Kubectl(t.Context(), nil, there, "get", strings.Join(kinds, ","), "-A", "--show-managed-fields", "-o",
		`jsonpath={range .items[*]}{.kind} {.metadata.namespace} {.metadata.name} {.metadata.labels} {.metadata.annotations} {.metadata.managedFields[*].manager}{"\n"}{end}`))
	if traces := regexp.MustCompile(`.*\btripod.*`).FindAllString(all, -1); len(traces) > 0 {
		t.Errorf("%s still has\n%s", cluster, strings.Join(traces, "\n"))
	}
	says(t, must(t)(f.Tripodctl(t.Context(), "remove", "agent", there, "--yes")), "there is nothing to remove")
}
