package backup

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// retentionWorld adds the contents of the stores, and each cluster's Backup objects, to a world.
type retentionWorld struct {
	*world
	// files are the backups in the stores, in the state that a cluster first sees.
	files map[string]Stored
	// objects are each cluster's Backup objects by name.
	objects map[string]map[string]Stored
	// everGood has each backup that was good at some time, whatever the hub remembers of it.
	everGood map[string]v1alpha1.Backup
	// policyDeleted ends the policy's passes.
	policyDeleted bool
}

func newRetentionWorld() *retentionWorld {
	w := &retentionWorld{world: newWorld(), files: map[string]Stored{}, objects: map[string]map[string]Stored{}, everGood: map[string]v1alpha1.Backup{}}
	w.policy.Spec.Schedules = []v1alpha1.BackupSchedule{{Cron: "@hourly", KeepHours: 2}}
	for _, cluster := range centers {
		w.objects[cluster] = map[string]Stored{}
	}
	return w
}

// run commits passes for some time. A backup reaches its store when it is taken.
func (w *retentionWorld) run(d time.Duration) {
	for end := w.now.Add(d); w.now.Before(end) && !w.policyDeleted; {
		w.pass(time.Second)
		for _, b := range w.policy.Status.Backups {
			if _, known := w.everGood[b.Name]; b.Phase == v1alpha1.BackupGood && !known {
				w.everGood[b.Name] = b
			}
			if b.Phase == v1alpha1.BackupTaken || b.Phase == v1alpha1.BackupChecking {
				w.files[b.Name] = Stored{Name: b.Name, Namespace: w.policy.Namespace, Store: b.Store, ExpiresAt: b.ExpiresAt.Time}
			}
		}
	}
}

// enforce is the hub's retention round in one cluster.
func (w *retentionWorld) enforce(cluster string) {
	policies := []v1alpha1.BackupPolicy{*w.policy}
	if w.policyDeleted {
		policies = nil
	}
	for name, s := range w.objects[cluster] {
		w.objects[cluster][name] = Retain(s, s.Owner(policies), w.now, func() Restores { return w.restores })
	}
}

// collect is one cluster's backup sync and garbage collection.
func (w *retentionWorld) collect(cluster string) {
	objects := w.objects[cluster]
	for name, file := range w.files {
		if s, synced := objects[name]; !synced {
			objects[name] = file
		} else if s.Released && !w.now.Before(s.ExpiresAt) {
			delete(w.files, name)
		}
	}
	maps.DeleteFunc(objects, func(name string, _ Stored) bool { return w.files[name].Name == "" })
}

// settle runs the policy for some time, and then the retention in every cluster.
func (w *retentionWorld) settle(d time.Duration) {
	w.run(d)
	for _, cluster := range centers {
		w.collect(cluster)
		w.enforce(cluster)
		w.collect(cluster)
	}
}

// skipHour moves the clock to the next scheduled backup, and lets it finish.
func (w *retentionWorld) skipHour() {
	w.now = w.now.Add(time.Hour)
	w.settle(4 * time.Minute)
}

// newestGood returns the newest backup of a store that was ever good.
func (w *retentionWorld) newestGood(store string) (newest v1alpha1.Backup) {
	for _, b := range w.everGood {
		if b.Store == store && b.StartedAt.After(newest.StartedAt.Time) {
			newest = b
		}
	}
	return newest
}

// entry returns the policy's entry of a backup, or the zero value.
func (w *retentionWorld) entry(name string) v1alpha1.Backup {
	if i := slices.IndexFunc(w.policy.Status.Backups, func(b v1alpha1.Backup) bool { return b.Name == name }); i >= 0 {
		return w.policy.Status.Backups[i]
	}
	return v1alpha1.Backup{}
}

func (w *retentionWorld) orderRestore(name string) {
	w.restores.Runs = append(w.restores.Runs, v1alpha1.RecoveryRun{Spec: v1alpha1.RecoveryRunSpec{Backup: name}})
}

// checkInvariant fails if a backup that must stay is not in its store. While the hub has lost no
// state, the policy must also list it, so that a run can restore it.
func (w *retentionWorld) checkInvariant(t *rapid.T, hubIntact bool) {
	var needed []string
	for _, store := range w.policy.Spec.Stores {
		needed = append(needed, w.newestGood(store).Name)
	}
	for _, run := range w.restores.Runs {
		needed = append(needed, run.Spec.Backup)
	}
	for name, b := range w.everGood {
		if w.now.Before(b.ExpiresAt.Time) {
			needed = append(needed, name)
		}
	}
	for _, name := range needed {
		if name != "" && (w.files[name].Name == "" || hubIntact && w.entry(name).Phase != v1alpha1.BackupGood) {
			t.Fatalf("at %v backup %s is lost: the store has %+v, and the policy lists %+v", w.now, name, w.files[name], w.entry(name))
		}
	}
}

func TestTheNewestGoodBackupAndChosenBackupsAreNeverDeleted(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, center, hubIntact := newRetentionWorld(), rapid.SampledFrom(centers), true
		w.settle(2 * time.Minute)
		hubBackup := w.policy.Status
		t.Repeat(map[string]func(*rapid.T){
			"":                   func(t *rapid.T) { w.checkInvariant(t, hubIntact) },
			"the hub works":      func(t *rapid.T) { w.run(time.Duration(rapid.IntRange(1, 200).Draw(t, "seconds")) * time.Second) },
			"everything works":   func(*rapid.T) { w.skipHour() },
			"the hub is down":    func(t *rapid.T) { w.now = w.now.Add(time.Duration(rapid.IntRange(1, 72).Draw(t, "hours")) * time.Hour) },
			"a retention round":  func(t *rapid.T) { w.enforce(center.Draw(t, "cluster")) },
			"Velero collects":    func(t *rapid.T) { w.collect(center.Draw(t, "cluster")) },
			"Velero is replaced": func(t *rapid.T) { clear(w.objects[center.Draw(t, "cluster")]) },
			"power changes":      func(t *rapid.T) { w.dark[center.Draw(t, "center")] = rapid.Bool().Draw(t, "dark") },
			"a store changes":    func(t *rapid.T) { w.failing[center.Draw(t, "store")] = rapid.Bool().Draw(t, "fails") },
			"checks change":      func(t *rapid.T) { w.rubbish = rapid.Bool().Draw(t, "fail") },
			"runs end":           func(*rapid.T) { w.restores.Runs = nil },
			"a run chooses a backup": func(t *rapid.T) {
				if good := w.backups("south-1", v1alpha1.BackupGood); hubIntact && !w.policyDeleted && len(good) > 0 {
					w.orderRestore(rapid.SampledFrom(good).Draw(t, "backup").Name)
				}
			},
			"the hub loses state": func(t *rapid.T) {
				switch rapid.IntRange(0, 9).Draw(t, "loss") {
				case 8:
					w.policy.Status, hubIntact = hubBackup, false
				case 9:
					w.policyDeleted = true
				}
			},
		})
		w.dark, w.failing, w.rubbish, w.restores = nil, nil, false, Restores{}
		for range 4 {
			w.skipHour()
		}
		for name, s := range w.files {
			if !w.policyDeleted && w.now.After(s.ExpiresAt) {
				t.Fatalf("at %v, hours after the last fault, expired backup %s is still in its store", w.now, name)
			}
		}
	})
}

func TestAnExpiredBackupSaysWhyItStaysAndGoesAfterANewerOneIsGood(t *testing.T) {
	w := newRetentionWorld()
	w.settle(2 * time.Minute)
	last := w.newestGood("south-1").Name
	w.rubbish = true
	for range 6 {
		w.skipHour()
	}
	if b := w.entry(last); !strings.Contains(b.Message, "store south-1 has no newer verified backup") || w.files[last].Name == "" {
		t.Fatalf("the policy lists %+v, and the store has %+v", b, w.files[last])
	}
	for name, s := range w.files {
		if _, good := w.everGood[name]; !good && w.now.After(s.ExpiresAt) {
			t.Errorf("backup %s has failed its check and expired, and still takes up space", name)
		}
	}
	w.rubbish = false
	if w.skipHour(); w.entry(last).Name != "" || w.files[last].Name != "" {
		t.Errorf("backup %s stays although a newer one is good", last)
	}
}

func TestARestoredDatasetKeepsItsBackupUntilItHasAGoodOneOfItsOwn(t *testing.T) {
	w := newRetentionWorld()
	w.settle(2 * time.Minute)
	chosen := w.newestGood("south-1")
	w.skipHour() // This backup has the mistake that the restore undoes.
	w.moveTo("north-1")
	w.restores.Datasets = []v1alpha1.Dataset{{Status: v1alpha1.DatasetStatus{Epoch: w.source.Epoch,
		Restored: &v1alpha1.RestoredBackup{Name: chosen.Name, StartedAt: chosen.StartedAt, Epoch: w.source.Epoch}}}}
	w.rubbish = true
	w.skipHour()
	if b := w.entry(chosen.Name); !strings.Contains(b.Message, "the restore of dataset") {
		t.Fatalf("during the restore the policy lists %+v", b)
	}
	w.restores.Datasets[0].Status.Phase = v1alpha1.DatasetSteady
	if w.skipHour(); w.entry(chosen.Name).Name == "" {
		t.Fatal("the only backup that a failover would choose is replaced by one with the mistake")
	}
	w.rubbish = false
	if w.skipHour(); w.files[chosen.Name].Name != "" {
		t.Error("the backup stays although the restored dataset has a good one")
	}
}

func TestTheLastBackupOfARemovedStoreGoesAfterAnotherStoreHasANewerOne(t *testing.T) {
	w := newRetentionWorld()
	w.settle(2 * time.Minute)
	last := w.newestGood("north-1").Name
	w.policy.Spec.Stores, w.rubbish = []string{"north-2", "south-1"}, true
	w.now = w.now.Add(5 * time.Hour)
	if w.skipHour(); w.files[last].Name == "" {
		t.Fatal("the backup is deleted although no newer one is good")
	}
	w.rubbish = false
	if w.skipHour(); w.files[last].Name != "" || w.policy.Status.Store("north-1") != nil {
		t.Errorf("the removed store keeps its backup: %+v", w.policy.Status)
	}
}

func TestADeletedPolicyLeavesOnlyTheNewestGoodBackupOfEachStore(t *testing.T) {
	w := newRetentionWorld()
	w.settle(2 * time.Minute)
	w.skipHour()
	w.policyDeleted, w.now = true, w.now.Add(24*time.Hour)
	w.settle(0)
	want := []string{w.newestGood("north-1").Name, w.newestGood("south-1").Name}
	if got := slices.Sorted(maps.Keys(w.files)); !slices.Equal(got, want) {
		t.Errorf("the stores have %v, want %v", got, want)
	}
}
