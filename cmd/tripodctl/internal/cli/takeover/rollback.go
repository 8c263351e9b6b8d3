package takeover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// rollback has the steps that undo a takeover. It needs no plan, because it may follow an interrupted command.
type rollback struct{ *examination }

// annotationRollingBack makes an interrupted rollback resumable. The hub's Placement has it from the
// first step to the last, and the cluster's StatefulSet while it is scaled to zero.
const annotationRollingBack = "tripod.dev/rolling-back"

// dropRoles removes what a guard has added to the database before it failed.
const dropRoles = `DO $$ BEGIN IF EXISTS (SELECT FROM pg_namespace WHERE nspname = 'tripod' AND nspowner = to_regrole('tripod_monitor')) THEN
	DROP TABLE IF EXISTS tripod_guard.passwords, tripod_guard.altered; DROP SCHEMA IF EXISTS tripod_guard;
	DROP OWNED BY tripod_monitor, tripod_replication; DROP ROLE tripod_monitor, tripod_replication; END IF; END $$`

// errInService refuses a rollback: once a Dataset is in service, another copy may have newer data.
var errInService = errors.New("`tripodctl protect` cannot be rolled back, because the database already runs under Tripod. Use `tripodctl remove protection`")

func inService(d *v1alpha1.Dataset) bool {
	return d.Status.Epoch > 1 || d.Status.Run != "" || d.Status.Phase != v1alpha1.DatasetForming && d.Status.Phase != v1alpha1.DatasetPromoting
}

// Run carries out the steps, and gives each of them limit. If the database does not come up under the
// guard, or ctx ends while it is down, Run rolls the takeover back and returns the reason.
func (t *Takeover) Run(ctx context.Context, out io.Writer, limit time.Duration) error {
	err := t.Steps().Run(ctx, out, limit)
	if err == nil && t.rollingBack && !t.Rollback {
		return errors.New("the database is not protected yet, because this command first had to finish an interrupted rollback. " +
			"Run the command again to protect the database")
	}
	if t.restartFailure == nil {
		return err
	}
	fmt.Fprintf(out, "The database has not started under Tripod: %v\nRolling back. If the rollback is interrupted, run the same command again.\n",
		t.restartFailure)
	// The first Ctrl-C must not leave the database down. The next one ends the rollback.
	ctx, stop := signal.NotifyContext(context.WithoutCancel(ctx), os.Interrupt, syscall.SIGTERM)
	defer stop()
	switch err := t.rollback.rollbackSteps().Run(ctx, out, limit); {
	case errors.Is(err, errInService):
		return errors.New("the database was slow to start, but is now running under Tripod, so nothing was rolled back. " +
			"Run the command again to finish protecting the database")
	case err != nil:
		return fmt.Errorf("protecting the database failed, and the rollback is incomplete, so the database may be down. During the rollback, %w", err)
	}
	return fmt.Errorf("the database could not be protected, so the change was rolled back, and the original StatefulSet serves the database again. "+
		"Cause: %w", t.restartFailure)
}

// rollbackSteps delete the Dataset first: without it no guard starts a primary, in any cluster.
func (t *rollback) rollbackSteps() *procedure.Steps {
	s := &procedure.Steps{}
	s.Add(t.deleteDataset, "delete Dataset %s, unless the database has already started under Tripod", t.Set)
	if t.guarded != nil {
		s.Add(t.restoreStatefulSet, "restore the original StatefulSet %s in %s, and move the data directory back to its original path", t.Set.Name, t.Cluster)
		s.Add(t.awaitOriginal, "wait until pod %s serves the database", t.pod().Name)
	}
	s.Add(t.deleteHubObjects, "delete the objects that `tripodctl protect` created in the hub and the clusters")
	s.Note("The namespaces and the standbys' PersistentVolumeClaims are not deleted.")
	return s
}

// findRollback reports whether there is something to roll back, and notes an interrupted rollback.
func (t *Takeover) findRollback(ctx context.Context) (possible bool, _ error) {
	var placement v1alpha1.Placement
	var d v1alpha1.Dataset
	noPlacement, noDataset := t.hub.Get(ctx, t.Set, &placement), t.hub.Get(ctx, t.Set, &d)
	if err := errors.Join(client.IgnoreNotFound(noPlacement), client.IgnoreNotFound(noDataset)); err != nil {
		return false, err
	}
	if inService(&d) {
		if t.Rollback {
			return false, errInService
		}
		return false, nil
	}
	by, marked := placement.Annotations[annotationRollingBack]
	if marked && by != t.Cluster {
		return false, fmt.Errorf("an earlier `tripodctl protect %s` is being rolled back in cluster %s. To finish the rollback, "+
			"run this command with --cluster %[2]s", t.Set, by)
	}
	t.rollingBack = marked || t.Rollback
	// A takeover that waits for load balancers has only created their Placement.
	onlyPlaced := CreatedByProtect(&placement) && len(placement.Spec.Overrides) == 0 && apierrors.IsNotFound(t.hub.Get(ctx, t.Set, &appsv1.StatefulSet{}))
	return marked || noDataset == nil || onlyPlaced, nil
}

func (t *rollback) markPlacement(ctx context.Context, rollingBack bool) error {
	placement := &v1alpha1.Placement{ObjectMeta: t.named(t.Set.Name)}
	return client.IgnoreNotFound(procedure.Edit(ctx, t.hub, placement, func() error {
		delete(placement.Annotations, annotationRollingBack)
		if rollingBack {
			metav1.SetMetaDataAnnotation(&placement.ObjectMeta, annotationRollingBack, t.Cluster)
		}
		return nil
	}))
}

// deleteDataset deletes exactly the version that it has seen to be out of service.
func (t *rollback) deleteDataset(ctx context.Context) error {
	if err := procedure.Await(ctx, "the hub records the rollback", func() (bool, error) { return true, t.markPlacement(ctx, true) }); err != nil {
		return err
	}
	var refusal error
	err := procedure.Await(ctx, "the Dataset is deleted", func() (bool, error) {
		var d v1alpha1.Dataset
		if err := t.hub.Get(ctx, t.Set, &d); err != nil {
			return true, client.IgnoreNotFound(err)
		}
		if inService(&d) {
			refusal = errInService
			return true, t.markPlacement(ctx, false)
		}
		return false, t.hub.Delete(ctx, &d, client.Preconditions{UID: &d.UID, ResourceVersion: &d.ResourceVersion})
	})
	return errors.Join(refusal, err)
}

// restoreStatefulSet restarts nothing while the original pod still runs. Otherwise it scales to zero
// until the volume is released, because the image's entrypoint must not see a moved data directory.
func (t *rollback) restoreStatefulSet(ctx context.Context) error {
	original, err := originalOf(t.guarded)
	if err != nil {
		return err
	}
	stopped := original.DeepCopy()
	stopped.Spec.Replicas, stopped.Spec.PersistentVolumeClaimRetentionPolicy = new(int32(0)), nil // whenScaled: Delete would delete the claim
	metav1.SetMetaDataAnnotation(&stopped.ObjectMeta, annotationRollingBack, t.Cluster)

	there := t.clusters[t.Cluster]
	var set *appsv1.StatefulSet
	err = procedure.Await(ctx, "the original StatefulSet has replaced the hub's version", func() (bool, error) {
		var pod corev1.Pod
		set = &appsv1.StatefulSet{}
		noSet, noPod := there.Get(ctx, t.Set, set), there.Get(ctx, t.pod(), &pod)
		switch err := errors.Join(client.IgnoreNotFound(noSet), client.IgnoreNotFound(noPod)); {
		case err != nil || set.DeletionTimestamp != nil:
			return false, err
		case noSet == nil && !TookOver(set):
			return set.Status.ObservedGeneration == set.Generation, nil
		case noPod == nil && runsOriginal(&pod):
			return false, t.writeStatefulSet(ctx, original)
		}
		return false, t.writeStatefulSet(ctx, stopped)
	})
	if err != nil || set.Annotations[annotationRollingBack] == "" {
		return err
	}
	if err := t.releaseVolume(ctx, original); err != nil {
		return err
	}
	return t.writeStatefulSet(ctx, original)
}

// writeStatefulSet replaces the cluster's StatefulSet. Without Tripod's label, the agent leaves it alone.
func (t *rollback) writeStatefulSet(ctx context.Context, wanted *appsv1.StatefulSet) error {
	there := t.clusters[t.Cluster]
	return retry.RetryOnConflict(retry.DefaultRetry, func() error {
		var set appsv1.StatefulSet
		if err := there.Get(ctx, t.Set, &set); apierrors.IsNotFound(err) {
			return there.Create(ctx, wanted.DeepCopy())
		} else if err != nil {
			return err
		}
		set.Labels, set.Annotations, set.Spec = wanted.Labels, wanted.Annotations, wanted.Spec
		set.ManagedFields = []metav1.ManagedFieldsEntry{{}} // this resets them; an empty list is ignored
		return there.Update(ctx, set.DeepCopy())
	})
}

func (t *rollback) awaitOriginal(ctx context.Context) error {
	logs := fmt.Sprintf("kubectl --context %s -n %s logs %s", t.Cluster, t.Set.Namespace, t.pod().Name)
	return procedure.Await(ctx, "the database is ready (see "+logs+")", func() (bool, error) {
		var pod corev1.Pod
		if err := t.clusters[t.Cluster].Get(ctx, t.pod(), &pod); err != nil || !runsOriginal(&pod) {
			return false, err
		}
		if !slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue }) {
			return false, nil
		}
		return true, t.originalServer().FinishRollback(ctx)
	})
}

// deleteHubObjects keeps the objects that were there before the takeover. The main Placement goes last.
func (t *rollback) deleteHubObjects(ctx context.Context) error {
	budget, err := BudgetObjects(ctx, t.hub, t.Set)
	policies, policiesErr := PolicyObjects(ctx, t.hub, t.Set)
	if err := cmp.Or(err, policiesErr, procedure.DeleteAndAwait(ctx, t.hub, slices.Concat(budget, policies)...)); err != nil {
		return err
	}
	needs, main := &v1alpha1.Placement{ObjectMeta: t.named(t.Set.Name + needsSuffix)}, &v1alpha1.Placement{ObjectMeta: t.named(t.Set.Name)}
	var placements []*v1alpha1.Placement
	for _, p := range []*v1alpha1.Placement{needs, main} {
		err := procedure.Edit(ctx, t.hub, p, func() error {
			if CreatedByProtect(p) || slices.EqualFunc(p.Spec.Resources, t.placed(), sameResource) {
				p.Spec.WhenRemoved = v1alpha1.WhenRemovedKeepData // the agents then delete the standbys' pods
				placements = append(placements, p)
			}
			return nil
		})
		if client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	group := v1alpha1.GroupVersion.String()
	application := []v1alpha1.ResourceSelector{{APIVersion: group, Kind: "Application", Name: t.Set.Name}}
	// A GlobalService with one endpoint remains from an earlier protection, and clients may use its DNS name.
	for _, name := range []string{t.Set.Name, t.Set.Name + webSuffix} {
		if g := (&v1alpha1.GlobalService{ObjectMeta: t.named(name)}); t.hub.Get(ctx, client.ObjectKeyFromObject(g), g) != nil || len(g.Spec.Endpoints) != 1 {
			application = append(application, v1alpha1.ResourceSelector{APIVersion: group, Kind: "GlobalService", Name: name})
		}
	}
	for _, r := range slices.Concat(needs.Spec.Resources, application, t.placed()) {
		if err := t.deleteIfCreated(ctx, r); err != nil {
			return fmt.Errorf("cannot delete %s %s: %w", r.Kind, r.Name, err)
		}
	}
	if err := procedure.DeleteAndAwait(ctx, t.hub, placements...); err != nil {
		return err
	}
	return t.markPlacement(ctx, false)
}

// deleteIfCreated deletes an object of the hub that the takeover has created. An earlier tripodctl
// did not mark its objects, so only those with the takeover's own names count as its.
func (t *rollback) deleteIfCreated(ctx context.Context, r v1alpha1.ResourceSelector) error {
	o := &unstructured.Unstructured{Object: map[string]any{"apiVersion": r.APIVersion, "kind": r.Kind}}
	if err := t.hub.Get(ctx, client.ObjectKey{Namespace: t.Set.Namespace, Name: r.Name}, o); err != nil {
		return client.IgnoreNotFound(err)
	}
	unmarked := t.guarded != nil && t.guarded.Annotations[annotationOriginal] == "" && (r.Name == t.credentials() || r.Name == t.service())
	if !CreatedByProtect(o) && o.GetAnnotations()[annotationFormer] == "" && !unmarked {
		return nil
	}
	return client.IgnoreNotFound(t.hub.Delete(ctx, o))
}

func sameResource(a, b v1alpha1.ResourceSelector) bool { return a.Kind == b.Kind && a.Name == b.Name }
