package scenario

import (
	"context"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/test/browser"
	"tripod.dev/tripod/test/directory"
	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/fault"
)

var pictures = flag.String("pictures", "", "`folder` for the pictures of every page that S62 opens")

// S62: the administrator has the console that the demo ends with, and an approver from the hub member in the
// archive's home, which loses power. hub/console/web/test/lab.test.ts is what the two do.
func TestS62TheConsoleThroughTheLossOfACenter(t *testing.T) {
	f := fleet(t)
	atMember := "https://" + f.address(archiveHome) + ":6443/console/"
	trustDirectory(t, f, atMember)
	b := deployArchive(t, f)
	hub := func(input string, arguments ...string) string {
		return must(t)(f.Kubectl(t.Context(), strings.NewReader(input), append([]string{"--context", "hub"}, arguments...)...))
	}
	hub("", "-n", archive, "patch", "tapp/ledger", "--type", "merge", "-p", `{"spec":{"objectives":{"rtoSeconds":600,"rpoSeconds":600}}}`)
	objects := strings.ReplaceAll(consoleObjects, "ARCHIVE", archive)
	hub(objects, "apply", "-f", "-")
	t.Cleanup(func() {
		if _, err := f.Kubectl(context.WithoutCancel(t.Context()), strings.NewReader(objects), "--context", "hub", "delete", "-f", "-"); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() { // first, because kubectl knows one member
		if err := f.Repair(context.WithoutCancel(t.Context())); err != nil {
			t.Error(err)
		}
	})
	var offer strings.Builder
	if err := f.offerConsole(t.Context(), &offer); err != nil {
		t.Fatal(err)
	}
	_, local, _ := strings.Cut(offer.String(), ":\n")
	setting := map[string]string{"local": strings.TrimSpace(local), "atMember": atMember, "archive": archive + "/ledger", "pictures": *pictures}
	var loss fault.Effect
	browser.Play(t, "../../..", "lab", setting, func(request string) string {
		if request == "declare a dependency" { // only for the plan's picture: the archive's run must not wait for the ledger
			return hub("", "--server", "https://"+f.address(remoteCenter)+":6443", "-n", archive, "patch", "tapp/ledger", "--type", "merge", "-p", `{"spec":{"dependsOn":[{"namespace":"pay","name":"ledger"}]}}`)
		}
		loss = loseUnreplicated(t, b)
		return loss.Wall.Format(time.RFC3339Nano)
	})
	if err := b.awaitAfter(t.Context(), loss.Monotonic, time.Minute); err != nil {
		t.Errorf("transfers on %s: %v", remoteCenter, err)
	}
	run, err := f.archiveRun(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	says(t, must(t)(f.Tripodctl(t.Context(), "report", run.Name)), "oidc:approver", "verified")
}

const consoleObjects = `apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: console-approvers}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "tripod:approver"}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: "oidc:approvers"}]
---
apiVersion: tripod.dev/v1alpha1
kind: RecoveryPlan
metadata: {name: city}
spec:
  use: Ordered
  applications: {}
  waves:
  - {name: payments, applications: {names: [{namespace: pay, name: ledger}]}}
  - {name: archives, applications: {names: [{namespace: ARCHIVE, name: ledger}]}, parallelism: 4}
  hooks:
  - {name: books, at: BeforePlan, ask: {text: "Are the day's books closed?"}}
---
apiVersion: tripod.dev/v1alpha1
kind: TerminalPolicy
metadata: {name: console}
spec:
  clusters: [north-2]
  rules:
  - {name: shell, users: ["tripod:admin"], approval: {groups: ["oidc:approvers"]}}
`

// trustDirectory starts the hub's members anew with a directory on the host, which they forget after the test.
func trustDirectory(t *testing.T, f *Fleet, page string) {
	t.Helper()
	people := directory.NewAt(t, f.Lab.Centers()[0].Gateway.String())
	people.Register(directory.Client{ID: "tripod", Redirects: []string{page}, People: map[string][]string{"approver": {"approvers"}}, Life: time.Minute})
	for _, c := range f.Lab.Centers() {
		file := filepath.Join(f.Lab.Folder(c.Name), "lib", center.HubAuthentication)
		if err := os.WriteFile(file, people.Authentication("tripod"), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := os.WriteFile(file, []byte("{apiVersion: apiserver.config.k8s.io/v1, kind: AuthenticationConfiguration, jwt: []}"), 0o600); err != nil {
				t.Error(err)
			}
		})
		f.inject(t, fault.Fault{Kind: fault.Kill, Process: "hub", Center: c.Name})
		if err := f.Repair(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}
