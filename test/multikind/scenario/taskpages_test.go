package scenario

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/manual"
)

// S49: the task pages whose commands need running databases. test/manual/tasks runs the pages that need no pods.
func TestS49TheTaskPagesAreFollowed(t *testing.T) {
	f := fleet(t)
	t.Run("inspection", f.followInspectionPages)
	t.Run("moves", f.followMovePages)
	t.Run("approvals", f.followApprovalPages)
	t.Run("maintenance", func(t *testing.T) {
		f.awaitLedgerAtHome(t)
		says(t, f.follows(t, "maintenance", ""), "north-1")
		f.settled(t, "north-1", "north-2")
	})
	t.Run("PostgreSQL", f.followPostgreSQLPages)
	t.Run("MariaDB", f.followMariaDBPage)
}

func (f *Fleet) awaitLedgerAtHome(t *testing.T) {
	t.Helper()
	f.goHome(t)
	noError(t, f.AwaitApplication(t.Context(), 3*time.Minute))
}

func (f *Fleet) awaitPassingPreflight(t *testing.T, name string) {
	t.Helper()
	noError(t, f.awaitEvery(t.Context(), time.Second, 3*time.Minute, "the preflight of "+name+" passes", func(ctx context.Context) (string, error) {
		return "", f.prepare(ctx, "tripodctl", "preflight", name).Run()
	}))
}

func (f *Fleet) followInspectionPages(t *testing.T) {
	t.Cleanup(func() {
		for object, patch := range map[string]string{
			"application/ledger": `{"spec":{"failover":{"primaryFailure":null}}}`,
			"dataset/ledger-db":  `{"metadata":{"annotations":{"tripod.dev/allow-different-replica":null}},"spec":{"verification":null}}`,
		} {
			must(t)(f.Kubectl(context.WithoutCancel(t.Context()), nil, "--context", "hub", "-n", "pay", "patch", object, "--type", "merge", "-p", patch))
		}
	})
	says(t, f.follows(t, "verify", "Run a verification"), "Equal")
	says(t, f.follows(t, "verify", "Schedule and load"), "patched")
	says(t, f.follows(t, "verify", "Fail over to a replica that differs"), "annotated")
	says(t, f.follows(t, "failures", "The primary fails"), "patched")
	says(t, f.follows(t, "databases", "Connect as the superuser", "-U postgres", "-U postgres -c 'SHOW is_superuser'"), "\n on\n")
}

func (f *Fleet) followMovePages(t *testing.T) {
	f.holdFor(t, 1)
	f.awaitLedgerAtHome(t)
	run := strings.Fields(f.follows(t, "runs", "Fail over"))[1]
	f.settled(t, "north-2", "north-1")
	says(t, f.follows(t, "runs", "Review a run", "RUN", run), "verified")
	if id := strings.TrimSpace(f.follows(t, "monitoring", "Traces", "NAME", run)); len(id) != 32 {
		t.Errorf("the trace ID is %q, want 32 hexadecimal digits", id)
	}
	noError(t, f.AwaitApplication(t.Context(), 3*time.Minute))
	f.follows(t, "runs", "Fail back")
	f.settled(t, "north-1", "north-2")
	f.awaitPassingPreflight(t, application)
	f.follows(t, "runs", "Switch over")
	f.settled(t, "north-2", "north-1")
	f.follows(t, "runs", "Keep primaries away from a cluster")
	noError(t, f.AwaitApplication(t.Context(), 3*time.Minute))
	f.follows(t, "compliance", "Mandatory plans")
	f.settled(t, "north-1", "north-2")
}

// followApprovalPages puts the target on hold, so that each switchover waits for an approval.
func (f *Fleet) followApprovalPages(t *testing.T) {
	approver := f.people(t, "bob")[0]
	release := func() { must(t)(f.Tripodctl(context.WithoutCancel(t.Context()), "hold", "north-2", "--clear")) }
	t.Cleanup(release)
	request := func() string {
		f.awaitLedgerAtHome(t)
		must(t)(f.Tripodctl(t.Context(), "hold", "north-2", "--until", "1h", "--reason", "test"))
		run := f.order(t, "switchover", application, "--to", "north-2")
		f.comesTo(t, run, v1alpha1.RunAwaitingApproval)
		return run
	}
	blocks := manual.Commands(t, "runs", "Approve or reject a run")
	for decision := range strings.Lines(blocks[1]) {
		run := request()
		f.runExample(t, blocks[0]+decision, "RUN", run+" --kubeconfig "+approver)
		if strings.Contains(decision, "--reject") {
			f.comesTo(t, run, v1alpha1.RunAborted)
		} else {
			f.comesTo(t, run, v1alpha1.RunCompleted)
			f.settled(t, "north-2", "north-1")
		}
		release()
	}

	run := request()
	for command := range strings.Lines(manual.Commands(t, "runs", "Follow, pause or abort a run")[0]) {
		if strings.Contains(command, "retry") {
			f.comesTo(t, run, v1alpha1.RunAborted)
			release()
			run = strings.Fields(f.runExample(t, command, "RUN", run))[1]
		} else {
			f.runExample(t, command, "RUN", run)
		}
	}
	f.settled(t, "north-2", "north-1")
}

// exampleDatabase adapts the manual's database to the lab, where it runs beside the ledger. It returns the substitutions for the page's commands.
func (f *Fleet) exampleDatabase(t *testing.T, namespace string, port int, files map[string]string) []string {
	t.Helper()
	f.clearsAway(t, namespace)
	noError(t, f.AddStorage(t.Context())) // The examples need storage that applies fsGroup.
	substitutions := []string{"pay", namespace, "30432", strconv.Itoa(port),
		"registry.example.test/tripod/guard:VERSION", "tripod.dev/guard:dev", "REGISTRY/guard:VERSION", "tripod.dev/guard:dev",
		"registry.example.test/postgresql:17", "tripod.dev/postgresql:15", "registry.example.test/mariadb:11.8", "tripod.dev/mariadb:10.11",
		"accessModes:", "storageClassName: btrfs\n      accessModes:"}
	for address, cluster := range map[string]string{"192.0.2.11": "north-1", "192.0.2.12": "north-2", "192.0.2.13": "south-1"} {
		substitutions = append(substitutions, address, f.address(cluster))
	}
	for name, manifests := range files {
		path := filepath.Join(t.TempDir(), name)
		noError(t, os.WriteFile(path, []byte(manual.Substitute(t, manifests, substitutions...)), 0o600))
		substitutions = append(substitutions, name, path)
	}
	return substitutions
}

func (f *Fleet) followPostgreSQLPages(t *testing.T) {
	files := manual.Manifests(t, "databases", "Create a database")
	substitutions := f.exampleDatabase(t, "example-postgresql", 30461, map[string]string{
		"database.yaml": files[0], "protection.yaml": files[1], "ledger.yaml": manual.Manifests(t, "failover", "A complete example")[0]})
	steps := manual.Commands(t, "databases", "Create a database")
	f.runExample(t, steps[0], substitutions...)
	f.awaitPassingPreflight(t, "example-postgresql/ledger")
	f.runExample(t, steps[1], substitutions...)
	f.follows(t, "failover", "A complete example", substitutions...)
	f.follows(t, "upgrade", "Guards", substitutions...)
}

func (f *Fleet) followMariaDBPage(t *testing.T) {
	noError(t, f.Lab.LoadMariaDB(t.Context()))
	originals, replacements := manual.Manifests(t, "databases", "Create a database"), manual.Manifests(t, "mariadb", "Create a database")
	substitutions := f.exampleDatabase(t, "example-mariadb", 30462, map[string]string{
		"database.yaml": replaceKinds(originals[0], replacements[0]), "protection.yaml": replaceKinds(originals[1], replacements[1])})
	says(t, f.follows(t, "mariadb", "Create a database", append(substitutions, "mariadb.sock", "mariadb.sock -e 'SELECT version()'")...), "MariaDB")
}

// replaceKinds replaces each YAML document whose kind also occurs in replacements.
func replaceKinds(original, replacements string) string {
	var documents []string
	for document := range strings.SplitSeq(original, "---\n") {
		if typeMeta, _, _ := strings.Cut(document, "metadata:"); !strings.Contains(replacements, typeMeta) {
			documents = append(documents, document)
		}
	}
	return strings.Join(append(documents, replacements), "---\n")
}
