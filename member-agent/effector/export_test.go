package effector

import (
	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/guardclient"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// BuiltIn is a driver of the agent's, for a test that puts a built-in one behind a socket.
func (e *Effector) BuiltIn(name string) driver.Driver { return e.drivers[name] }

// Guards are the agent's connections to its guards.
func (e *Effector) Guards() guardclient.Hosts { return e.guards }

// SecondAgent returns the driver and the call with which another agent of the cluster would act on a role.
func (e *Effector) SecondAgent(guards guardclient.Hosts, role *agentv1.RoleGrant, incarnation uint64) (driver.Driver, driver.Call, error) {
	drivers, err := newDrivers(e.cfg, guards)
	return drivers[role.GetDriver()], e.call(role, incarnation), err
}
