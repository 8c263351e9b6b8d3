package restores

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/internal/archive/restorejob"
	"tripod.dev/tripod/test/s3store"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestOnlyUnambiguousTimesAreAccepted(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	must(t, err)
	for text, want := range map[string]string{
		"2027-03-01T14:05:00Z": "2027-03-01T14:05:00Z", "2027-03-01 22:05:00.123456+08": "2027-03-01T14:05:00.123456Z",
		"2027-03-01 14:05 utc": "2027-03-01T14:05:00Z", "2027-03-01 09:35:00 -0430": "2027-03-01T14:05:00Z", "2027-03-01T19:35+05:30": "2027-03-01T14:05:00Z",
		"yesterday": "", "03/01/2027 14:05Z": "", "2027-02-30T14:05:00Z": "", "2027-03-01T14:05:00+8": "",
	} {
		if got, err := parseTime(text, berlin); (err != nil) != (want == "") || err == nil && restorejob.FormatTime(got) != want {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
	for text, want := range map[string][]string{
		"2027-03-01 14:05":        {"2027-03-01T14:05:00Z", "2027-03-01T14:05:00+01:00"},
		"2027-03-01 14:05:00 CST": {"2027-03-01T14:05:00Z", "2027-03-01T14:05:00+01:00"},
		"2027-03-01":              {"2027-03-01T00:00:00Z", "2027-03-01T00:00:00+01:00"},
		"2027-10-31 02:30":        {"2027-10-31T02:30:00Z", "2027-10-31T02:30:00+02:00", "2027-10-31T02:30:00+01:00"},
	} {
		var ambiguous *ambiguousError
		if _, err := parseTime(text, berlin); !errors.As(err, &ambiguous) || !slices.Equal(ambiguous.candidates, want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestReleaseTargetPrecedesTheFirstAttemptOfTheFirstMigration(t *testing.T) {
	at := func(seconds int64) *metav1.MicroTime { return &metav1.MicroTime{Time: time.Unix(seconds, 0)} }
	order := &v1alpha1.ReleaseOrder{Status: v1alpha1.ReleaseOrderStatus{StartedAt: at(10), Steps: []v1alpha1.ReleaseStep{
		{Type: v1alpha1.ReleaseStepApproval, StartedAt: at(10), FinishedAt: at(20)}, {Type: v1alpha1.ReleaseStepMigration}}}}
	if _, err := beforeMigration(order); !errors.Is(err, errNoMigration) {
		t.Errorf("a pending migration: %v", err)
	}
	for attempt, want := range map[int32]int64{1: 29, 2: 19} {
		order.Status.Steps[1].Attempt, order.Status.Steps[1].StartedAt = attempt, at(30)
		if got, err := beforeMigration(order); err != nil || got.Unix() != want {
			t.Errorf("attempt %d: %d, %v", attempt, got.Unix(), err)
		}
	}
}

func TestDefaultStoreHasTheTarget(t *testing.T) {
	now := time.Now()
	ago := func(minutes int) metav1.Time { return metav1.NewTime(now.Add(-time.Duration(minutes) * time.Minute)) }
	policy := &v1alpha1.BackupPolicy{Spec: v1alpha1.BackupPolicySpec{Stores: []string{"north", "south"}}, Status: v1alpha1.BackupPolicyStatus{
		Stores: []v1alpha1.BackupStore{{Name: "south", Center: "south-1"}},
		Archives: []v1alpha1.Archive{{Dataset: "db", Store: "north", Intervals: []v1alpha1.ArchiveInterval{{From: ago(100), To: ago(1)}}},
			{Dataset: "db", Store: "south", Intervals: []v1alpha1.ArchiveInterval{{From: ago(200), To: ago(50), Gap: "missing"}}}}}}
	for at, want := range map[time.Time]string{ago(60).Time: "south", ago(40).Time: "north", now: "north", {}: "north", ago(300).Time: "", ago(-1).Time: ""} {
		if got, err := chooseStore(policy, "db", "", "south-1", at); got != want || want == "" && !errors.As(err, new(*restorejob.OutsideError)) {
			t.Errorf("%v: %q, %v", at, got, err)
		}
	}
	var outside *restorejob.OutsideError
	if _, err := chooseStore(policy, "db", "south", "", ago(40).Time); !errors.As(err, &outside) || !outside.Before.Equal(ago(50).Time) {
		t.Errorf("a store without the target: %v", err)
	}
}

func writeFiles(t *testing.T, s archive.Store, key archive.Key) fileFlags {
	t.Helper()
	f := fileFlags{storeFile: filepath.Join(t.TempDir(), "store.yaml"), keyFile: filepath.Join(t.TempDir(), "key")}
	manifest, err := yaml.Marshal(corev1.Secret{TypeMeta: metav1.TypeMeta{Kind: "Secret"}, Data: map[string][]byte{archive.KeyCA: []byte(s.CA)},
		StringData: map[string]string{archive.KeyEndpoint: s.Endpoint, archive.KeyBucket: s.Bucket, archive.KeyPrefix: s.Prefix,
			archive.KeyAccessKeyID: s.AccessKeyID, archive.KeySecretAccessKey: s.SecretAccessKey}})
	must(t, errors.Join(err, os.WriteFile(f.storeFile, manifest, 0o600), os.WriteFile(f.keyFile, []byte("# comment\n"+key+"\n"), 0o600)))
	return f
}

func TestFilesAloneFindAnArchiveThatWasOverwrittenAndDeleted(t *testing.T) {
	ctx, server, name := t.Context(), s3store.Start(t, "south", true), client.ObjectKey{Namespace: "pay", Name: "db"}
	key, err := archive.NewKey()
	must(t, err)
	f := writeFiles(t, server.Store, key)
	var stores []bucket.Bucket
	for _, id := range []archive.ID{{Namespace: "pay", Dataset: "db", UID: "1"}, {Namespace: "pay", Dataset: "db", UID: "2"},
		{Namespace: "pay", Dataset: "db2", UID: "3"}} {
		store, err := bucket.Open(server.Store, id, key)
		must(t, errors.Join(err, store.PutJSON(ctx, archive.DescriptionFile, archive.Description{ID: id, Manifests: "of " + id.UID})))
		stores = append(stores, store)
	}
	if _, _, err := f.describe(ctx, name); !errors.Is(err, errSeveralArchives) {
		t.Errorf("a re-created Dataset: %v", err)
	}
	asOf := time.Now().Add(time.Second) // S3 has whole seconds.
	must(t, wait.PollUntilContextCancel(ctx, 50*time.Millisecond, true, func(context.Context) (bool, error) { return time.Since(asOf) > time.Second, nil }))
	for _, store := range stores {
		must(t, errors.Join(store.Put(ctx, archive.DescriptionFile, strings.NewReader("ransom")), store.Delete(ctx, archive.DescriptionFile)))
	}
	if _, _, err := f.describe(ctx, name); !errors.Is(err, errNoArchive) {
		t.Errorf("a deleted archive: %v", err)
	}
	var out bytes.Buffer
	manifests := newManifestsCommand()
	manifests.SetOut(&out)
	manifests.SetArgs([]string{"pay/db", "--store-file", f.storeFile, "--key-file", f.keyFile, "--uid=2", "--as-of", restorejob.FormatTime(asOf)})
	if err := manifests.ExecuteContext(ctx); err != nil || out.String() != "of 2" {
		t.Errorf("%q, %v", &out, err)
	}
	otherKey, err := archive.NewKey()
	must(t, err)
	found, err := discover(ctx, restorejob.Job{Store: server.Store, Key: otherKey, AsOf: asOf}, archive.ID{})
	if err != nil || len(found) != 3 || found[2].Dataset != "db2" || found[2].Error == "" {
		t.Errorf("a listing with another key: %+v, %v", found, err)
	}
}
