package scenario

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestS93StatusAndReportsTellTheTruth(t *testing.T) {
	f := fleet(t)
	f.configureHub(t, f.ledgerProbes())
	noError(t, f.AwaitApplication(t.Context(), 3*time.Minute))
	t.Run("a release without a ready pod", func(t *testing.T) { releaseWithoutReadyPod(t, f) })
	t.Run("a probe", func(t *testing.T) { probeOfTheLedger(t, f) })
	b := business(t, f)
	t.Run("a scheduled drill", func(t *testing.T) { scheduledDrill(t, f) })
	result, err := b.LosePrimary(t.Context(), false)
	noError(t, err)
	t.Run("the compliance table", func(t *testing.T) {
		run, err := f.recoveryRun(t.Context(), result.Run)
		noError(t, err)
		rto := strings.TrimRight(strings.TrimRight(run.Status.Measured.RTO(), "0"), ".")
		says(t, must(t)(f.Tripodctl(t.Context(), "compliance", "-o", "csv", "--from", time.Now().UTC().AddDate(0, 0, -1).Format(time.DateOnly))),
			","+rto+",0,", result.Run, "Succeeded")
		says(t, must(t)(f.Tripodctl(t.Context(), "compliance", "--to", "2020-01-01")), "NotMeasured")
		for _, command := range [][]string{{"apps"}, {"runs"}, {"report", result.Run}} {
			out, _ := f.prepare(t.Context(), "tripodctl", command...).Output() // apps exits with 2 while a center is down
			says(t, string(out), rto)
		}
	})
	t.Run("a support bundle", func(t *testing.T) { supportBundle(t, b, result) })
	noError(t, b.Restore(t.Context(), result))
	audit(t, b)
}

// inPay runs kubectl at the hub, also after the test has ended.
func (f *Fleet) inPay(t *testing.T, arguments ...string) string {
	t.Helper()
	return must(t)(f.Kubectl(context.WithoutCancel(t.Context()), nil, append([]string{"--context", "hub", "-n", ledger.Namespace}, arguments...)...))
}

// awaitLedger waits until the description of the ledger's Application contains a text.
func (f *Fleet) awaitLedger(t *testing.T, limit time.Duration, want string, describe func(*v1alpha1.Application) string) {
	t.Helper()
	noError(t, f.await(context.WithoutCancel(t.Context()), limit, "the ledger shows "+want, func(ctx context.Context) (string, error) {
		var app v1alpha1.Application
		api, err := f.API()
		if err == nil {
			err = api.Get(ctx, client.ObjectKey{Namespace: ledger.Namespace, Name: "ledger"}, &app)
		}
		if got := describe(&app); !strings.Contains(got, want) {
			return "it shows " + got, err
		}
		return "", err
	}))
}

func healthOf(app *v1alpha1.Application) string {
	health := app.CurrentHealth()
	if health.State == v1alpha1.HealthHealthy || health.State == v1alpha1.HealthNoncompliant { // earlier scenarios may have missed the RTO
		return "working"
	}
	return fmt.Sprint(health.Problems)
}

func releaseWithoutReadyPod(t *testing.T, f *Fleet) {
	f.awaitLedger(t, 2*time.Minute, "working", healthOf)
	defer func() {
		f.inPay(t, "patch", "deploy/ledger-api", "-p",
			`{"spec":{"strategy":null,"template":{"spec":{"containers":[{"name":"api","image":"tripod.dev/ledger-api:dev"}]}}}}`)
		f.awaitLedger(t, 2*time.Minute, "working", healthOf)
	}()
	f.inPay(t, "patch", "deploy/ledger-api", "-p",
		`{"spec":{"strategy":{"type":"Recreate","rollingUpdate":null},"template":{"spec":{"containers":[{"name":"api","image":"tripod.dev/pause:dev"}]}}}}`)
	f.awaitLedger(t, time.Minute, "Unavailable NoReadyPod Placement ledger", healthOf)
	command := f.prepare(t.Context(), "tripodctl", "apps")
	out, _ := command.CombinedOutput()
	if says(t, string(out), "Unavailable", "ready pod of Deployment ledger-api"); command.ProcessState.ExitCode() != 2 {
		t.Errorf("tripodctl apps exits with %d", command.ProcessState.ExitCode())
	}
}

func probeOfTheLedger(t *testing.T, f *Fleet) {
	probe := func(spec string) {
		f.inPay(t, "patch", "tapp/ledger", "--type", "merge", "-p", `{"spec":{"probe":`+spec+`}}`)
	}
	defer probe("null")
	probe(`{"service":"ledger","protocol":"HTTP"}`) // which PostgreSQL does not speak
	f.awaitLedger(t, time.Minute, "Unavailable ProbeFailed", healthOf)
	probe(`{"protocol":"TCP"}`)
	f.awaitLedger(t, time.Minute, "working", healthOf)
	probe(`{"port":22}`)
	f.awaitLedger(t, time.Minute, "Unknown NotProbed", healthOf)
}

func scheduledDrill(t *testing.T, f *Fleet) {
	defer f.inPay(t, "patch", "tapp/ledger", "--type", "merge", "-p", `{"spec":{"drills":null}}`)
	due := time.Now().UTC().Add(65 * time.Second)
	f.inPay(t, "patch", "tapp/ledger", "--type", "merge", "-p", fmt.Sprintf(`{"spec":{"drills":{"schedule":"%d * * * *"}}}`, due.Minute()))
	f.awaitLedger(t, 3*time.Minute, due.Format("drill-20060102-1504")+" Completed true", func(app *v1alpha1.Application) string {
		if last := app.Status.LastDrill; last != nil {
			return fmt.Sprint(last.Name, " ", last.Phase, " ", last.EstimatedRTOSeconds != "")
		}
		return "no drill"
	})
}

func supportBundle(t *testing.T, b *Business, loss Result) {
	file := filepath.Join(t.TempDir(), "bundle.tar.gz")
	_, err := b.fleet.Tripodctl(t.Context(), "support-bundle", "--file", file, "--request-timeout", "5s")
	saysError(t, err, "exit status 2", "clusters/"+loss.Lost)
	extract := func(pattern string) string {
		out, err := exec.CommandContext(t.Context(), "tar", "-xzOf", file, "--wildcards", "tripod-support/"+pattern).Output()
		if err != nil {
			t.Errorf("extract %s: %v", pattern, err)
		}
		return string(out)
	}
	for pattern, want := range map[string]string{
		"hub/status.yaml": "version", "hub/logs/*": loss.Run, "objects/recoveryruns.yaml": loss.Run, "objects/evidence.yaml": loss.Run, "missing.txt": loss.Lost,
		"clusters/" + loss.Promoted + "/tripod-system/*.log": "level", "clusters/" + loss.Promoted + "/pay/ledger-db-0/*.log": `"msg"`,
	} {
		if !strings.Contains(extract(pattern), want) {
			t.Errorf("%s in the bundle lacks %q", pattern, want)
		}
	}
	if all := extract("*"); strings.Contains(all, b.ledger.Config().Password) || strings.Contains(all, "PRIVATE KEY") {
		t.Error("the bundle has a secret")
	}
}
