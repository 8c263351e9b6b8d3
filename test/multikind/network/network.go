// Package network is the cabling of a lab: one bridge, one cable per node and one for the host, and
// the cuts between them. The bridge has a network namespace of its own, the switch, so the host's
// firewall never sees a packet between nodes. Cuts are rules on the bridge, outside the centers,
// so they outlast a power cut and nothing inside a center can see them.
package network

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"tripod.dev/tripod/test/multikind/center"
)

// inside is a center's end of its cable.
const inside = "eth0"

// Connect plugs the machine with the host process number pid into the bridge.
func Connect(plan center.Plan, others []center.Plan, pid int) error {
	if err := Disconnect(plan); err != nil {
		return err
	}
	labSwitch, err := openSwitch(plan.Switch)
	if err != nil {
		return err
	}
	defer labSwitch.Close()
	bridge, err := labSwitch.LinkByName(plan.Bridge)
	if err != nil {
		return fmt.Errorf("find bridge %s: %w", plan.Bridge, err)
	}
	hardware, err := net.ParseMAC(plan.HardwareAddr)
	if err != nil {
		return fmt.Errorf("connect %s: %w", plan.Name, err)
	}
	attributes := netlink.NewLinkAttrs()
	attributes.Name, attributes.MasterIndex = plan.HostLink, bridge.Attrs().Index
	cable := &netlink.Veth{
		LinkAttrs: attributes, PeerName: inside, PeerHardwareAddr: hardware, PeerNamespace: netlink.NsPid(pid),
	}
	if err := labSwitch.LinkAdd(cable); err != nil {
		return fmt.Errorf("add cable of %s: %w", plan.Name, err)
	}
	if err := configureInside(plan, others, pid); err != nil {
		return fmt.Errorf("configure network of %s: %w", plan.Name, err)
	}
	if err := labSwitch.LinkSetUp(cable); err != nil {
		return fmt.Errorf("raise cable of %s: %w", plan.Name, err)
	}
	return nil
}

func configureInside(plan center.Plan, others []center.Plan, pid int) error {
	handle, err := openNamespace(pid)
	if err != nil {
		return err
	}
	defer handle.Close()
	for _, name := range []string{"lo", inside} {
		link, err := handle.LinkByName(name)
		if err != nil {
			return fmt.Errorf("find %s: %w", name, err)
		}
		if err := handle.LinkSetUp(link); err != nil {
			return fmt.Errorf("raise %s: %w", name, err)
		}
	}
	link, err := handle.LinkByName(inside)
	if err != nil {
		return fmt.Errorf("find %s: %w", inside, err)
	}
	if err := handle.AddrReplace(link, address(plan.Address)); err != nil {
		return fmt.Errorf("set address: %w", err)
	}
	route := &netlink.Route{LinkIndex: link.Attrs().Index, Gw: plan.Gateway.AsSlice()}
	if err := handle.RouteReplace(route); err != nil {
		return fmt.Errorf("set route: %w", err)
	}
	if err := handle.know(link.Attrs().Index, plan.Gateway, plan.GatewayHardwareAddr); err != nil {
		return err
	}
	for _, other := range others {
		if other.Name == plan.Name {
			continue
		}
		if err := handle.know(link.Attrs().Index, other.Address, other.HardwareAddr); err != nil {
			return err
		}
		if other.Center != plan.Center {
			continue
		}
		pods := &net.IPNet{IP: other.NodePodCIDR.Addr().AsSlice(), Mask: net.CIDRMask(other.NodePodCIDR.Bits(), 32)}
		if err := handle.RouteReplace(&netlink.Route{LinkIndex: link.Attrs().Index, Dst: pods, Gw: other.Address.AsSlice()}); err != nil {
			return fmt.Errorf("route to the pods of %s: %w", other.Name, err)
		}
	}
	return nil
}

// Unplug takes the center's cable down, at once: from here on no packet passes. A
// cable that does not exist is unplugged.
func Unplug(plan center.Plan) error { return onCable(plan, host.LinkSetDown) }

// Disconnect removes the center's cable.
func Disconnect(plan center.Plan) error { return onCable(plan, host.LinkDel) }

// Connected reports whether the center's cable is up.
func Connected(plan center.Plan) (up bool) {
	err := onCable(plan, func(_ host, cable netlink.Link) error {
		up = cable.Attrs().Flags&net.FlagUp != 0
		return nil
	})
	return up && err == nil
}

// onCable does nothing if the node has no cable.
func onCable(plan center.Plan, do func(host, netlink.Link) error) error {
	labSwitch, err := openSwitch(plan.Switch)
	if errors.Is(err, errNoSwitch) {
		return nil
	}
	if err != nil {
		return err
	}
	defer labSwitch.Close()
	return labSwitch.onLink(plan.HostLink, do)
}

// host is a network namespace's link and neighbour tables.
type host struct{ *netlink.Handle }

var netlinkHost = host{&netlink.Handle{}}

func openNamespace(pid int) (host, error) {
	namespace, err := netns.GetFromPid(pid)
	if err != nil {
		return host{}, fmt.Errorf("open network namespace: %w", err)
	}
	defer namespace.Close()
	handle, err := netlink.NewHandleAt(namespace, unix.NETLINK_ROUTE)
	if err != nil {
		return host{}, fmt.Errorf("enter network namespace: %w", err)
	}
	return host{handle}, nil
}

// know enters who has an address, for good.
func (h host) know(link int, ip netip.Addr, hardware string) error {
	mac, err := net.ParseMAC(hardware)
	if err != nil {
		return fmt.Errorf("parse hardware address: %w", err)
	}
	neighbour := &netlink.Neigh{
		LinkIndex: link, IP: ip.AsSlice(), HardwareAddr: mac, State: netlink.NUD_PERMANENT, Family: netlink.FAMILY_V4,
	}
	if err := h.NeighSet(neighbour); err != nil {
		return fmt.Errorf("enter neighbour %s: %w", ip, err)
	}
	return nil
}

// onLink does nothing if the link does not exist, or vanishes with its peer.
func (h host) onLink(name string, do func(host, netlink.Link) error) error {
	link, err := h.LinkByName(name)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("find link %s: %w", name, err)
	}
	if err := do(h, link); err != nil && !errors.Is(err, unix.ENODEV) {
		return fmt.Errorf("change link %s: %w", name, err)
	}
	return nil
}

func address(ip netip.Addr) *netlink.Addr {
	return &netlink.Addr{IPNet: &net.IPNet{IP: ip.AsSlice(), Mask: net.CIDRMask(24, 32)}}
}
