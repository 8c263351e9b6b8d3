package velero

import (
	"context"
	"fmt"
	"time"

	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/backup/internal/inventory"
	"tripod.dev/tripod/backup/internal/restorerules"
)

// podGrace is how long restored workloads get to create their pods before unused claims get placeholders.
const podGrace = 5 * time.Second

// Progress is the state of a restore into the application's namespace.
type Progress struct {
	backup.Report
	// VolumesIntact is true if the claims exist and no download has failed. After a failure, the order can then be
	// repeated with the next Attempt, which downloads nothing.
	VolumesIntact bool
	// Refused is true if the restore has failed only because the API server refused objects. Message names them.
	Refused bool
}

// ObjectsRestoreName is the name of the Velero Restore that creates an order's objects in an attempt.
func ObjectsRestoreName(order string, attempt int) string {
	return fmt.Sprintf("%s-objects-%d", order, attempt+1)
}

// RestoreApplication restores a backup into its original namespace with two Velero Restores: one for the
// volumes, and one for all other objects. The second starts while snapshots are still being downloaded.
func (c Cluster) RestoreApplication(ctx context.Context, o Order) (Progress, error) {
	if err := c.locate(ctx); err != nil {
		return Progress{}, err
	}
	volumes, err := restoreVolumes(ctx, c, o)
	if err != nil {
		return Progress{}, err
	}
	p := Progress{Report: volumes.Report, VolumesIntact: volumes.claimed}
	switch objects, err := c.FindRestore(ctx, ObjectsRestoreName(o.Name, o.Attempt)); {
	case err != nil:
		return Progress{}, err
	case objects != nil && createsObjects(objects): // a failure of the volumes waits for this too, so that the cleanup misses nothing
		p.Report = pending("waiting for Velero to restore the application's objects (status: %s)", phaseText(objects.Status.Phase))
	case !volumes.claimed:
	case objects == nil:
		p.Report, err = requestObjects(ctx, c, o)
		return p, err
	case Ended(objects) && objects.Status.Phase != velerov1.RestorePhaseCompleted && !refusedObjects(objects):
		p.Report = restoreFailed(objects, nil)
	case volumes.Outcome == backup.Pending:
		if olderThan(objects.Status.CompletionTimestamp, podGrace) && olderThan(objects.Status.StartTimestamp, podGrace) {
			return p, startPlaceholders(ctx, c, o.Namespace)
		}
	case !Ended(objects):
		p.Report = pending("waiting for Velero to finish the restore (status: %s)", objects.Status.Phase)
	default:
		p.Report = describeRefusals(ctx, c, volumes.restore, objects)
		p.Refused = p.Outcome == backup.Failed
		return p, deleteEphemeralClaims(ctx, c, o, inventory.Of(volumes.restore).EphemeralClaims)
	}
	return p, nil
}

// requestObjects leaves out Jobs and their pods, because Velero restores a failed Job without its status and it
// would run again. The target allocates the node ports that the user has not specified.
func requestObjects(ctx context.Context, c Cluster, o Order) (backup.Report, error) {
	b, report, err := c.Readable(ctx, o.Backup, o.Namespace)
	if b == nil {
		return report, err
	}
	if o.BeforeObjects != nil {
		if waits, err := o.BeforeObjects(ctx); waits != "" || err != nil {
			return pending("the cluster %s", waits), err
		}
	}
	r := restoreOf(o, b)
	r.Name, r.Spec.ExcludedResources = ObjectsRestoreName(o.Name, o.Attempt), []string{"persistentvolumeclaims", "jobs.batch"}
	r.Spec.LabelSelector = withoutLabels(append(inventory.SkippedLabels(), batchv1.ControllerUidLabel))
	if !o.KeepExisting {
		r.Spec.ExistingResourcePolicy = velerov1.PolicyTypeUpdate
	}
	var podFilter fields
	if pods := inventory.Of(b).Pods; len(pods) > 0 {
		podFilter = fields{"names": pods, "labelSelector": r.Spec.LabelSelector}
	} else {
		r.Spec.ExcludedResources = append(r.Spec.ExcludedResources, "pods")
	}
	return submit(ctx, c, r, b, restorerules.Objects(o.Classes), podFilter)
}

// deleteEphemeralClaims removes the restored claims of generic ephemeral volumes. They have lost their owner,
// so a pod with the old name could never start.
func deleteEphemeralClaims(ctx context.Context, c Cluster, o Order, names []string) error {
	for _, name := range names {
		var claim corev1.PersistentVolumeClaim
		err := c.Get(ctx, client.ObjectKey{Namespace: o.Namespace, Name: name}, &claim)
		if err == nil && claim.Labels[velerov1.RestoreNameLabel] == o.Name && metav1.GetControllerOf(&claim) == nil {
			err = c.Delete(ctx, &claim, client.Preconditions{UID: &claim.UID})
		}
		if client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("cannot delete the restored copy of the ephemeral PersistentVolumeClaim %s: %w", name, err)
		}
	}
	return nil
}
