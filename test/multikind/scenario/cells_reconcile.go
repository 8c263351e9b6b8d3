package scenario

import (
	"context"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/internal/cellapi"
	"tripod.dev/tripod/test/multikind/internal/cellaudit"
)

// Reconcile completes the transfers of which a failover has lost one entry, and returns their number. It needs only the hub and
// the cells' primaries, and retries until they respond. Users may continue meanwhile. It does not clear the KeySpace's status.losses.
func (b *Bank) Reconcile(ctx context.Context) (repaired int, err error) {
	job := cellapi.Reconciler{OnPrimary: b.OnPrimary}
	for _, c := range b.keySpace.Spec.Cells {
		if c.Role != v1alpha1.CellGlobal {
			job.Cells = append(job.Cells, c.Name)
		}
	}
	err = b.fleet.awaitEvery(ctx, time.Second, 3*time.Minute, "the transfers are reconciled", func(ctx context.Context) (string, error) {
		n, err := job.Run(ctx)
		repaired += n
		return "", err
	})
	return repaired, err
}

// AuditAfterLoss is Audit, except that the report's Err tolerates transfers that have lost both entries. Call Reconcile first.
func (b *Bank) AuditAfterLoss(ctx context.Context) (cellaudit.Report, error) {
	report, err := b.Audit(ctx)
	return report.AfterLoss(), err
}
