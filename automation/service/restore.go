package service

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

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
