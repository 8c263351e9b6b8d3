package effector

import (
	"context"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/guardclient"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// stageRestore only passes the request on. The guard's status shows the progress.
func stageRestore(ctx context.Context, guards guardclient.Hosts, c driver.Call, request *agentv1.StageRestore) error {
	g, err := guardclient.Begin(guards, c)
	if err == nil {
		_, err = g.Do(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_StageRestore{StageRestore: request}})
	}
	return err
}

// installRestore stops the standby, and replaces its data with the staged database. It does nothing once that is done.
func installRestore(ctx context.Context, guards guardclient.Hosts, c driver.Call, id string) error {
	g, err := guardclient.BeginIdle(ctx, guards, c)
	if err != nil || g.Status.GetCopyId() == id {
		return err
	}
	if err := g.Halt(ctx); err != nil {
		return err
	}
	_, err = g.Do(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_InstallRestore{InstallRestore: id}})
	return err
}
