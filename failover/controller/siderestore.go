package controller

import (
	"context"
	"fmt"

	"tripod.dev/tripod/failover"
)

// Restorer restores a backup beside its application, and returns when the restore or ctx has ended. A
// repeated call continues the same restore. The outcome Refused is final.
type Restorer func(ctx context.Context, b failover.Beside) failover.Result

// restoreBeside starts an attempt unless it is in flight or has a result.
func (c *Controller) restoreBeside(ctx context.Context, b failover.Beside) {
	if !c.sender.begin(b.ID) {
		return
	}
	c.recorder.note(failover.Note{Run: b.Run, Kind: failover.NoteCommand, Subject: b.Cluster,
		Text: fmt.Sprintf("the hub started to restore backup %s into a separate namespace, leaving namespace %s unchanged. Audit identifier: command %s",
			b.Backup, b.Namespace, b.ID)})
	c.sender.running.Go(func() {
		bounded, cancel := context.WithTimeout(ctx, b.Bound)
		defer cancel()
		result := failover.Result{Outcome: failover.Refused, Message: "the backup was not restored, because this hub is not configured to restore backups"}
		if c.cfg.Restorer != nil {
			result = c.cfg.Restorer(bounded, b)
		}
		c.sender.answered(ctx, b.ID, result)
	})
}
