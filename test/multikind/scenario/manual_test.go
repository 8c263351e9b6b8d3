package scenario

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/test/manual"
)

// S49: the pages that move nothing, word for word.
func TestS49TheManualIsFollowed(t *testing.T) {
	f := fleet(t)
	for _, c := range f.Lab.Centers() {
		defer f.Kubectl(t.Context(), nil, "--context", "direct-"+c.Name, "delete", "namespace", "web", "--ignore-not-found", "--wait=false")
	}
	says(t, f.follows(t, "place-an-application", ""), "hello")
	says(t, f.follows(t, "routes-and-dns", ""), "ledger-db-0")
	says(t, f.follows(t, "hub-configuration", "Common settings"), "tripod_store_quota_bytes")
	noError(t, f.awaitEvery(t.Context(), time.Second, 2*time.Minute, "the applications of earlier scenarios are well, or gone",
		func(ctx context.Context) (string, error) {
			return "", f.prepare(ctx, "tripodctl", "apps").Run()
		}))
	says(t, f.follows(t, "quick-start", "Look around"), "ledger-db-0")
}

// S49: the pages that move the ledger, word for word.
func TestS49TheManualMovesTheLedger(t *testing.T) {
	f := fleet(t)
	f.goHome(t)
	f.follows(t, "drills", "")
	f.people(t, "ann") // A plan is not Ready while nobody can approve its runs.
	steps := manual.Commands(t, "plans", "Try a plan in the lab")
	f.runExample(t, steps[0])
	must(t)(f.Kubectl(t.Context(), nil, "--context", "hub", "wait", "recoveryplan/yearly", "--for", "condition=Ready", "--timeout", "2m"))
	says(t, f.follows(t, "plans", "Check a plan", "city", "yearly"), "Applications")
	f.runExample(t, strings.Join(steps[1:], ""))
	f.follows(t, "quick-start", "Move the ledger")
	f.follows(t, "quick-start", "Lose a center")
}

// follows runs the sh blocks of a page of docs, or of one section, until a command fails. Substitutions are pairs of a placeholder and its value.
func (f *Fleet) follows(t *testing.T, page, section string, substitutions ...string) string {
	t.Helper()
	return f.runExample(t, strings.Join(manual.Commands(t, page, section), ""), substitutions...)
}

// runExample runs commands of the manual in the repository's root, and returns their standard output.
func (f *Fleet) runExample(t *testing.T, commands string, substitutions ...string) string {
	t.Helper()
	script := `kubectl() { kubernode kubectl "$@"; }; multikind() { command multikind --name ` + labName() + ` "$@"; }` + "\n" +
		manual.Substitute(t, commands, substitutions...)
	shell := exec.CommandContext(t.Context(), "bash", "-evo", "pipefail", "-c", script)
	shell.Dir, shell.Env = folder, f.prepare(t.Context(), "tripodctl").Env
	shell.Env = append(shell.Env, "PATH="+f.config.BinDir+":"+os.Getenv("PATH"))
	shell.Stderr = t.Output()
	out, err := shell.Output()
	t.Logf("%s", out)
	noError(t, err)
	f.forget()
	return string(out)
}
