package effector_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/drivertest"
	"tripod.dev/tripod/member-agent/effector"
)

func TestMariaDBConforms(t *testing.T) {
	t.Parallel()
	newMariaDBs(t).conforms()
}

func TestMySQLConforms(t *testing.T) {
	newMySQLs(t).conforms()
}

// conforms runs the conformance suite in a fleet that has no cluster yet.
func (f *mariadbs) conforms() {
	const name = "north-1"
	t, agent := f.t, &restartableAgent{fleet: f.fleet}
	f.commit(func() { agent.center = f.build(name) })
	agent.run()
	t.Cleanup(func() { f.powerOff(name) })
	f.comeBack(name)
	drivertest.Run(t.Context(), t, drivertest.Rig{
		Driver: agent, Name: f.driver, Address: agent.center.address, Lapse: agent.restart,
		Patience: 3 * time.Minute, // the first promotion creates the database
		Dataset:  driver.Dataset{Namespace: dataset.GetNamespace(), Name: dataset.GetName(), Cluster: name},
		Grant:    func(epoch int64, primary bool) { f.commit(func() { f.epoch, f.fencing = epoch, !primary }) },
	})
}

// restartableAgent forwards calls to the built-in driver of the cluster's current agent.
type restartableAgent struct {
	driver.Driver
	fleet  *fleet
	center *center
	stop   func()
}

func (a *restartableAgent) run() {
	t, agent := a.fleet.t, a.center.effector
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := agent.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	a.Driver, a.stop = agent.BuiltIn(a.fleet.driver), func() { cancel(); running.Wait() }
	t.Cleanup(a.stop)
}

// restart replaces the agent with a new one at the same address. The guard and the database keep running.
func (a *restartableAgent) restart() {
	f, c := a.fleet, a.center
	a.stop()
	next, err := effector.New(effector.Config{Cluster: c.name, Replica: "agent-" + c.name, Listen: c.effector.Addr().String(),
		Identity: f.ca.agent(f.t, c.name), Certificates: f.ca, Secrets: c.secrets, Active: func() bool { return true }, Tick: tick})
	must(f.t, err)
	f.commit(func() { c.effector = next })
	a.run()
}
