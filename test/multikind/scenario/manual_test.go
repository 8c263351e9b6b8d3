package scenario

import (
	"context"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"
)

// S49: the pages that move nothing, word for word.
func TestS49TheManualIsFollowed(t *testing.T) {
	f := fleet(t)
	for _, c := range f.Lab.Centers() {
		defer f.Kubectl(t.Context(), nil, "--context", "direct-"+c.Name, "delete", "namespace", "web", "--ignore-not-found", "--wait=false")
	}
	for page, want := range map[string]string{"place-an-application": "hello", "routes-and-dns": "ledger-db-0", "hub-configuration": "tripod_store_quota_bytes"} {
		says(t, f.follows(t, page, ""), want)
	}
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
	f.follows(t, "plans", "")
	f.follows(t, "quick-start", "Move the ledger")
	f.follows(t, "quick-start", "Lose a center")
}

// follows runs the sh blocks of a page of docs, or of one section, until a command fails.
func (f *Fleet) follows(t *testing.T, page, section string) string {
	t.Helper()
	content, err := os.ReadFile(folder + "/docs/" + page + ".md")
	noError(t, err)
	text := string(content)
	if section != "" {
		_, text, _ = strings.Cut(text, "\n## "+section+"\n")
		text, _, _ = strings.Cut(text, "\n## ")
	}
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(text, -1)
	if len(blocks) == 0 {
		t.Fatalf("%s has no commands under %q", page, section)
	}
	script := `kubectl() { kubernode kubectl "$@"; }; multikind() { command multikind --name ` + labName() + ` "$@"; }` + "\n"
	for _, block := range blocks {
		script += block[1]
	}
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
