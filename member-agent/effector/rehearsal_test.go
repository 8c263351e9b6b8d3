package effector

import (
	"testing"

	"tripod.dev/tripod/failover/driver/postgresql"
	"tripod.dev/tripod/member-agent/drill"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestADrillIsKnownByTheUIDOfItsRun(t *testing.T) {
	e := &Effector{cfg: Config{Drills: drill.NewCenter(nil)}.withDefaults()}
	for id, want := range map[string]string{"monthly/drill.db/1/7c1e": "7c1e", "monthly/clean.db/2/7c1e": "7c1e", "monthly/drill.db/1": ""} {
		o, err := e.drillOrder(&agentv1.Directive{Id: id, Run: "monthly"}, &agentv1.RoleGrant{Driver: postgresql.Name})
		if err != nil || o.RunUID != want {
			t.Errorf("directive %s is of the run with UID %q, want %q: %v", id, o.RunUID, want, err)
		}
	}
}
