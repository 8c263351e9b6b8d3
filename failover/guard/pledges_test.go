package guard

import (
	"testing"
	"testing/synctest"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const pledgeHold = 5 * time.Second

func confirms(g *Guard, epoch int64) bool {
	work := &agentv1.GuardCommand_ConfirmPledge{ConfirmPledge: &agentv1.ConfirmPledge{HoldMillis: pledgeHold.Milliseconds()}}
	return pledgeServer{g}.confirm(&agentv1.GuardCommand{Incarnation: 1, Epoch: epoch, Work: work}).GetOutcome() == agentv1.Outcome_OUTCOME_DONE
}

func withholds(g *Guard, epoch int64) (remaining time.Duration, stored bool) {
	work := &agentv1.GuardCommand_WithholdPledges{WithholdPledges: &agentv1.WithholdPledges{LongestHoldMillis: pledgeHold.Milliseconds()}}
	result := pledgeServer{g}.withhold(&agentv1.GuardCommand{Incarnation: 1, Epoch: epoch, Work: work})
	return time.Duration(result.GetPledgedMillis()) * time.Millisecond, result.GetOutcome() == agentv1.Outcome_OUTCOME_DONE
}

func TestAGuardWithholdsPledgesAcrossARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &database{}
		g := newGuard(t, d)
		if confirms(g, 3) {
			t.Error("a guard with a new volume has confirmed a pledge")
		}
		prove(t, g, agentv1.Role_ROLE_REPLICA, 3, time.Second)
		<-time.After(time.Minute)
		if !confirms(g, 3) {
			t.Fatal("the guard has refused a pledge for the current epoch")
		}
		<-time.After(time.Second)
		if remaining, stored := withholds(g, 4); !stored || remaining != pledgeHold-time.Second {
			t.Errorf("the last pledge ends in %v; stored: %t", remaining, stored)
		}
		if confirms(g, 3) || !confirms(g, 4) {
			t.Error("the guard must confirm pledges for epoch 4 only")
		}

		g = newGuard(t, d)
		if confirms(g, 3) {
			t.Error("the restarted guard has confirmed a pledge for the old epoch")
		}
		if remaining, _ := withholds(g, 5); remaining < pledgeHold {
			t.Errorf("the restarted guard expects its predecessor's pledges to end in %v", remaining)
		}
		if _, stored := withholds(g, 4); stored {
			t.Error("the guard has accepted an older epoch")
		}
		d.full = true
		if _, stored := withholds(g, 6); stored {
			t.Error("the guard has acknowledged an epoch that it could not store")
		}
	})
}
