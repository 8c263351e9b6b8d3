package scenario

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// The names in deploy/postgresql/archive.yaml.
const (
	archivePolicy          = "ledger-archive"
	archiveKey             = "ledger-archive-key"
	storeNorth, storeSouth = "store-north", "store-south"
)

// addArchiveStores starts the S3 servers of a northern and the southern center, and describes them in Secrets of a hub namespace.
// Each call has its own prefix, because the buckets are locked.
func (f *Fleet) addArchiveStores(t *testing.T, namespace, north string) {
	t.Helper()
	noError(t, f.Lab.LoadArchiver(t.Context()))
	prefix := fmt.Sprint("archive-", time.Now().Unix())
	for store, center := range map[string]string{storeNorth: north, storeSouth: remoteCenter} {
		noError(t, f.addStore(t.Context(), center, archiveBucket))
		must(t)(f.atHub(t, "-n", namespace, "delete", "secret", store, "--ignore-not-found"))
		must(t)(f.atHub(t, "-n", namespace, "create", "secret", "generic", store, "--from-literal=center="+center,
			"--from-literal=endpoint=http://"+net.JoinHostPort(f.address(center), storePort), "--from-literal=bucket="+archiveBucket,
			"--from-literal=prefix="+prefix, "--from-literal=accessKeyID="+storeAccess, "--from-literal=secretAccessKey="+storeSecret))
	}
}

// archiveLedger gives the ledger the example's BackupPolicy, with store-north in the given center. It returns the key file's
// text when both stores can restore. The primary has then moved to the synchronous standby. The test's cleanup deletes the policy.
func (f *Fleet) archiveLedger(t *testing.T, north string) (key string) {
	t.Helper()
	f.addArchiveStores(t, ledger.Namespace, north)
	key = must(t)(f.Tripodctl(t.Context(), "archive-key", ledger.Namespace+"/"+archiveKey, "--create"))
	f.inPay(t, "apply", "-f", folder+"/deploy/postgresql/archive.yaml")
	t.Cleanup(func() { f.stopArchiving(t) })
	f.awaitArchives(t, 5*time.Minute, "both stores can restore", func(p *v1alpha1.BackupPolicy) bool {
		return meta.IsStatusConditionTrue(p.Status.Conditions, v1alpha1.ConditionFresh) &&
			meta.IsStatusConditionTrue(p.Status.Conditions, v1alpha1.ConditionRestorable)
	})
	return key
}

func (f *Fleet) awaitArchives(t *testing.T, limit time.Duration, what string, met func(*v1alpha1.BackupPolicy) bool) (policy *v1alpha1.BackupPolicy) {
	t.Helper()
	noError(t, f.await(t.Context(), limit, what, func(ctx context.Context) (string, error) {
		policy = &v1alpha1.BackupPolicy{}
		api, err := f.API()
		if err == nil {
			err = api.Get(ctx, client.ObjectKey{Namespace: ledger.Namespace, Name: archivePolicy}, policy)
		}
		if err != nil || met(policy) {
			return "", err
		}
		return fmt.Sprintf("%+v %+v", policy.Status.Conditions, policy.Status.Archives), nil
	}))
	return policy
}

// stopArchiving deletes the policy, and waits until no pod has the archiver and the rolling restart has ended.
func (f *Fleet) stopArchiving(t *testing.T) {
	t.Helper()
	f.inPay(t, "delete", "bpol", archivePolicy, "--ignore-not-found")
	if t.Failed() {
		return
	}
	noError(t, f.await(context.WithoutCancel(t.Context()), 4*time.Minute, "the archivers are gone", func(ctx context.Context) (string, error) {
		d, err := f.Dataset(ctx)
		if err != nil {
			return "", err
		}
		for _, m := range d.Spec.Members {
			containers, err := f.Kubectl(ctx, nil, "--context", "direct-"+m.Cluster, "-n", ledger.Namespace, "get", "pod/ledger-db-0",
				"-o", "jsonpath={.spec.containers[*].name}")
			if err != nil || strings.Contains(containers, "archiver") {
				return fmt.Sprintf("the pod in %s has the containers %s, and the status is %+v", m.Cluster, containers, d.Status.Archiver), err
			}
		}
		if d.Status.Rollout != nil || d.Status.Run != "" {
			return states(d), nil
		}
		return "", nil
	}))
}

// S210: docs/archiving.md.
func TestS210ArchivingSurvivesTheLossOfACenterAndItsStore(t *testing.T) {
	f := fleet(t)
	noError(t, f.LeadFrom(t.Context(), remoteCenter))
	_, doomed, before := f.pair(t)
	says(t, f.runExample(t, "tripodctl apps -n pay 2>&1 || true"), "docs/archiving.md")
	load := business(t, f)
	f.archiveLedger(t, doomed)
	if primary, _, after := f.pair(t); primary != doomed || after.Status.Epoch != before.Status.Epoch+1 {
		t.Fatalf("the primary is %s at epoch %d; want one switchover from epoch %d to %s", primary, after.Status.Epoch, before.Status.Epoch, doomed)
	}
	first := f.awaitArchives(t, time.Minute, "the lab's lock of one day is reported", func(p *v1alpha1.BackupPolicy) bool {
		return meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionStored).Reason == "LockTooShort"
	}).Status.Archive("ledger-db", storeSouth)
	shown, _ := f.Tripodctl(t.Context(), "backups", "pay/ledger") // The short lock makes the exit code 2.
	t.Log(shown)
	says(t, shown, storeNorth, storeSouth, first.Intervals[0].From.UTC().Format(time.RFC3339))
	says(t, must(t)(f.Tripodctl(t.Context(), "compliance", "-n", ledger.Namespace, "--from", time.Now().Add(-time.Second).Format(time.RFC3339))),
		"ledger-db@"+storeSouth)

	f.loseArchiverImage(t, remoteCenter)

	result, err := load.LosePrimary(t.Context(), false)
	noError(t, err)
	t.Logf("result: %+v", result)
	noError(t, load.AwaitTransfers(t.Context(), 100, time.Minute))
	written := time.Now()
	must(t)(f.Tripodctl(t.Context(), "backup", "pay/ledger"))
	policy := f.awaitArchives(t, 3*time.Minute, "the surviving store has the new primary's commits and base backup", func(p *v1alpha1.BackupPolicy) bool {
		south := p.Status.Archive("ledger-db", storeSouth)
		return len(south.Intervals) > 0 && south.Intervals[len(south.Intervals)-1].To.After(written) && south.LastBackup.Name != first.LastBackup.Name &&
			p.Status.Archive("ledger-db", storeNorth).Reason == "ArchiveLagging"
	})
	if got := policy.Status.Archive("ledger-db", storeSouth).Intervals; len(got) != 1 || got[0].Gap != "" || !got[0].From.Equal(&first.Intervals[0].From) {
		t.Errorf("the surviving store has the intervals %v; want that %v has continued", got, first.Intervals[0])
	}
	says(t, f.inPay(t, "get", "events", "--field-selector", "reason=ArchiveLagging", "-o", "name"), archivePolicy)
	metrics, err := f.metrics(t.Context(), must(t)(f.Leader(t.Context())))
	noError(t, err)
	for store, lags := range map[string]bool{storeNorth: true, storeSouth: false} {
		lag, found := metrics[fmt.Sprintf(`tripod_archive_lag_seconds{application="ledger",dataset="ledger-db",namespace="pay",policy=%q,store=%q}`,
			archivePolicy, store)]
		if !found || lag > 30 != lags {
			t.Errorf("the lag of %s is %v s", store, lag)
		}
	}
	noError(t, load.Restore(t.Context(), result))
	f.stopArchiving(t)
	f.retainsNothing(t, before)
	audit(t, load)
}

// loseArchiverImage checks that a pod becomes ready although its archiver's image cannot be pulled, and then provides the image again.
func (f *Fleet) loseArchiverImage(t *testing.T, center string) {
	t.Helper()
	for _, step := range []struct{ image, reason string }{{"127.0.0.1:1/missing:1", "ImageUnavailable"}, {"tripod.dev/archiver:dev", "Archiving"}} {
		f.kubectlIn(t, center, "", "-n", ledger.Namespace, "set", "image", "pod/ledger-db-0", "archiver="+step.image)
		f.awaitArchives(t, 2*time.Minute, "the condition Fresh has the reason "+step.reason, func(p *v1alpha1.BackupPolicy) bool {
			return meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionFresh).Reason == step.reason
		})
		f.kubectlIn(t, center, "", "-n", ledger.Namespace, "wait", "pod/ledger-db-0", "--for", "condition=Ready", "--timeout", "1m")
	}
}

func (f *Fleet) retainsNothing(t *testing.T, d *v1alpha1.Dataset) {
	t.Helper()
	for _, m := range d.Spec.Members {
		slots := must(t)(f.execInDatabase(t.Context(), m.Cluster, "psql", "-XAt", "-h", "/var/lib/tripod-db/run", "-U", "postgres", "-c",
			"SELECT slot_name FROM pg_replication_slots"))
		secrets := must(t)(f.Kubectl(t.Context(), nil, "--context", "direct-"+m.Cluster, "-n", ledger.Namespace, "get", "secrets", "-o", "name"))
		if strings.Contains(slots+secrets, "archive") {
			t.Errorf("%s still has the replication slots %q and the Secrets %q", m.Cluster, slots, secrets)
		}
	}
}

// S210: the database runs without root, in a layout of its own.
func TestS210ProtectTurnsArchivingOn(t *testing.T) {
	s := fleet(t).openShop(t, "archived", 30670)
	protect := s.protection("--archive", storeNorth+","+storeSouth, "--yes")
	if _, err := s.Tripodctl(t.Context(), protect...); err == nil || !strings.Contains(err.Error(), storeNorth) {
		t.Fatalf("without the stores' Secrets: %v", err)
	}
	must(t)(s.atHub(t, "create", "namespace", s.namespace))
	s.addArchiveStores(t, s.namespace, "north-2")
	says(t, must(t)(s.Tripodctl(t.Context(), protect...)), "tripodctl archive-key archived/postgres-archive-key")
	key := must(t)(s.Tripodctl(t.Context(), "archive-key", "archived/postgres-archive-key"))
	noError(t, s.await(t.Context(), 5*time.Minute, "both stores can restore", func(context.Context) (string, error) {
		conditions, err := s.atHub(t, "-n", s.namespace, "get", "bpol/postgres-archive", "-o", "jsonpath={.status.conditions}")
		if strings.Contains(conditions, `"IntervalsOpen"`) && strings.Contains(conditions, `"Archiving"`) {
			return "", nil
		}
		return conditions, err
	}))
	says(t, key, s.kubectl(t, "hub", "get bpol/postgres-archive -o jsonpath={.status.publicKey}"))
	says(t, must(t)(s.Tripodctl(t.Context(), s.protection("--archive", storeNorth+","+storeSouth, "-o", "yaml")...)), "kind: BackupPolicy")
	if _, err := s.Tripodctl(t.Context(), "remove", "protection", "archived/postgres"); err == nil || !strings.Contains(err.Error(), "postgres-archive") {
		t.Errorf("remove protection does not name the policy: %v", err)
	}
}
