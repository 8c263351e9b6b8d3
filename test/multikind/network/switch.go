package network

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"syscall"

	"github.com/vishvananda/netlink"

	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/cgroup"
	"tripod.dev/tripod/test/toolbox/rootfs"
)

// uplink is the switch's end of the host's cable.
const uplink = "outside"

var errNoSwitch = errors.New("the lab's network is down; run multikind up")

// Build starts the lab's switch in its cgroup, which must exist, with the host as the gateway. It may be repeated.
func Build(ctx context.Context, plans []center.Plan) error {
	first := plans[0]
	pid, err := switchProcess(first.Switch)
	if errors.Is(err, errNoSwitch) {
		pid, err = startSwitch(first.Switch)
	}
	if err != nil {
		return fmt.Errorf("start the lab's switch: %w", err)
	}
	if err := connectHost(first, pid); err != nil {
		return fmt.Errorf("connect the host to the bridge %s: %w", first.Bridge, err)
	}
	setTrusted(ctx, "--change-interface", first.Bridge)
	return netlinkHost.onLink(first.Bridge, func(h host, cable netlink.Link) error {
		errs := []error{h.AddrReplace(cable, address(first.Gateway)), h.LinkSetUp(cable)}
		for _, plan := range plans {
			errs = append(errs, h.know(cable.Attrs().Index, plan.Address, plan.HardwareAddr))
		}
		return errors.Join(errs...)
	})
}

// Remove deletes the host's cable. The bridge and its rules end with the switch's process.
func Remove(ctx context.Context, index int) error {
	setTrusted(ctx, "--remove-interface", center.Bridge(index))
	return netlinkHost.onLink(center.Bridge(index), host.LinkDel)
}

// setTrusted changes firewalld's runtime configuration, because its default zone rejects the nodes'
// connections to a test's server on the host. The command fails where firewalld does not run.
func setTrusted(ctx context.Context, verb, link string) {
	_ = rootfs.OnHost(ctx, "/", "firewall-cmd", "--zone=trusted", verb, link).Run()
}

func switchProcess(group cgroup.Group) (int, error) {
	pids, err := group.Processes()
	if err != nil {
		return 0, err
	}
	if len(pids) == 0 {
		return 0, errNoSwitch
	}
	return pids[0], nil
}

func openSwitch(group cgroup.Group) (host, error) {
	pid, err := switchProcess(group)
	if err != nil {
		return host{}, err
	}
	return openNamespace(pid)
}

// startSwitch starts a process that only keeps a network namespace alive. It waits for a line, so
// that it ends if the caller dies before the process is in the cgroup.
func startSwitch(group cgroup.Group) (int, error) {
	holder := exec.Command("/bin/sh", "-c", "read -r line && exec sleep infinity")
	holder.Dir, holder.SysProcAttr = "/", &syscall.SysProcAttr{Setsid: true, Cloneflags: syscall.CLONE_NEWNET}
	gate, err := holder.StdinPipe()
	if err == nil {
		err = holder.Start()
	}
	if err != nil {
		return 0, err
	}
	defer gate.Close()
	go func() { _ = holder.Wait() }() // down kills it, perhaps from another process
	if err := group.Add(holder.Process.Pid); err != nil {
		return 0, err
	}
	_, err = gate.Write([]byte("\n"))
	return holder.Process.Pid, err
}

// connectHost creates the bridge and the host's cable where they are missing.
func connectHost(plan center.Plan, pid int) error {
	labSwitch, err := openNamespace(pid)
	if err != nil {
		return err
	}
	defer labSwitch.Close()
	bridge := &netlink.Bridge{LinkAttrs: netlink.NewLinkAttrs()}
	bridge.Name = plan.Bridge
	if err := labSwitch.LinkAdd(bridge); err != nil && !errors.Is(err, syscall.EEXIST) {
		return err
	}
	if _, err := labSwitch.LinkByName(uplink); err != nil {
		cable := &netlink.Veth{LinkAttrs: netlink.NewLinkAttrs(), PeerName: uplink, PeerNamespace: netlink.NsPid(pid)}
		cable.Name = plan.Bridge
		if cable.HardwareAddr, err = net.ParseMAC(plan.GatewayHardwareAddr); err != nil {
			return err
		}
		// The cable of a switch that has just died may still exist.
		if err := errors.Join(netlinkHost.onLink(plan.Bridge, host.LinkDel), netlinkHost.LinkAdd(cable)); err != nil {
			return err
		}
	}
	return labSwitch.onLink(uplink, func(h host, port netlink.Link) error {
		return errors.Join(h.LinkSetMaster(port, bridge), h.LinkSetUp(port), h.LinkSetUp(bridge))
	})
}
