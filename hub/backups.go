package hub

import (
	"context"
	"fmt"
	"net"

	"tripod.dev/tripod/backup"
	backupcontroller "tripod.dev/tripod/backup/controller"
	"tripod.dev/tripod/backup/velero"
	"tripod.dev/tripod/failover"
)

// newBackups makes the leader's work for BackupPolicies.
func (m *Member) newBackups() (*backupcontroller.Controller, error) {
	backups := backupcontroller.New(m.backupConfig())
	if err := m.metrics.Register(backups.Collector()); err != nil {
		return nil, fmt.Errorf("register the metrics of backups: %w", err)
	}
	return backups, nil
}

func (m *Member) backupConfig() backupcontroller.Config {
	return backupcontroller.Config{
		RESTConfig: m.apiserver.Loopback(), Feed: m.apiserver.Feeds().Of, Log: m.logger,
		Dial: func(ctx context.Context, cluster string) (net.Conn, error) { return m.sessions.Dial(ctx, cluster) },
	}
}

// restoreBeside is the engine's Restorer.
func (m *Member) restoreBeside(ctx context.Context, b failover.Beside) failover.Result {
	report := m.backupConfig().RestoreBeside(ctx, b.Cluster, velero.Beside{Key: string(b.RunUID), Backup: b.Backup, Namespace: b.Namespace, Classes: b.Classes})
	outcomes := map[backup.Outcome]failover.Outcome{backup.Succeeded: failover.Done, backup.Failed: failover.Refused, backup.Pending: failover.Failed}
	return failover.Result{Outcome: outcomes[report.Outcome], Message: "in cluster " + b.Cluster + ", " + report.Message}
}
