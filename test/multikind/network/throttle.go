package network

import (
	"github.com/vishvananda/netlink"

	"tripod.dev/tripod/test/multikind/center"
)

// Throttle bounds the bits a second that go into a center, with a queue of 200 ms. 0 ends that.
func Throttle(plan center.Plan, bits uint64) error {
	return onCable(plan, func(labSwitch host, cable netlink.Link) error {
		line := &netlink.Tbf{QdiscAttrs: netlink.QdiscAttrs{LinkIndex: cable.Attrs().Index, Parent: netlink.HANDLE_ROOT}, Rate: bits / 8}
		if bits == 0 {
			return labSwitch.QdiscDel(line)
		}
		line.Buffer, line.Limit = netlink.Xmittime(line.Rate, 32<<10), uint32(line.Rate/5)
		return labSwitch.QdiscReplace(line)
	})
}
