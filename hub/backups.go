package hub

import (
	"context"

	"tripod.dev/tripod/backup"
	backupcontroller "tripod.dev/tripod/backup/controller"
	"tripod.dev/tripod/backup/velero"
	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/internal/controller/component"
)

func newBackupController(m component.Member) (component.Controller, error) {
	controller := backupcontroller.New(backupConfig(m))
	return controller.Run, m.Metrics.Register(controller.Collector())
}

func backupConfig(m component.Member) backupcontroller.Config {
	return backupcontroller.Config{RESTConfig: m.RESTConfig, Feed: m.Feed, ClusterConfig: m.Clusters.RESTConfig, Log: m.Log}
}

// restoreBeside is the engine's Restorer.
func (m *controllers) restoreBeside(ctx context.Context, b failover.Beside) failover.Result {
	report := backupConfig(m.componentMember()).RestoreBeside(ctx, b.Cluster,
		velero.Beside{Key: string(b.RunUID), Backup: b.Backup, Namespace: b.Namespace, Classes: b.Classes})
	outcomes := map[backup.Outcome]failover.Outcome{backup.Succeeded: failover.Done, backup.Failed: failover.Refused, backup.Pending: failover.Failed}
	return failover.Result{Outcome: outcomes[report.Outcome], Message: "in cluster " + b.Cluster + ", " + report.Message}
}
