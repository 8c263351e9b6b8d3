package effector_test

import (
	"context"
	"net"
	"os/exec"
	"slices"
	"testing"

	"tripod.dev/tripod/failover/driver/traits"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

func TestAReceiverWithAStandbysNameFailsASafetyCheck(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.commit(func() { f.parameters = administeredPostgreSQLParameters })
	f.form()
	f.superuser("north-1", "CREATE ROLE inspector LOGIN REPLICATION PASSWORD 'inspector'")
	f.powerOff("north-2")

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	host, port, _ := net.SplitHostPort(f.centers["north-1"].address)
	receiver := exec.CommandContext(ctx, postgresqlBinary("pg_receivewal"), "--synchronous", "--directory", t.TempDir())
	receiver.Env = []string{"PGHOST=" + host, "PGPORT=" + port, "PGUSER=inspector", "PGPASSWORD=inspector", "PGAPPNAME=north-2"}
	receiver.Stderr = t.Output()
	must(t, receiver.Start())
	f.until("north-1", "the receiver is reported, and does not count as the standby", func(o *agentv1.DatasetObservation) bool {
		return reportsProblem(o, traits.DataSafetyCheck) && !slices.Contains(o.GetStreaming(), "north-2")
	})

	stop()
	_ = receiver.Wait() // It was killed.
	f.comeBack("north-2")
	f.until("north-1", "the check passes with the real standby", func(o *agentv1.DatasetObservation) bool {
		return !reportsProblem(o, traits.DataSafetyCheck) && slices.Contains(o.GetStreaming(), "north-2")
	})
}
