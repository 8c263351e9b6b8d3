package archiving

import (
	"errors"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/sidecar"
)

var noon = time.Date(2027, 1, 1, 12, 0, 0, 500, time.UTC)

// world is a healthy policy with the stores north and south. Its Dataset has a primary and a standby.
type world struct {
	inputs
	secrets map[string]map[string][]byte
}

func newWorld(t *testing.T, now time.Time) *world {
	key, err := archive.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	w := &world{secrets: map[string]map[string][]byte{"key": {archive.KeyField: []byte(key)}}}
	w.now, w.regions = now, map[string]string{"north": "n", "north-2": "n", "south": "s"}
	w.policy = &v1alpha1.BackupPolicy{Spec: v1alpha1.BackupPolicySpec{Stores: []string{"north", "south"},
		Continuous: &v1alpha1.ContinuousArchiving{KeySecret: "key"}, Schedules: []v1alpha1.BackupSchedule{{Cron: "@daily"}}}}
	w.databases = []database{{Dataset: &v1alpha1.Dataset{ObjectMeta: metav1.ObjectMeta{Name: "db"}, Status: v1alpha1.DatasetStatus{Primary: "a"}}}}
	for _, cluster := range []string{"a", "b"} {
		status := &archive.Status{ObservedAt: now}
		for _, name := range w.policy.Spec.Stores {
			w.secrets[name] = map[string][]byte{archive.KeyEndpoint: []byte("https://s3.test"), archive.KeyBucket: []byte("b"),
				archive.KeyAccessKeyID: []byte("a"), archive.KeySecretAccessKey: []byte("s"), archive.KeyCenter: []byte(name)}
			status.Stores = append(status.Stores, archive.StoreStatus{Name: name, ListedAt: now, LockedDays: 15,
				Shipment: archive.Shipment{Primary: cluster == "a", ArchivedThrough: now.Add(-5 * time.Second)},
				Catalog: archive.Catalog{Backups: []archive.Backup{{Name: "first", FinishedAt: noon.Add(-time.Hour)}},
					Intervals: []archive.Interval{{From: noon.Add(-time.Hour), To: now.Add(-5 * time.Second)}}}})
		}
		w.databases[0].replicas = append(w.databases[0].replicas, replica{cluster: cluster, connected: true, state: sidecar.StateInstalled, status: status})
	}
	return w
}

func (w *world) replica(i int) *replica { return &w.databases[0].replicas[i] }

// south changes what every replica reports about that store.
func (w *world) south(change func(*archive.StoreStatus)) {
	for _, r := range w.databases[0].replicas {
		change(r.store("south"))
	}
}

func (w *world) status() *v1alpha1.BackupPolicyStatus {
	w.settings = resolve(w.policy, w.secrets, w.now)
	return &evaluate(w.inputs).policy.Status
}

func TestEachProblemHasItsReason(t *testing.T) {
	const fresh, restorable, backedUp, stored = v1alpha1.ConditionFresh, v1alpha1.ConditionRestorable, v1alpha1.ConditionBackedUp, v1alpha1.ConditionStored
	south := func(change func(*archive.StoreStatus)) func(*world) { return func(w *world) { w.south(change) } }
	for _, c := range []struct {
		condition, reason string
		change            func(*world)
	}{
		{fresh, reasonLagging, south(func(s *archive.StoreStatus) { s.ArchivedThrough = noon.Add(-31 * time.Second) })},
		{fresh, reasonArchiving, func(w *world) { w.now = noon.Add(time.Minute) }}, // The hub's clock is ahead.
		{fresh, reasonBudgetExceeded, func(w *world) { w.replica(1).store("south").BudgetExceeded = true }},
		{fresh, reasonArchiverSilent, func(w *world) { w.replica(1).status = nil }},
		{fresh, reasonArchiverFailed, func(w *world) { w.replica(1).status.Error = "no" }},
		{fresh, reasonDeliveryFailed, func(w *world) { w.replica(1).err = errors.New("no") }},
		{fresh, reasonUpgradeRequired, func(w *world) { w.replica(1).state = sidecar.StateGuardOutdated }},
		{fresh, reasonSidecarBlocked, func(w *world) { w.replica(0).state, w.replica(1).state = sidecar.StatePending, sidecar.StateBlocked }},
		{fresh, reasonInvalidSecret, func(w *world) { delete(w.secrets, "south") }},
		{fresh, reasonKeyChanged, func(w *world) { w.policy.Status = *newWorld(t, noon).status() }},
		{fresh, reasonNoDatabase, func(w *world) { w.databases = nil }},
		{restorable, reasonGap, south(func(s *archive.StoreStatus) { s.Catalog.Intervals[0].Gap = "missing" })},
		{restorable, reasonNoBackup, south(func(s *archive.StoreStatus) { s.Catalog = archive.Catalog{} })},
		{restorable, reasonUnreadable, south(func(s *archive.StoreStatus) { s.ListError = "no" })},
		{restorable, reasonRestorable, func(w *world) { w.replica(1).store("south").ListError = "no" }},
		{backedUp, reasonBackupFailed, south(func(s *archive.StoreStatus) { s.BackupError = "no" })},
		{backedUp, reasonBackupTooOld, func(w *world) { w.policy.Spec.MaxAgeSeconds = 3000 }},
		{stored, reasonStored, func(*world) {}},
		{stored, reasonLockTooShort, south(func(s *archive.StoreStatus) { s.LockedDays = 14 })},
		{stored, reasonLockTooShort, func(w *world) { w.policy.Spec.Schedules[0].Cron = "0 2 * * 1-5" }},
		{stored, reasonOneRegion, func(w *world) { w.secrets["south"][archive.KeyCenter] = []byte("north-2") }},
		{stored, reasonUnknownCenter, func(w *world) { w.secrets["south"][archive.KeyCenter] = []byte("typo") }},
	} {
		w := newWorld(t, noon)
		c.change(w)
		got := meta.FindStatusCondition(w.status().Conditions, c.condition)
		healthy := c.reason == reasonArchiving || c.reason == reasonRestorable || c.reason == reasonStored
		if got.Reason != c.reason || (got.Status == metav1.ConditionTrue) != healthy {
			t.Errorf("got %+v; want the reason %s", got, c.reason)
		}
	}
}

func TestAHealthyArchiveIsWrittenOnceAMinute(t *testing.T) {
	first := newWorld(t, noon)
	first.policy.Status.RestoreChecks = []v1alpha1.RestoreCheck{{Name: "check"}}
	stored := first.status()
	if from := stored.Archive("db", "south").Intervals[0].From; from.Time.Before(noon.Add(-time.Hour)) {
		t.Errorf("the interval starts at %v, which is not restorable", from)
	}
	later := newWorld(t, noon.Add(40*time.Second))
	later.policy.Status, later.secrets = *stored, first.secrets
	if next := later.status(); mustWrite(stored, next, 40*time.Second) || !mustWrite(stored, next, time.Minute) || len(next.RestoreChecks) != 1 {
		t.Errorf("from %+v to %+v", stored, next)
	}
	later.south(func(s *archive.StoreStatus) { s.Catalog.Intervals[0].Gap = "missing" })
	next := later.status()
	if events := transitions(stored, next); !mustWrite(stored, next, 0) || len(events) != 1 || events[0].Reason != reasonGap {
		t.Errorf("a gap is not reported at once: %v", events)
	}
	later.databases[0].replicas = []replica{{cluster: "a"}, {cluster: "b"}}
	if a := later.status().Archive("db", "south"); len(a.Intervals) != 1 || a.Reason != reasonArchiverSilent {
		t.Errorf("without any report, got %+v", a)
	}
}

func TestADatasetWithoutAPrimaryLags(t *testing.T) {
	w := newWorld(t, noon)
	w.databases[0].Status.Primary = ""
	if got := w.status().Archive("db", "south"); got.Reason != reasonLagging {
		t.Errorf("got %+v", got)
	}
}

func TestABackupRequestReachesTheSidecarsOnce(t *testing.T) {
	w := newWorld(t, noon)
	w.policy.Status = *w.status()
	w.policy.Annotations = map[string]string{v1alpha1.AnnotationBackupRequest: "now"}
	for range 2 {
		w.policy.Status, w.now = *w.status(), w.now.Add(time.Minute)
		if got := w.settings.config(w.policy).RequestedAt; !got.Equal(noon.Truncate(time.Second)) {
			t.Errorf("the backup is requested at %v", got)
		}
	}
}

func TestASidecarStaysUntilItHasReleasedTheLog(t *testing.T) {
	for name, c := range map[string]struct {
		replica
		want bool
	}{
		"no stores":     {replica{connected: true, state: sidecar.StateInstalled, status: &archive.Status{}}, true},
		"never started": {replica{connected: true, state: sidecar.StatePending}, true},
		"a store":       {*newWorld(t, noon).replica(0), false},
		"an error":      {replica{connected: true, state: sidecar.StateInstalled, status: &archive.Status{Error: "no"}}, false},
		"silent":        {replica{connected: true, state: sidecar.StateInstalled}, false},
		"disconnected":  {replica{}, false},
	} {
		if c.released() != c.want {
			t.Errorf("%s: want %v", name, c.want)
		}
	}
}

func TestTheDefaultBudgetSurvivesARestartOfTheGuard(t *testing.T) {
	known := (&replicaClient{volumeBytes: 400 << 30}).complete(archive.Config{}, archive.Config{})
	if got := (&replicaClient{}).complete(archive.Config{}, known); got.LogBudget != 100<<30 {
		t.Errorf("the budget is %d", got.LogBudget)
	}
}
