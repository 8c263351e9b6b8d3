package restore

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/backup/velero"
	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	// tries is how many restores in a row may fail before a person is asked.
	tries = 3
	// LabelSetAside on a PersistentVolume names the namespace in which a restore has taken its
	// place. The volume stays until a person deletes it.
	LabelSetAside = "tripod.dev/set-aside"
)

// Promote implements driver.Driver. The first primary is what runs in the namespace; every
// later one begins with a backup. A call that ends before the restore does leaves it at work,
// and the next call goes on.
func (d *Driver) Promote(ctx context.Context, c driver.Call) (driver.Observation, error) {
	m, err := d.admit(ctx, c)
	if err != nil {
		return driver.Observation{}, err
	}
	p := &promotion{Driver: d, call: c, memory: m, stopper: &stopper{Driver: d, namespace: c.Dataset.Namespace, restores: m.restores()}}
	if err := d.await(ctx, c.Dataset, p.step); err != nil {
		return driver.Observation{}, err
	}
	return d.Observe(ctx, c.Dataset), nil
}

// promotion is one call of Promote. Each of its steps is remembered before the next begins.
type promotion struct {
	*Driver
	*memory
	call    driver.Call
	stopper *stopper
	// failure is why the present try has failed, or empty.
	failure string
}

func (p *promotion) step(ctx context.Context) (waits string, err error) {
	// A fence does not wait for this call: it writes the memory.
	if now, err := p.recall(ctx, p.call.Dataset); err != nil {
		return "", err
	} else if now.record.Version() != p.record.Version() {
		return "", errors.New("the restore into this cluster was interrupted by a newer request from the hub")
	}
	steps := map[part]func(context.Context) (string, error){partClearing: p.clear, partRestoring: p.restore, partStarting: p.start}
	for p.Part != partPrimary && waits == "" && err == nil {
		next, begun := steps[p.Part]
		if !begun {
			next = p.begin
		}
		waits, err = next(ctx)
	}
	return waits, err
}

func (p *promotion) enter(ctx context.Context, next part) (string, error) {
	p.Part = next
	return "", p.remember(ctx, p.call.Dataset, p.memory)
}

// begin changes nothing in the namespace, and goes on only when the backup can be read and its volumes get new storage.
func (p *promotion) begin(ctx context.Context) (string, error) {
	set, name := p.call.Dataset, p.call.Dataset.Parameters[v1alpha1.ParameterBackup]
	if p.Epoch == 1 && !p.Used {
		return p.adopt(ctx)
	}
	if name == "" {
		return "", fmt.Errorf("the restore cannot start, because the request came from an older hub version and names no backup. Upgrade the hub, "+
			"and start a new failover: %w", driver.ErrRefused)
	}
	if why, err := p.occupied(ctx, set.Namespace, p.Used); err != nil {
		return "", err
	} else if why != "" {
		return "", fmt.Errorf("%s: %w", why, driver.ErrRefused)
	}
	b, report, err := p.cluster.Readable(ctx, name, set.Namespace)
	switch {
	case err != nil || report.Outcome == backup.Pending:
		return report.Message, err
	case report.Outcome == backup.Failed:
		return "", fmt.Errorf("%s: %w", report.Message, driver.ErrRefused)
	}
	if problem, err := p.cluster.StorageProblem(ctx, p.request(), b); err != nil {
		return "", err
	} else if problem != "" {
		return "", fmt.Errorf("the volumes of backup %s cannot be restored, because %s: %w", name, problem, driver.ErrRefused)
	}
	p.Backup = name
	if p.Used {
		return p.enter(ctx, partClearing)
	}
	return p.order(ctx)
}

// adopt takes the namespace as it is for the first primary.
func (p *promotion) adopt(ctx context.Context) (string, error) {
	name := p.call.Dataset.Namespace
	switch namespace, err := p.namespaceNamed(ctx, name); {
	case err != nil:
		return "", err
	case namespace == nil:
		return "", fmt.Errorf("namespace %s does not exist in the initial primary cluster (the first entry in the Dataset's spec.members). "+
			"Deploy the application there: %w",
			name, driver.ErrRefused)
	case !optedIn(namespace):
		return "", fmt.Errorf("%s: %w", notOptedIn(name), driver.ErrRefused)
	}
	p.Used = true
	return p.enter(ctx, partPrimary)
}

// clear takes away what an earlier epoch or try has left: Velero would pass over a claim that
// exists, and the application would start on old data.
func (p *promotion) clear(ctx context.Context) (string, error) {
	if err := p.reserve(ctx, p.call.Dataset.Namespace, noRestore); err != nil {
		return "", err
	}
	if waits, err := p.stopper.step(ctx); waits != "" || err != nil {
		return waits, err
	}
	p.cancelFileRestores(ctx, p.memory)
	// A StatefulSet would make its claims again, empty. Its claims must outlive it, whatever it says.
	var claims corev1.PersistentVolumeClaimList
	if err := p.cluster.List(ctx, &claims, client.InNamespace(p.call.Dataset.Namespace)); err != nil {
		return "", fmt.Errorf("cannot list the PersistentVolumeClaims: %w", err)
	}
	if err := p.cluster.RetainClaimNamedVolumes(ctx, claims.Items); err != nil {
		return "", err
	}
	for _, claim := range claims.Items {
		if excluded(claim) && len(claim.OwnerReferences) == 0 {
			continue
		}
		if err := p.setAside(ctx, &claim); err != nil {
			return "", err
		}
	}
	claims.Items = slices.DeleteFunc(claims.Items, excluded)
	if err := p.deleteWorkloads(ctx); err != nil {
		return "", err
	}
	if len(claims.Items) > 0 {
		return fmt.Sprintf("is deleting PersistentVolumeClaim %s so that it can be restored from the backup", claims.Items[0].Name), p.deleteAll(ctx, &claims)
	}
	return p.order(ctx)
}

func (p *promotion) deleteWorkloads(ctx context.Context) error {
	for _, list := range []client.ObjectList{&batchv1.CronJobList{}, &batchv1.JobList{}, &appsv1.DaemonSetList{},
		&appsv1.DeploymentList{}, &appsv1.ReplicaSetList{}, &appsv1.StatefulSetList{}} {
		if err := p.cluster.List(ctx, list, client.InNamespace(p.call.Dataset.Namespace)); err != nil {
			return fmt.Errorf("cannot list the workloads: %w", err)
		}
		if err := p.deleteAll(ctx, list); err != nil {
			return err
		}
	}
	return nil
}

// setAside keeps the volume of a claim that is about to be deleted, also of one that a failed try
// seems to have made: Velero puts its labels on a claim that it passes over, too. The volume now holds
// data, so it loses any permission to overwrite it.
func (p *promotion) setAside(ctx context.Context, claim *corev1.PersistentVolumeClaim) error {
	if claim.Spec.VolumeName == "" {
		return nil
	}
	keep := fmt.Appendf(nil, `{"metadata":{"labels":{%q:%q},"annotations":{%q:null}},"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`,
		LabelSetAside, claim.Namespace, velero.AnnotationAllowOverwrite)
	volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: claim.Spec.VolumeName}}
	if err := p.cluster.Get(ctx, client.ObjectKeyFromObject(volume), volume); err != nil || volume.Spec.ClaimRef == nil || volume.Spec.ClaimRef.UID != claim.UID {
		return client.IgnoreNotFound(err) // a claim may name a volume that is another one's
	}
	if err := p.cluster.Patch(ctx, volume, client.RawPatch(types.MergePatchType, keep)); err != nil {
		return fmt.Errorf("cannot set the reclaim policy Retain on PersistentVolume %s of PersistentVolumeClaim %s: %w", volume.Name, claim.Name, err)
	}
	return nil
}

// deleteAll leaves what the hub places.
func (p *promotion) deleteAll(ctx context.Context, list client.ObjectList) error {
	return meta.EachListItem(list, func(item runtime.Object) error {
		o := item.(client.Object)
		if o.GetLabels()[v1alpha1.LabelManagedBy] != "" || o.GetDeletionTimestamp() != nil {
			return nil
		}
		err := p.cluster.Delete(ctx, o, client.Preconditions{UID: new(o.GetUID())}, client.PropagationPolicy(metav1.DeletePropagationBackground))
		if client.IgnoreNotFound(err) != nil && !apierrors.IsConflict(err) { // After a conflict, the name belongs to a new object.
			return fmt.Errorf("cannot delete %s: %w", o.GetName(), err)
		}
		return nil
	})
}

// order names the next try. The name is new also where a dataset of this name was there before.
func (p *promotion) order(ctx context.Context) (string, error) {
	set := p.call.Dataset
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%d/%s/%s", set.Key(), p.Incarnation, p.Backup, p.record.Version()))
	p.Used, p.Objects, p.Restore = true, objectsState{}, fmt.Sprintf("%.30s-%d-%x", set.Namespace, p.Epoch, sum[:4])
	return p.enter(ctx, partRestoring)
}

// open takes the fence away before the restore is ordered, and never afterwards.
func (p *promotion) open(ctx context.Context) (string, error) {
	namespace := p.call.Dataset.Namespace
	if r, err := p.cluster.FindRestore(ctx, p.Restore); r != nil || err != nil {
		return "", err
	}
	if err := p.reserve(ctx, namespace, p.Restore); err != nil {
		return "", err
	}
	p.stopper.empty = false
	if err := p.cluster.Delete(ctx, fenceOf(namespace)); client.IgnoreNotFound(err) != nil {
		return "", fmt.Errorf("cannot remove the ResourceQuota that blocks new pods: %w", err)
	}
	if err := p.tryPod(ctx, namespace); err != nil && strings.Contains(err.Error(), "quota: "+fenceName) {
		return "has removed the ResourceQuota that blocked new pods, and is waiting for the removal to take effect", nil
	}
	return p.awaitAdmission(ctx, namespace, p.Restore), nil
}

func (p *promotion) start(ctx context.Context) (string, error) {
	if waits, err := p.unavailable(ctx, p.call.Dataset.Namespace); waits != "" || err != nil {
		return "has restored backup " + p.Backup + ", but " + waits, err
	}
	return p.enter(ctx, partPrimary)
}
