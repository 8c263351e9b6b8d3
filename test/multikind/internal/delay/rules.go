// Package delay adds latency to the packets that a node receives, on kernels without netem.
//
// iptables rules on the node mark each packet from a distant address with its latency and
// send it to a netfilter queue. Run holds the packet there until it is due. The packet stays
// in the kernel, and Run has no configuration, so replacing the rules changes the latency.
package delay

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	"tripod.dev/tripod/test/multikind/fault"
)

const (
	queueNumber = 0
	// markUnit is the resolution of the two 16-bit durations in a packet's mark.
	markUnit = 50 * time.Microsecond
)

// Source is an address whose packets are delayed by half of the latency.
type Source struct {
	Address netip.Addr
	Latency fault.Latency
}

// Rules returns input for iptables-restore --noflush that delays exactly the given sources.
// While Run is not running, their packets are dropped, so a link is never silently fast.
func Rules(sources []Source) string {
	var out strings.Builder
	out.WriteString("*raw\n-F PREROUTING\n")
	for _, s := range sources {
		fmt.Fprintf(&out, "-A PREROUTING -s %s -j MARK --set-mark %d\n", s.Address, encodeMark(s.Latency))
		fmt.Fprintf(&out, "-A PREROUTING -s %s -j NFQUEUE --queue-num %d\n", s.Address, queueNumber)
	}
	return out.String() + "COMMIT\n"
}

func encodeMark(l fault.Latency) uint32 {
	return uint32(l.RoundTrip/markUnit)<<16 | uint32(l.Jitter/markUnit)
}

func decodeMark(mark uint32) fault.Latency {
	return fault.Latency{RoundTrip: time.Duration(mark>>16) * markUnit, Jitter: time.Duration(mark&0xffff) * markUnit}
}
