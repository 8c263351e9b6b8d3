package scenario

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/manual"
)

// exampleRun is the placeholder of docs/restore.md.
const exampleRun = "pay.ledger.ordered-x7k2p"

// restrictedEgress leaves the database's pod everything except the restore's transfer port, which Tripod's own policy must open.
const restrictedEgress = `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: restricted-egress, namespace: pay},
  spec: {podSelector: {matchLabels: {statefulset.kubernetes.io/pod-name: ledger-db-0}}, policyTypes: [Egress],
    egress: [{ports: [{port: 1, endPort: 7479}, {port: 7481, endPort: 65535}, {protocol: UDP}]}]}}`

// sqlShell is how a scenario queries one kind of database in its pod.
type sqlShell struct {
	program string
	// connect has the flags for the replica's socket. query has those that precede a statement.
	connect, query []string
}

// S213: docs/restore.md.
func TestS213ARestoreReplacesProduction(t *testing.T) {
	f := fleet(t)
	for _, cluster := range northernCenters {
		f.kubectlIn(t, cluster, restrictedEgress, "apply", "-f", "-")
		t.Cleanup(func() { f.kubectlIn(t, cluster, restrictedEgress, "delete", "-f", "-") })
	}
	f.enforcePolicies(t, northernCenters...)
	f.replaceProduction(t, sqlShell{"psql", []string{"-h", "/var/lib/tripod-db/run", "-U", "postgres"}, []string{"-XAtq", "-d", "ledger", "-c"}})
	load := business(t, f)
	noError(t, load.AwaitTransfers(t.Context(), 100, time.Minute))
	audit(t, load)
}

func TestS213ARestoreReplacesProductionOnMariaDB(t *testing.T) {
	mariadbFleet(t).replaceProduction(t, sqlShell{"mariadb", []string{"-S", "/var/lib/tripod-db/run/mariadb.sock"}, []string{"-NB", "ledger", "-e"}})
}

func TestS213ARestoreReplacesProductionOnMySQL(t *testing.T) {
	mysqlFleet(t).replaceProduction(t, sqlShell{"mysql", []string{"-uroot", "-S", "/var/lib/tripod-db/run/mysql.sock"}, []string{"-NB", "ledger", "-e"}})
}

// replaceProduction undoes a migration that has deleted rows.
func (f *Fleet) replaceProduction(t *testing.T, shell sqlShell) {
	f.addDefaultStorage(t)
	f.archiveLedger(t, northernCenters[0])
	primary, standby, before := f.pair(t)
	query := func(center, statement string) (string, error) {
		out, err := f.execInDatabase(t.Context(), center, append(append(append([]string{shell.program}, shell.connect...), shell.query...), statement)...)
		return strings.TrimSpace(out), err
	}
	const count = "SELECT count(*) FROM branch"
	must(t)(query(primary, "DROP TABLE IF EXISTS branch; CREATE TABLE branch (id int PRIMARY KEY); INSERT INTO branch VALUES (1), (2), (3)"))
	noError(t, f.outlive(t.Context(), 3*time.Second)) // MariaDB's commit times are sampled.
	target := time.Now()
	must(t)(query(primary, "DELETE FROM branch WHERE id > 1"))
	name := restoreName.FindString(f.shell(t, 0, "tripodctl restore pay/ledger-db --to "+standby+" --at "+target.UTC().Format(time.RFC3339Nano)))
	defer f.shell(t, 0, "tripodctl restore delete pay/"+name)

	commands := manual.Commands(t, "restore", "Replace production")
	f.rejectReplacement(t, name, standby)
	run := strings.TrimPrefix(strings.TrimSpace(f.runExample(t, commands[0], exampleRestore, name, "--reason", "--detach --reason")), "run ")
	f.awaitRunTo(t, run, "asks for an approval", inPhase(v1alpha1.RunAwaitingApproval))
	f.killLeader(t)
	if rows := must(t)(query(primary, count)); rows != "1" {
		t.Fatalf("before the approval, production has %s rows", rows)
	}
	f.shell(t, 1, "tripodctl approve "+run+" --accept-loss unknown") // The requester cannot approve.
	f.runExample(t, commands[1], exampleRun, run, "unknown", "unknown --kubeconfig "+f.people(t, "second")[0])
	done := f.awaitRunTo(t, run, "completes", inPhase(v1alpha1.RunCompleted))
	t.Logf("measured: %+v", done.Status.Measured)
	if verified, err := f.verifyEvidence(t.Context(), run); err != nil || !verified {
		t.Errorf("the evidence of %s: verified %t, %v", run, verified, err)
	}

	must(t)(query(standby, "INSERT INTO branch VALUES (4)"))
	written := time.Now()
	for _, center := range f.others() {
		noError(t, f.await(t.Context(), 3*time.Minute, center+" has the restored rows and the new one", func(context.Context) (string, error) {
			rows, err := query(center, count)
			return strings.TrimPrefix(rows+" rows", "4 rows"), err
		}))
		f.requireSavedRows(t, center, shell, count, "1")
	}
	if _, _, after := f.pair(t); after.Status.Primary != standby || after.Status.Epoch != before.Status.Epoch+1 || len(after.Status.DataReplacement.PendingReplicas) > 0 {
		t.Errorf("the Dataset's status is %+v", after.Status)
	}
	f.awaitArchives(t, 3*time.Minute, "the archive has the replaced and the new history", func(p *v1alpha1.BackupPolicy) bool {
		intervals := p.Status.Archive("ledger-db", storeSouth).Intervals
		return len(intervals) == 2 && intervals[0].To.After(target.Add(-time.Second)) && intervals[1].To.After(written)
	})
}

// rejectReplacement checks that a rejected run leaves no copy on the standby's volume.
func (f *Fleet) rejectReplacement(t *testing.T, restore, standby string) {
	run := f.order(t, "restore", "replace", ledger.Namespace+"/"+restore)
	f.awaitRunTo(t, run, "asks for an approval", inPhase(v1alpha1.RunAwaitingApproval))
	hasCopy := func() string {
		return strconv.FormatBool(strings.Contains(must(t)(f.execInDatabase(t.Context(), standby, "ls", "/var/lib/tripod-db")), "data.staged"))
	}
	says(t, hasCopy(), "true")
	must(t)(f.Tripodctl(t.Context(), "run", "abort", run))
	noError(t, f.await(t.Context(), time.Minute, "the copy is deleted", func(context.Context) (string, error) {
		return strings.TrimPrefix(hasCopy(), "false"), nil
	}))
	f.shell(t, 0, "tripodctl restore wait pay/"+restore)
}

// requireSavedRows queries the data that a replica had before the replacement, and then deletes it.
func (f *Fleet) requireSavedRows(t *testing.T, center string, shell sqlShell, statement, want string) {
	saved := func(args ...string) string {
		return strings.TrimSpace(must(t)(f.execInDatabase(t.Context(), center, append([]string{"/tripod/tripod-guard", "saved"}, args...)...)))
	}
	listed := strings.Split(saved("list"), "\n")
	name := strings.Fields(listed[len(listed)-1])[0]
	if got := saved(append(append([]string{"query", name, "--", shell.program}, shell.query...), statement)...); !strings.HasSuffix(fmt.Sprint("\n", got), "\n"+want) {
		t.Errorf("the saved data in %s returns %q, want %q", center, got, want)
	}
	saved("delete", name)
}
