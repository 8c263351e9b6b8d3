package controller

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/backup/velero"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// retentionRig is a hub with one policy, and a cluster whose Velero has the policy's backups with
// a TTL of one hour, as an earlier release ordered them. It must run in a synctest bubble.
type retentionRig struct {
	*term
	t       *testing.T
	policy  *v1alpha1.BackupPolicy
	cluster velero.Cluster
	// forbidden makes the cluster refuse patches; runsUnreadable makes the hub fail to list runs.
	forbidden, runsUnreadable bool
}

func newRetentionRig(t *testing.T) *retentionRig {
	r := &retentionRig{t: t, policy: &v1alpha1.BackupPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: "files", Name: "papers", UID: "policy-uid"}}}
	r.policy.Spec = v1alpha1.BackupPolicySpec{Application: "papers", Stores: []string{"a", "b"},
		Schedules: []v1alpha1.BackupSchedule{{Cron: "@yearly", KeepHours: 1}}}
	scheme := runtime.NewScheme()
	r.must(errors.Join(v1alpha1.AddToScheme(scheme), corev1.AddToScheme(scheme), velerov1.AddToScheme(scheme)))
	north := &v1alpha1.Cluster{ObjectMeta: metav1.ObjectMeta{Name: "north"}, Status: v1alpha1.ClusterStatus{Kubernetes: &v1alpha1.KubernetesStatus{}}}
	hub := fake.NewClientBuilder().WithScheme(scheme).WithStatusSubresource(r.policy).
		WithObjects(r.policy, north, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "files"}}).
		WithIndex(&v1alpha1.RecoveryRun{}, v1alpha1.FieldRunNamespace, func(o client.Object) []string {
			return []string{o.(*v1alpha1.RecoveryRun).Spec.Application.Namespace}
		}).WithInterceptorFuncs(interceptor.Funcs{List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, options ...client.ListOption) error {
		if _, runs := list.(*v1alpha1.RecoveryRunList); runs && r.runsUnreadable {
			return apierrors.NewServiceUnavailable("no leader")
		}
		return c.List(ctx, list, options...)
	}}).Build()
	r.cluster.Client = fake.NewClientBuilder().WithScheme(scheme).WithInterceptorFuncs(interceptor.Funcs{
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, patch client.Patch, options ...client.PatchOption) error {
			if r.forbidden {
				return apierrors.NewForbidden(schema.GroupResource{Group: "velero.io", Resource: "backups"}, o.GetName(), errors.New("no permission"))
			}
			return c.Patch(ctx, o, patch, options...)
		}}).Build()
	r.term = &term{Config: Config{Log: slog.New(slog.DiscardHandler)}, hub: hub, clusters: newClusters(Config{})}
	r.clusters.clients["north"] = r.cluster
	return r
}

func (r *retentionRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// snapshot has an application in north, which reaches both stores.
func (r *retentionRig) snapshot() *backup.Snapshot {
	return &backup.Snapshot{Now: time.Now(), Policy: r.policy, Source: backup.Source{Cluster: "north"}, RetentionFault: r.retentionFault(r.policy),
		Locations: map[string]map[string]backup.Location{"north": {"a": {Center: "a", LockedDays: 1}, "b": {Center: "b", LockedDays: 1}}}}
}

// addGoodBackups adds a good backup to each store, and returns the name of one.
func (r *retentionRig) addGoodBackups() (name string) {
	r.policy.Annotations = map[string]string{v1alpha1.AnnotationBackupRequest: time.Now().String()}
	r.policy.Status = backup.Next(r.snapshot())
	for i := range r.policy.Status.Backups {
		if b := &r.policy.Status.Backups[i]; b.Phase == v1alpha1.BackupTaking {
			b.Phase, name = v1alpha1.BackupGood, b.Name
			r.must(r.cluster.Create(r.t.Context(), &velerov1.Backup{
				ObjectMeta: metav1.ObjectMeta{Namespace: velero.Namespace, Name: b.Name, Labels: map[string]string{velero.LabelNamespace: "files"}},
				Spec:       velerov1.BackupSpec{StorageLocation: b.Store},
				Status:     velerov1.BackupStatus{Phase: velerov1.BackupPhaseCompleted, Expiration: new(b.ExpiresAt)},
			}))
		}
	}
	r.must(r.hub.Status().Update(r.t.Context(), r.policy))
	return name
}

// after lets time pass, and then runs a pass of the policy and a retention round.
func (r *retentionRig) after(d time.Duration) {
	<-time.After(d)
	key := client.ObjectKeyFromObject(r.policy)
	_, err := r.pass(r.t.Context(), key)
	r.must(errors.Join(err, r.hub.Get(r.t.Context(), key, r.policy)))
	r.enforceRetention(r.t.Context())
}

// wantCollectable checks whether Velero's garbage collection would delete a backup now.
func (r *retentionRig) wantCollectable(name string, want bool) {
	r.t.Helper()
	var b velerov1.Backup
	r.must(r.cluster.Get(r.t.Context(), client.ObjectKey{Namespace: velero.Namespace, Name: name}, &b))
	if got := !b.Status.Expiration.After(time.Now()); got != want {
		r.t.Fatalf("at %v Velero would delete %s: %t, want %t", time.Now(), name, got, want)
	}
}

func (r *retentionRig) wantEvent(reason, text string) {
	r.t.Helper()
	var events corev1.EventList
	r.must(r.hub.List(r.t.Context(), &events))
	if !slices.ContainsFunc(events.Items, func(e corev1.Event) bool { return e.Reason == reason && strings.Contains(e.Message, text) }) {
		r.t.Errorf("no Event %s mentions %q: %+v", reason, text, events.Items)
	}
}

func TestALegacyBackupIsReleasedOnlyAfterANewerOneIsGoodAndItsRunHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRetentionRig(t)
		first := r.addGoodBackups()
		r.after(time.Minute)
		r.after(72 * time.Hour)
		r.wantCollectable(first, false)
		r.wantEvent("BackupRetained", first)

		run := &v1alpha1.RecoveryRun{ObjectMeta: metav1.ObjectMeta{Name: "restore"},
			Spec: v1alpha1.RecoveryRunSpec{Application: v1alpha1.ApplicationReference{Namespace: "files", Name: "papers"}, Backup: first}}
		r.must(r.hub.Create(t.Context(), run))
		second := r.addGoodBackups()
		r.after(72 * time.Hour)
		r.wantCollectable(first, false)

		run.Status.Phase = v1alpha1.RunCompleted
		r.must(r.hub.Update(t.Context(), run))
		r.after(time.Minute)
		r.wantEvent("BackupExpired", first)
		r.must(r.cluster.HoldLegacyBackups(t.Context())) // The agent must not undo the release.
		r.wantCollectable(first, true)
		r.wantCollectable(second, false)
	})
}

func TestNoBackupIsReleasedWhileRunsCannotBeRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRetentionRig(t)
		first := r.addGoodBackups()
		r.after(time.Minute)
		r.addGoodBackups()
		r.after(2 * time.Minute)
		r.must(r.hub.Delete(t.Context(), r.policy))
		<-time.After(2 * time.Hour)
		r.runsUnreadable = true
		r.enforceRetention(t.Context())
		r.wantCollectable(first, false)
		r.runsUnreadable = false
		r.enforceRetention(t.Context())
		r.wantCollectable(first, true)
	})
}

func TestAPolicyNamesAClusterWhoseAgentCannotHoldItsBackups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRetentionRig(t)
		r.addGoodBackups()
		stored := func() *metav1.Condition {
			r.policy.Status = backup.Next(r.snapshot())
			return meta.FindStatusCondition(r.policy.Status.Conditions, v1alpha1.ConditionStored)
		}
		r.forbidden = true
		r.enforceRetention(t.Context())
		if c := stored(); c.Reason != "RetentionNotEnforced" || !strings.Contains(c.Message, "cluster north") {
			t.Errorf("Stored is %+v", c)
		}
		r.retentionFaults.Store(nil)
		if c := stored(); c.Reason != "RetentionNotEnforced" {
			t.Errorf("before a new leader's first round Stored is %+v", c)
		}
		r.forbidden = false
		r.enforceRetention(t.Context())
		if c := stored(); c.Status != metav1.ConditionTrue {
			t.Errorf("with the permission Stored is %+v", c)
		}
	})
}
