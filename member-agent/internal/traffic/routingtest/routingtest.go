// Package routingtest isolates the tests of traffic drivers from the host's network.
package routingtest

import (
	"errors"
	"log"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/go-logr/logr"
	"github.com/vishvananda/netlink"
	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"
)

// Main runs the tests in a network namespace in which the whole subnet of cidr is local, because an EndpointSlice
// cannot hold a loopback address.
func Main(m *testing.M, cidr string) {
	const marker = "TRIPOD_ROUTING_TEST_NAMESPACE"
	if os.Getenv(marker) == "" {
		child := exec.Command(os.Args[0], os.Args[1:]...)
		child.Env, child.Stdout, child.Stderr = append(os.Environ(), marker+"=1", "NO_PROXY=*"), os.Stdout, os.Stderr
		child.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
		if os.Geteuid() != 0 {
			child.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
			child.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}}
			child.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}}
		}
		if err := child.Run(); err != nil {
			log.Fatalf("run the tests in a network namespace: %v", err)
		}
		return
	}
	loopback := &netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: "lo"}}
	network, err := netlink.ParseAddr(cidr)
	if err != nil {
		log.Fatal(err)
	}
	if err := errors.Join(netlink.LinkSetUp(loopback), netlink.AddrAdd(loopback, network)); err != nil {
		log.Fatal(err)
	}
	ctrllog.SetLogger(logr.Discard())
	m.Run()
}
