package service

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func restoredDatabase(asked *hubv1.StartRunRequest) *v1alpha1.RestoredDatabase {
	restored := asked.GetRestoredDatabase()
	if restored == nil {
		return nil
	}
	return &v1alpha1.RestoredDatabase{Dataset: restored.GetDataset(), Name: restored.GetName(), UID: types.UID(restored.GetUid())}
}

func validateRestore(asked *hubv1.StartRunRequest, spec v1alpha1.RecoveryRunSpec) error {
	restores, incomplete := asked.GetAction() == hubv1.Run_RESTORE, spec.ForPlan() || asked.GetTo() == "" || spec.InsteadOf != ""
	switch {
	case spec.RestoredDatabase != nil && (!restores || incomplete || spec.Backup != ""):
		return invalid("restored_database", "a restored database requires the action RESTORE, an application and the restore's cluster as the target, and no backup")
	case spec.RestoredDatabase != nil:
	case !restores && spec.Backup != "":
		return invalid("backup", "only a restore accepts a backup. Omit the backup, or use the action RESTORE")
	case restores && (spec.Backup == "" || incomplete):
		return invalid("backup", "a restore requires an application, a backup (--from) and a target cluster (--to)")
	}
	return nil
}

// ofRestoredDatabase refuses at once what the engine would abort.
func (o *order) ofRestoredDatabase(datasets []*v1alpha1.Dataset) error {
	restored, to := o.spec.RestoredDatabase, o.asked.GetTo()
	i := slices.IndexFunc(datasets, func(d *v1alpha1.Dataset) bool { return d.Name == restored.Dataset })
	if i < 0 {
		return invalid("restored_database", "application %s has no dataset %s", o.spec.Application.Name, restored.Dataset)
	}
	if why := datasets[i].WhyNotReplaceableIn(to); why != "" {
		return Failure(codes.FailedPrecondition, "", "restore %s cannot replace production, because %s", restored.Name, why)
	}
	o.spec.From = o.spec.To
	return nil
}

// ofRestore refuses at once what the engine would wait for in vain. No backup can replace
// copies that replicate, so there the restore is a drill: it goes beside the application.
func (o *order) ofRestore(ctx context.Context, app *v1alpha1.Application, datasets []*v1alpha1.Dataset) error {
	name, see := o.spec.Backup, "`tripodctl backups "+client.ObjectKeyFromObject(app).String()+"`"
	if slices.ContainsFunc(datasets, func(d *v1alpha1.Dataset) bool { return !d.MovesByRestore() }) {
		o.spec.Action = v1alpha1.ActionDrill
	}
	var policies v1alpha1.BackupPolicyList
	if err := o.Objects.List(ctx, &policies, client.InNamespace(app.Namespace)); err != nil {
		return fmt.Errorf("cannot list the backup policies: %w", err)
	}
	for _, p := range policies.Items {
		i := slices.IndexFunc(p.Status.Backups, func(b v1alpha1.Backup) bool { return b.Name == name })
		switch {
		case i < 0 || p.Spec.Application != app.Name:
		case p.Status.Backups[i].Phase != v1alpha1.BackupGood:
			return Failure(codes.FailedPrecondition, "",
				"backup %s is in phase %q, and only a verified backup (phase \"Good\") can be restored. Choose another backup from %s",
				name, p.Status.Backups[i].Phase, see)
		default:
			o.spec.From = o.spec.To
			return nil
		}
	}
	return invalid("backup", "the application has no backup %s. To list its backups, run %s", name, see)
}
