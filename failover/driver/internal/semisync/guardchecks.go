package semisync

import (
	"context"
	"fmt"

	"tripod.dev/tripod/failover/driver/guardclient"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// promotionRefusal says why the guard would refuse to promote its replica, or is empty.
func promotionRefusal(status *agentv1.GuardStatus) string {
	for _, c := range guardclient.Checks(status) {
		if c.Problem != "" && !c.Advisory {
			return c.Problem
		}
	}
	return ""
}

// checkPromotable avoids a promotion that the guard would refuse, because the guard kills the database after a failed one.
// A stopped replica is started first, because the guard repeats its checks only while the database runs.
func checkPromotable(ctx context.Context, g *guardclient.Copy) error {
	if !g.Status.GetStandby() || promotionRefusal(g.Status) == "" {
		return nil
	}
	if g.Status.GetMode() == guardclient.Stopped {
		start := &agentv1.GuardCommand_StartReplica{StartReplica: &agentv1.StartReplica{Settings: g.Settings()}}
		if _, err := g.Do(ctx, &agentv1.GuardCommand{Work: start}); err != nil {
			return err
		}
	}
	if refusal := promotionRefusal(g.Status); refusal != "" {
		return fmt.Errorf("dataset %s: %s", g.Call.Dataset.Key(), refusal)
	}
	return nil
}
