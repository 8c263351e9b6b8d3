package backup

import (
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"pgregory.net/rapid"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Centers lose power, stores and checks fail, the application moves, and leaders die between
// their work and its commit. The checks go by what the clusters really did.
func TestOnlyWhatWasTakenWholeAndCheckedElsewhereIsGood(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, center := newWorld(), rapid.SampledFrom(centers)
		commit := func(t *rapid.T) {
			for range rapid.IntRange(1, 5).Draw(t, "passes") {
				before := w.policy.Status
				w.now = w.now.Add(time.Duration(rapid.IntRange(0, 9000).Draw(t, "milliseconds")) * time.Millisecond)
				w.policy.Status = w.look()
				w.judge(t, before)
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"a pass is committed":       commit,
			"another pass is committed": commit,
			"the leader dies in a pass": func(*rapid.T) { w.look() },
			"time goes by": func(t *rapid.T) {
				w.now = w.now.Add(time.Duration(rapid.IntRange(1, 200).Draw(t, "minutes")) * time.Minute)
			},
			"a center's power changes": func(t *rapid.T) { w.dark[center.Draw(t, "center")] = rapid.Bool().Draw(t, "dark") },
			"a store's health changes": func(t *rapid.T) { w.failing[center.Draw(t, "store")] = rapid.Bool().Draw(t, "fails") },
			"what is written changes":  func(t *rapid.T) { w.rubbish = rapid.Bool().Draw(t, "rubbish") },
			"the application moves":    func(t *rapid.T) { w.moveTo(center.Draw(t, "target")) },
			"a person asks for one backup": func(*rapid.T) {
				w.policy.Annotations = map[string]string{v1alpha1.AnnotationBackupRequest: w.now.String()}
			},
		})
		w.dark, w.failing, w.rubbish = nil, nil, false
		w.pass(time.Minute)
		w.now = w.now.Add(time.Hour)
		w.pass(3 * time.Minute)
		for _, c := range w.policy.Status.Conditions {
			if !meta.IsStatusConditionTrue(w.policy.Status.Conditions, c.Type) {
				t.Fatalf("an hour after the last fault the policy is not %s: %s", c.Type, c.Message)
			}
		}
	})
}

func (w *world) judge(t *rapid.T, before v1alpha1.BackupPolicyStatus) {
	now, seen := w.policy.Status, map[string]bool{}
	for _, b := range now.Backups {
		for _, once := range []string{b.Name, map[bool]string{true: b.Store + string(b.Phase)}[UnderWay(b)]} {
			if once != "" && seen[once] {
				t.Fatalf("%s is there twice: %+v", once, now.Backups)
			}
			seen[once] = true
		}
		if b.Phase != v1alpha1.BackupGood {
			continue
		}
		take, check := w.takes[b.Name], w.checks[b.Name+"@"+b.CheckedIn]
		if take == nil || check == nil || take.left+check.left > 0 || take.fails || check.fails || !take.sound || check.cluster == take.cluster {
			t.Fatalf("%s is good after %+v and %+v", b.Name, take, check)
		}
	}
	for _, b := range before.Backups {
		if b.Phase == v1alpha1.BackupGood && w.now.Before(b.ExpiresAt.Time) && !slices.Contains(now.Backups, b) {
			t.Fatalf("good backup %s expires at %v, and at %v the backups are %+v", b.Name, b.ExpiresAt, w.now, now.Backups)
		}
	}
	survives := func(b v1alpha1.Backup) bool {
		return b.Phase == v1alpha1.BackupGood && b.Store != w.source.Cluster && !w.dark[b.Store] && w.now.Sub(b.StartedAt.Time) <= w.policy.Spec.MaxAge()
	}
	if fresh := meta.IsStatusConditionTrue(now.Conditions, v1alpha1.ConditionFresh); fresh != slices.ContainsFunc(now.Backups, survives) {
		t.Fatalf("Fresh is %t in %s with %+v", fresh, w.source.Cluster, now.Backups)
	}
}
