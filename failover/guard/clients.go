package guard

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

const (
	clientsInterval = 15 * time.Second
	// maxClients keeps the status small.
	maxClients = 64
)

// watchClients samples the addresses that are connected to the database's port. The hub derives from them which
// applications depend on the database.
func (g *Guard) watchClients(ctx context.Context) {
	proc, err := procfs.NewDefaultFS()
	_, port, _ := net.SplitHostPort(g.cfg.Address)
	number, _ := strconv.ParseUint(port, 10, 16)
	for tick := time.Tick(clientsInterval); err == nil; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		ipv4, _ := proc.NetTCP()  //nolint:staticcheck // Netlink would need the kernel's module tcp_diag.
		ipv6, _ := proc.NetTCP6() //nolint:staticcheck // The file is absent without IPv6.
		g.clients.Store(new(clientsOf(append(ipv4, ipv6...), number)))
	}
}

func clientsOf(sockets procfs.NetTCP, port uint64) (clients []string) {
	for _, socket := range sockets {
		ip, _ := netip.AddrFromSlice(socket.RemAddr)
		if socket.St == unix.BPF_TCP_ESTABLISHED && socket.LocalPort == port && ip.Unmap().IsGlobalUnicast() {
			clients = append(clients, ip.Unmap().String())
		}
	}
	slices.Sort(clients)
	clients = slices.Compact(clients)
	return clients[:min(len(clients), maxClients)]
}
