package scenario

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/manual"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/internal/webapp"
	"tripod.dev/tripod/test/multikind/lab"
)

// The placeholders of docs/restore.md.
const exampleRestore, exampleTransaction = "restore-ledger-db-5f3c9a1e", "48213"

var restoreName = regexp.MustCompile(`restore-ledger-db-[0-9a-f]{8}`)

// S211: docs/restore.md.
func TestS211ADroppedTableComesBack(t *testing.T) {
	f := fleetForReleases(t)
	var key string
	archived := t.Run("archive", func(t *testing.T) {
		f.addDefaultStorage(t)
		f.asLedgerClient(t, "DROP TABLE IF EXISTS payee, currency; CREATE TABLE payee (id serial PRIMARY KEY); CREATE TABLE currency ()")
		key = f.archiveLedger(t, northernCenters[0])
		f.asLedgerClient(t, "INSERT INTO payee SELECT FROM generate_series(1, 1000)")
		f.asLedgerClient(t, "DROP TABLE payee")
		f.scheduleRestoreChecks(t)
		t.Run("table", f.copyTableBack)
		written := time.Now()
		t.Run("checks", f.awaitRestoreChecks)
		t.Run("release", f.restoreBeforeMigration)
		f.awaitArchives(t, 2*time.Minute, "the southern store has the last write", func(p *v1alpha1.BackupPolicy) bool {
			return slices.ContainsFunc(p.Status.Archive("ledger-db", storeSouth).Intervals, func(i v1alpha1.ArchiveInterval) bool { return i.To.After(written) })
		})
	})
	if archived {
		t.Cleanup(func() { discardLab(t) })
		f.restoreFromFiles(t, key)
	}
}

// restoreBeforeMigration releases a version whose migration deletes rows.
func (f releaseFleet) restoreBeforeMigration(t *testing.T) {
	f.asLedgerClient(t, "DROP TABLE IF EXISTS fee; CREATE TABLE fee AS SELECT generate_series(1, 3)")
	primary, standby, _ := f.pair(t)
	web := f.deployInLedger(t, webapp.App{Clusters: []string{primary}, Replicas: 1})
	order := releaseVersion(t, "v2", fmt.Sprintf(`applications: [{name: %s, migrations: [{name: schema,
  job: {image: "tripod.dev/postgresql:15", command: [/usr/lib/postgresql/15/bin/psql, %q, -c, DELETE FROM fee]}}]}]`, web.Name, f.ledgerURL(primary)), web)
	awaitOrderPhase(t, order, v1alpha1.ReleaseSucceeded, "")
	name := restoreName.FindString(f.shell(t, 0, "tripodctl restore pay/ledger-db --to "+standby+" --before-release "+order.Name))
	defer f.shell(t, 0, "tripodctl restore delete pay/"+name)
	const count = "SELECT count(*) FROM fee"
	if restored, current := must(t)(f.inRestore(t.Context(), standby, name, "psql", "-XAt", "-c", count, "ledger")), f.asLedgerClient(t, count); restored != "3" || current != "0" {
		t.Errorf("the restore has %s rows, and production has %s", restored, current)
	}
}

// S211 with MariaDB, whose restore downloads with the database's own image.
func TestS211ADroppedTableComesBackOnMariaDB(t *testing.T) {
	f := mariadbFleet(t)
	f.addDefaultStorage(t)
	f.archiveLedger(t, northernCenters[0])
	primary, standby, _ := f.pair(t)
	query := func(center, statement string) (string, error) {
		return f.execInDatabase(t.Context(), center, "mariadb", "-NBS", "/var/lib/tripod-db/run/mariadb.sock", "ledger", "-e", statement)
	}
	must(t)(query(primary, "CREATE TABLE payee (id serial); INSERT INTO payee VALUES (), (), (); DROP TABLE payee"))
	drops := strings.Split(strings.TrimSpace(f.follows(t, "restore", "Find the moment", "--match drop", "--match 'drop table'")), "\n")
	pairs := []string{exampleTransaction, strings.Fields(drops[len(drops)-1])[0], "north-2", standby, "north-1", primary,
		"payee.sql", filepath.Join(t.TempDir(), "payee.sql")}
	pairs = append(pairs, exampleRestore, restoreName.FindString(f.follows(t, "restore", "Restore", pairs...)))
	defer f.follows(t, "restore", "Delete a restore", pairs...)
	f.follows(t, "restore", "MariaDB", pairs...)
	noError(t, f.await(t.Context(), time.Minute, "the standby has the table again", func(context.Context) (string, error) {
		rows, err := query(standby, "SELECT count(*) FROM payee")
		return strings.TrimPrefix(strings.TrimSpace(rows)+" rows", "3 rows"), err
	}))
	must(t)(query(primary, "DROP TABLE payee"))
}

func (f *Fleet) addDefaultStorage(t *testing.T) {
	noError(t, f.AddStorage(t.Context()))
	for _, cluster := range f.others() {
		f.kubectlIn(t, cluster, "", "annotate", "--overwrite", "storageclass/btrfs", "storageclass.kubernetes.io/is-default-class=true")
		t.Cleanup(func() {
			f.kubectlIn(t, cluster, "", "annotate", "storageclass/btrfs", "storageclass.kubernetes.io/is-default-class-")
		})
	}
}

func (f *Fleet) ledgerURL(center string) string {
	return "postgresql://ledger:ledger-demo-only@" + net.JoinHostPort(f.address(center), ledger.Port) + "/ledger?sslmode=require&connect_timeout=3"
}

// asLedgerClient runs a statement on the primary, as the application's user.
func (f *Fleet) asLedgerClient(t *testing.T, statement string) string {
	t.Helper()
	primary, _, _ := f.pair(t)
	return strings.TrimSpace(must(t)(f.execInDatabase(t.Context(), primary, "psql", "-XAtq", f.ledgerURL(primary), "-c", statement)))
}

func (f *Fleet) inRestore(ctx context.Context, cluster, restore string, command ...string) (string, error) {
	out, err := f.Kubectl(ctx, nil, append([]string{"--context", lab.DirectContext(cluster), "-n", ledger.Namespace,
		"exec", restore + "-0", "-c", "database", "--"}, command...)...)
	return strings.TrimSpace(out), err
}

func (f *Fleet) copyTableBack(t *testing.T) {
	primary, standby, _ := f.pair(t)
	defer f.enforcePolicies(t, standby)()
	says(t, f.shell(t, 1, "tripodctl restore pay/ledger-db --at '2027-03-01 14:05'"), "2027-03-01T14:05:00Z")
	policy := f.awaitArchives(t, time.Minute, "the policy is readable", func(*v1alpha1.BackupPolicy) bool { return true })
	says(t, f.shell(t, 1, "tripodctl restore pay/ledger-db --at 2001-01-01T00:00:00Z --store "+storeSouth),
		policy.Status.Archive("ledger-db", storeSouth).Intervals[0].From.UTC().Format(time.RFC3339))

	drops := strings.Split(strings.TrimSpace(f.follows(t, "restore", "Find the moment")), "\n")
	if len(drops) != 2 {
		t.Fatalf("want a header and one transaction, but got %q", drops)
	}
	transaction := strings.Fields(drops[1])[0]
	// The manual's command continues the restore that this one abandons.
	name := restoreName.FindString(f.shell(t, 4, "tripodctl restore pay/ledger-db --timeout 1s --before-transaction "+transaction+" --to "+standby))
	t.Cleanup(func() { _, _ = f.Tripodctl(context.WithoutCancel(t.Context()), "restore", "delete", "pay/"+name) }) // It is gone unless the test has failed.
	pairs := []string{exampleTransaction, transaction, exampleRestore, name, "north-2", standby, "north-1", primary,
		"payee.sql", filepath.Join(t.TempDir(), "payee.sql")}
	says(t, f.follows(t, "restore", "Restore", pairs...), name, "Ready")

	says(t, must(t)(f.execInDatabase(t.Context(), standby, "psql", "-XAt", "-c", "SELECT count(*) FROM payee",
		"postgresql://ledger:ledger-demo-only@"+name+".pay.svc/ledger?sslmode=require")), "1000")
	noError(t, f.await(t.Context(), time.Minute, "the restored database cannot reach production", func(ctx context.Context) (string, error) {
		if _, err := f.inRestore(ctx, standby, name, "psql", f.ledgerURL(primary), "-c", "SELECT"); err == nil || !strings.Contains(err.Error(), "psql: error") {
			return fmt.Sprint("psql has returned ", err), nil
		}
		return "", nil
	}))
	objects := func() string {
		return f.kubectlIn(t, standby, "", "-n", ledger.Namespace, "get", "all,pvc,secrets,configmaps,networkpolicies", "-l", "tripod.dev/restore", "-o", "name")
	}
	if left := objects(); strings.Contains(left, "download") {
		t.Errorf("the restore can still reach the store: %s", left)
	}
	f.follows(t, "restore", "PostgreSQL", pairs...)
	if rows := f.asLedgerClient(t, "INSERT INTO payee DEFAULT VALUES; SELECT count(*) FROM payee"); rows != "1001" {
		t.Errorf("after the client's next write, the table has %s rows", rows)
	}
	f.follows(t, "restore", "Delete a restore", pairs...)
	noError(t, f.await(t.Context(), time.Minute, "the restore's objects are gone", func(context.Context) (string, error) { return objects(), nil }))
}

// scheduleRestoreChecks adds the manual's check to the policy, and kills the hub's leader while the first check runs.
func (f *Fleet) scheduleRestoreChecks(t *testing.T) {
	f.kubectlIn(t, remoteCenter, `{apiVersion: v1, kind: Secret, metadata: {name: ledger-check, namespace: pay},
  stringData: {PGUSER: ledger, PGPASSWORD: ledger-demo-only}}`, "apply", "-f", "-")
	t.Cleanup(func() { f.kubectlIn(t, remoteCenter, "", "-n", ledger.Namespace, "delete", "secret/ledger-check") })
	patch, err := yaml.YAMLToJSON([]byte(manual.Substitute(t, manual.Manifests(t, "restore", "Scheduled checks")[0],
		"FROM transfer", "FROM currency", ", north-2]", "]")))
	noError(t, err)
	f.inPay(t, "patch", "bpol", archivePolicy, "--type=merge", "--patch", string(patch))
	noError(t, f.await(t.Context(), time.Minute, "a check has a namespace", func(context.Context) (string, error) {
		if f.checkNamespaces(t) == "" {
			return f.inPay(t, "get", "bpol", archivePolicy, "-o", "jsonpath={.status.restoreChecks}") + " has none", nil
		}
		return "", nil
	}))
	f.killLeader(t)
}

func (f *Fleet) checkNamespaces(t *testing.T) string {
	return f.kubectlIn(t, remoteCenter, "", "get", "namespaces", "-l", "tripod.dev/restore-check", "-o", "name")
}

func (f *Fleet) awaitRestoreChecks(t *testing.T) {
	f.awaitArchives(t, 3*time.Minute, "each store has been checked", func(p *v1alpha1.BackupPolicy) bool {
		c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionRestoreVerified)
		return c != nil && c.Reason != v1alpha1.ReasonRestoreCheckPending && c.Reason != v1alpha1.ReasonRestoreCheckBlocked
	})
	var checks []struct {
		v1alpha1.RestoreCheck
		Verified bool
	}
	noError(t, json.Unmarshal([]byte(f.shell(t, 0, "tripodctl restore checks pay -o json")), &checks))
	if len(checks) != 2 || checks[0].Store == checks[1].Store {
		t.Errorf("want one check of each store, but got %+v", checks)
	}
	for _, c := range checks {
		if c.Phase != v1alpha1.RestoreCheckPassed || !c.Verified || c.RestoreSeconds == 0 || c.Cluster != remoteCenter {
			t.Errorf("the check is %+v", c)
		}
	}
	says(t, f.follows(t, "restore", "Scheduled checks", "--overwrite", "--overwrite --dry-run=server"), "Passed", "Valid")
	noError(t, f.await(t.Context(), 2*time.Minute, "the checks' namespaces and volumes are gone", func(context.Context) (string, error) {
		volumes := f.kubectlIn(t, remoteCenter, "", "get", "pv", "-o", "jsonpath={.items[*].spec.claimRef.namespace}")
		return f.checkNamespaces(t) + regexp.MustCompile(`tripod-restore-\w+`).FindString(volumes), nil
	}))
}

// destroyArchives overwrites and deletes every object below a prefix, as an attacker with the archiver's credentials can.
func (f *Fleet) destroyArchives(t *testing.T, center, prefix string) {
	for truncated := true; truncated; {
		_, listing, err := f.askStore(t.Context(), center, http.MethodGet, archiveBucket+"?list-type=2&prefix="+prefix, "")
		noError(t, err)
		keys := regexp.MustCompile(`<Key>([^<]+)</Key>`).FindAllStringSubmatch(listing, -1)
		if truncated = strings.Contains(listing, "<IsTruncated>true"); len(keys) == 0 {
			t.Fatalf("the store has no objects: %s", listing)
		}
		for _, key := range keys {
			for _, request := range [][2]string{{http.MethodPut, "ransom"}, {http.MethodDelete, ""}} {
				if status, answer, err := f.askStore(t.Context(), center, request[0], archiveBucket+"/"+key[1], request[1]); err != nil || status >= 300 {
					t.Fatalf("%s %s: %d %s %v", request[0], key[1], status, answer, err)
				}
			}
		}
	}
}

// restoreFromFiles stops the hub, deletes the database and the agent from every cluster, destroys the southern archive, and restores its earlier object versions.
func (f *Fleet) restoreFromFiles(t *testing.T, key string) {
	directory := t.TempDir()
	storeFile, keyFile, manifests := filepath.Join(directory, "south.yaml"), filepath.Join(directory, "archive.key"), filepath.Join(directory, "db.yaml")
	noError(t, os.WriteFile(storeFile, []byte(f.inPay(t, "get", "secret", storeSouth, "-o", "yaml")), 0o600))
	noError(t, os.WriteFile(keyFile, []byte(key), 0o600))
	prefix := f.inPay(t, "get", "secret", storeSouth, "-o", "go-template={{.data.prefix | base64decode}}")
	asOf := time.Now()
	for _, center := range f.others() {
		f.inject(t, fault.Fault{Kind: fault.Kill, Process: "hub", Center: center})
	}
	for _, cluster := range f.others() {
		f.kubectlIn(t, cluster, "", "delete", "namespaces", ledger.Namespace, "tripod-system", "--wait=false")
	}
	f.kubectlIn(t, remoteCenter, "", "wait", "--for=delete", "--timeout=3m", "namespaces/"+ledger.Namespace, "namespaces/tripod-system")
	f.destroyArchives(t, remoteCenter, prefix)

	rescue := lab.DirectContext(remoteCenter)
	out := f.follows(t, "restore", "Restore without the hub", "south.yaml", storeFile, "ledger-db.yaml", manifests, "rescue", rescue+" --storage-class btrfs",
		"archive.key", keyFile+" --as-of "+asOf.UTC().Format(time.RFC3339))
	name := restoreName.FindString(out)
	defer f.shell(t, 0, "tripodctl restore delete pay/"+name+" --direct --context "+rescue)
	const query = "INSERT INTO payee DEFAULT VALUES; SELECT count(*) FROM payee"
	if rows := must(t)(f.inRestore(t.Context(), remoteCenter, name, "psql", "-XAtq", "-c", query, "ledger")); rows != "1002" {
		t.Errorf("after a write, the restored table has %s rows", rows)
	}
	says(t, f.shell(t, 0, "grep '^kind:' "+manifests), "Dataset", "StatefulSet", "Secret")
}
