package scenario

import (
	"context"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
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
	setting := map[string]string{"local": f.offeredConsole(t), "atMember": atMember, "archive": archive + "/ledger", "pictures": *pictures}
	var loss fault.Effect
	browser.Play(t, "../../..", "lab", setting, func(request string) string {
		if request == "declare a dependency" { // only for the plan's picture: the archive's run must not wait for the ledger
			return hub("", "--server", "https://"+f.address(remoteCenter)+":6443", "-n", archive, "patch", "tapp/ledger",
				"--type", "merge", "-p", `{"spec":{"dependsOn":[{"namespace":"pay","name":"ledger"}]}}`)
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

// S62: hub/console/web/test/restore.test.ts orders a restore, takes the order back and gives it again.
func TestS62TheConsoleRestoresABackup(t *testing.T) {
	f := fleet(t)
	p, approver, began := deployPapers(t, f), f.people(t, "bob")[0], time.Now()
	noError(t, p.Protect(t.Context(), remoteCenter, papersHome))
	shop := newTenant(t, f, "storefront")
	shop.deploy("north-1", "greeting=first")
	must(t)(f.Kubectl(t.Context(), nil, "--context", "direct-north-1", "label", "namespace", shop.namespace, v1alpha1.LabelHubNamespace+"=true"))
	shop.protect("storefront", storefrontStandby)
	shop.is("storefront", v1alpha1.ConditionStandbyReady, "True", "north-1")
	p.backup(t, remoteCenter, began, v1alpha1.BackupGood)
	p.write(t, papersHome, "mistake")

	setting := map[string]string{"local": f.offeredConsole(t), "papers": p.Name(), "pictures": *pictures}
	browser.Play(t, "../../..", "restore", setting, func(request string) string {
		f.accept(t, strings.TrimPrefix(request, "approve "), approver)
		return "done"
	})
	p.hold(t, "north-2", "first")
	shop.has("north-2", podsOfShop, "Running")
}

// offeredConsole is the address that the demo ends with.
func (f *Fleet) offeredConsole(t *testing.T) string {
	t.Helper()
	var offer strings.Builder
	noError(t, f.offerConsole(t.Context(), &offer))
	_, address, _ := strings.Cut(offer.String(), ":\n")
	return strings.TrimSpace(address)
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
			if err := os.WriteFile(file, []byte("apiVersion: apiserver.config.k8s.io/v1\nkind: AuthenticationConfiguration\njwt: []\n"), 0o600); err != nil {
				t.Error(err)
			}
			f.inCenter(t, c.Name, "sync /var/lib/"+center.HubAuthentication) // the next scenario may cut the power
		})
		f.inject(t, fault.Fault{Kind: fault.Kill, Process: "hub", Center: c.Name})
		if err := f.Repair(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}
