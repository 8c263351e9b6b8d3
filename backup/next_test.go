package backup

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestSchedulesShareABackupAndTheLongestTimeHolds(t *testing.T) {
	w := newWorld()
	w.pass(7*time.Hour + 30*time.Minute)
	var got []string
	for _, b := range w.backups("south-1", v1alpha1.BackupGood) {
		got = append(got, b.StartedAt.Format("15:04 ")+b.ExpiresAt.Sub(b.StartedAt.Time).String())
	}
	if diff := cmp.Diff([]string{"18:00 48h0m0s", "23:00 3h0m0s", "00:00 48h0m0s", "01:00 3h0m0s"}, got); diff != "" {
		t.Error(diff)
	}
	before := w.policy.Status
	w.pass(20 * time.Minute)
	if diff := cmp.Diff(before, w.policy.Status); diff != "" {
		t.Errorf("the status changes while nothing happens: %s", diff)
	}
}

func TestAFailingStoreIsTriedMoreAndMoreSlowlyAndHoldsUpNoOther(t *testing.T) {
	w := newWorld()
	w.failing["north-1"] = true
	w.pass(50 * time.Minute)
	if tries := w.policy.Status.Store("north-1").Failures; tries < 5 || tries > 9 || len(w.backups("north-1", v1alpha1.BackupFailed)) != failuresKept {
		t.Errorf("%d failures in 50 minutes, with %+v", tries, w.policy.Status.Backups)
	}
	if fresh, stored := w.reason(v1alpha1.ConditionFresh), w.reason(v1alpha1.ConditionStored); fresh != "AsDeclared" || stored != "BackupsFail" {
		t.Errorf("Fresh is %s, Stored is %s", fresh, stored)
	}
}

func TestALongBackupThatFailsAfterAShortOneHasBegunIsMadeUp(t *testing.T) {
	w := newWorld()
	w.rubbish = true
	for len(w.backups("south-1", v1alpha1.BackupChecking)) == 0 {
		w.pass(time.Second)
	}
	w.policy.Annotations = map[string]string{v1alpha1.AnnotationBackupRequest: "now"}
	w.pass(time.Second)
	w.rubbish = false
	w.pass(10 * time.Minute)
	var kept []time.Duration
	for _, b := range w.backups("south-1", v1alpha1.BackupGood) {
		kept = append(kept, b.ExpiresAt.Sub(b.StartedAt.Time))
	}
	if diff := cmp.Diff([]time.Duration{3 * time.Hour, 48 * time.Hour}, kept); diff != "" {
		t.Error(diff)
	}
}

func TestStoredNamesThePromiseThatIsBroken(t *testing.T) {
	for want, breakIt := range map[string]func(*world){
		"AsDeclared":       func(*world) {},
		"NotLocked":        func(w *world) { w.lockedDays = 1 },
		"StoreUnavailable": func(w *world) { w.dark["south-1"] = true },
		"OneCenter":        func(w *world) { w.policy.Spec.Stores = []string{"south-1"} },
		"NoStoreAway":      func(w *world) { w.source.Centers = []string{"north-1", "south-1"} },
	} {
		w := newWorld()
		breakIt(w)
		if w.pass(5 * time.Minute); w.reason(v1alpha1.ConditionStored) != want {
			t.Errorf("want %s: %+v", want, w.policy.Status.Conditions)
		}
	}
}

func TestACheckMovesOnWhenItsClusterIsLostAndABackupEndsWithItsTime(t *testing.T) {
	w := newWorld()
	for len(w.backups("south-1", v1alpha1.BackupChecking)) == 0 {
		w.pass(time.Second)
	}
	w.dark["north-2"] = true
	w.pass(time.Minute)
	if good := w.backups("south-1", v1alpha1.BackupGood); len(good) != 1 || good[0].CheckedIn != "south-1" {
		t.Errorf("want one backup that south-1 has checked: %+v", w.policy.Status.Backups)
	}
	w.policy.Annotations = map[string]string{v1alpha1.AnnotationBackupRequest: "now"}
	w.pass(time.Second)
	w.dark["north-1"] = true
	w.pass(11 * time.Minute)
	if failed := w.backups("south-1", v1alpha1.BackupFailed); len(failed) != 1 || !strings.Contains(failed[0].Message, "the backup timed out after 10m0s") {
		t.Errorf("want one backup that has taken too long: %+v", w.policy.Status.Backups)
	}
}

func TestANameFitsALabelAndIsNoOtherTeams(t *testing.T) {
	name := func(uid types.UID) string {
		w := newWorld()
		w.policy.Spec.Application = strings.Repeat("a.", 100) + "a"
		w.policy.UID = uid
		w.pass(time.Second)
		return w.policy.Status.Backups[0].Name
	}
	if a, b := name("a"), name("b"); a == b || len(validation.IsDNS1123Label(a)) > 0 {
		t.Errorf("the names are %q and %q", a, b)
	}
}

func TestValidate(t *testing.T) {
	for cron, want := range map[string]string{
		"0 */4 * * *": "", "@Daily": "", " 30 2 * * MON-FRI ": "", "0 3 29 2 *": "",
		"* * * * *":                    "keep more than 1000 backups",
		"0 0 30 2 *":                   "never comes",
		"hourly":                       "five fields",
		"0 0 0 * * *":                  "five fields",
		"@every 1h":                    "no fixed times",
		"CRON_TZ=Asia/Tokyo 0 3 * * *": "UTC",
		"TZ=UTC":                       "UTC",
	} {
		err := Validate(&v1alpha1.BackupPolicySpec{Stores: centers, Schedules: []v1alpha1.BackupSchedule{{Cron: cron, KeepHours: 720}}})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", cron, err, want)
		}
	}
}
