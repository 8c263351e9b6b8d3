package apps

import (
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestABackupIsNotListedAsGoodWhileATargetFailsItsRequirements(t *testing.T) {
	for problem, want := range map[string]string{"": "Good", "PriorityClass high does not exist": "TargetNotReady"} {
		policy := v1alpha1.BackupPolicy{Status: v1alpha1.BackupPolicyStatus{
			Backups:      []v1alpha1.Backup{{Name: "nightly", Cluster: "north-1", Phase: v1alpha1.BackupGood}},
			Requirements: []v1alpha1.BackupRequirement{{TakenIn: "north-1", Targets: map[string]string{"north-2": problem}}},
		}}
		var out strings.Builder
		if err := printBackups(&out, []v1alpha1.BackupPolicy{policy}, true, time.Now()); err != nil {
			t.Fatal(err)
		}
		if text := out.String(); !strings.Contains(text, "nightly  "+want) || strings.Contains(text, "north-2") != (problem != "") {
			t.Errorf("with the problem %q, want the phase %s:\n%s", problem, want, text)
		}
	}
}

func TestOnlyADatabaseWithoutAnyBackupGetsAWarning(t *testing.T) {
	var stored struct {
		Apps     []v1alpha1.Application
		Datasets []v1alpha1.Dataset
		Policies []v1alpha1.BackupPolicy
	}
	if err := yaml.UnmarshalStrict([]byte(`
Apps:
- {metadata: {namespace: a, name: archived}, spec: {datasets: [db]}}
- {metadata: {namespace: a, name: starting}, spec: {datasets: [db]}}
- {metadata: {namespace: a, name: none}, spec: {datasets: [db]}}
- {metadata: {namespace: b, name: files}, spec: {datasets: [db]}}
Datasets:
- {metadata: {namespace: a, name: db}, spec: {driver: mariadb}}
- {metadata: {namespace: b, name: db}, spec: {driver: csi-addons}}
Policies:
- {metadata: {namespace: a}, spec: {application: archived}, status: {lastGood: "2027-01-01T00:00:00Z"}}
- {metadata: {namespace: a}, spec: {application: starting}}
`), &stored); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(withoutBackup(stored.Apps, stored.Datasets, stored.Policies), ","); got != "a/starting,a/none" {
		t.Errorf("got %s", got)
	}
}
