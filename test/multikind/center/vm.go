package center

import (
	"fmt"
	"net/netip"
	"path"

	"tripod.dev/tripod/test/multikind/cgroup"
)

// VM returns the plan of the lab's nth host outside the clusters, from 1 to 50. It belongs to no center.
func (p Plan) VM(n int) Plan {
	address, name := p.Address.As4(), fmt.Sprint("vm-", n)
	address[3] = byte(200 + n)
	return Plan{
		Name: name, Address: netip.AddrFrom4(address), HardwareAddr: hardwareAddr(netip.AddrFrom4(address)),
		Gateway: p.Gateway, GatewayHardwareAddr: p.GatewayHardwareAddr, HostLink: fmt.Sprint(p.Bridge, "v", n), Bridge: p.Bridge, Switch: p.Switch,
		Cgroup: cgroup.Group(path.Join(path.Dir(string(p.Cgroup)), name)),
	}
}
