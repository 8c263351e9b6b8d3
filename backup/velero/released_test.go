package velero

import (
	"testing"
	"time"

	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/released"
)

// releasedBackup is a policy's status together with the Backup that was ordered from Velero for it.
type releasedBackup struct {
	Policy *v1alpha1.BackupPolicy `json:"policy"`
	Backup *velerov1.Backup       `json:"backup"`
}

// takeAndCheck advances a new policy until its first backup is good.
func takeAndCheck(*testing.T) releasedBackup {
	policy := &v1alpha1.BackupPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: "files", Name: "papers", UID: "policy-uid"}}
	policy.Spec = v1alpha1.BackupPolicySpec{Application: "papers", Stores: []string{"south-1"}, MaxAgeSeconds: 7200, TimeoutSeconds: 600,
		Schedules: []v1alpha1.BackupSchedule{{Cron: "@hourly", KeepHours: 48}}, Check: v1alpha1.BackupCheck{Clusters: []string{"south-1"}}}
	stores := map[string]backup.Location{"south-1": {Center: "south-1", LockedDays: 2}}
	s := &backup.Snapshot{Now: time.Date(2026, 11, 21, 18, 0, 0, 0, time.UTC), Policy: policy,
		Source:    backup.Source{Cluster: "north-1", Centers: []string{"north-1"}, Epoch: 1},
		Locations: map[string]map[string]backup.Location{"north-1": stores, "south-1": stores}}
	for range 3 {
		policy.Status = backup.Next(s)
		s.Reports = map[string]backup.Report{policy.Status.Backups[0].Name: {Outcome: backup.Succeeded}}
	}
	taken := backupOf(policy, policy.Status.Backups[0])
	taken.Status = velerov1.BackupStatus{Phase: velerov1.BackupPhaseCompleted, Expiration: new(metav1.NewTime(s.Now.Add(taken.Spec.TTL.Duration)))}
	return releasedBackup{policy, taken}
}

func TestReleasedBackupCanBeRestored(t *testing.T) {
	released.SampleObject(t, "tripod-hub-backup-policy.yaml", takeAndCheck, func(t *testing.T, stored releasedBackup) {
		good := stored.Policy.Status.Backups[0]
		if good.Phase != v1alpha1.BackupGood {
			t.Fatalf("the policy lists %+v, want a good backup", good)
		}
		_, report, err := clusterWith(t, stored.Backup).Readable(t.Context(), good.Name, stored.Policy.Namespace)
		if err != nil || report.Outcome != backup.Succeeded {
			t.Errorf("the backup cannot be restored: %+v, %v", report, err)
		}
	})
}

func TestReleasedBackupOutlivesItsTTL(t *testing.T) {
	released.SampleObject(t, "tripod-hub-backup-policy.yaml", takeAndCheck, func(t *testing.T, stored releasedBackup) {
		cluster, good := clusterWith(t, stored.Backup), stored.Policy.Status.Backups[0]
		if err := cluster.HoldLegacyBackups(t.Context()); err != nil {
			t.Fatal(err)
		}
		records, err := cluster.Records(t.Context())
		if err != nil || len(records) != 1 {
			t.Fatalf("the cluster lists %+v, %v", records, err)
		}
		r := records[0]
		if expiration := r.object.Status.Expiration; expiration.Sub(good.ExpiresAt.Time) < 50*365*24*time.Hour {
			t.Errorf("Velero deletes the backup at %v", expiration)
		}
		if !r.ExpiresAt.Equal(good.ExpiresAt.Time) || r.Owner([]v1alpha1.BackupPolicy{*stored.Policy}) == nil {
			t.Errorf("the backup has lost its expiry or its policy, so it would never be deleted: %+v", r.Stored)
		}
	})
}
