package apps

import (
	"strings"
	"testing"
	"time"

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
