package hub

import (
	"context"
	"fmt"
	"net"

	backupcontroller "tripod.dev/tripod/backup/controller"
)

// newBackups makes the leader's work for BackupPolicies.
func (m *Member) newBackups() (*backupcontroller.Controller, error) {
	backups := backupcontroller.New(backupcontroller.Config{
		RESTConfig: m.apiserver.Loopback(), Feed: m.apiserver.Feeds().Of, Log: m.logger,
		Dial: func(ctx context.Context, cluster string) (net.Conn, error) { return m.sessions.Dial(ctx, cluster) },
	})
	if err := m.metrics.Register(backups.Collector()); err != nil {
		return nil, fmt.Errorf("register the metrics of backups: %w", err)
	}
	return backups, nil
}
