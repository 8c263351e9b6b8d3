package delay

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"syscall"
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Constants of linux/netfilter/nfnetlink_queue.h and linux/netfilter.h.
const (
	msgPacket  = unix.NFNL_SUBSYS_QUEUE << 8
	msgVerdict = unix.NFNL_SUBSYS_QUEUE<<8 | 1
	msgConfig  = unix.NFNL_SUBSYS_QUEUE<<8 | 2

	attrPacketHeader  = 1
	attrVerdictHeader = 2
	attrMark          = 3
	attrPayload       = 10

	configCommand   = 1
	configParams    = 2
	configMaxLength = 3
	configMask      = 4
	configFlags     = 5

	commandBind   = 1
	copyPacket    = 2
	flagGSO       = 1 << 2
	verdictAccept = 1
)

const (
	// maxHeld is how many packets the kernel holds before it drops new ones.
	maxHeld = 1 << 16
	// ipHeaderLength is how much of each packet is copied to this process.
	ipHeaderLength = 20
)

type packet struct {
	id, mark uint32
	source   netip.Addr
}

// queue is a netlink socket that is bound to the netfilter queue.
type queue struct {
	socket int
	buffer []byte
}

func openQueue() (*queue, error) {
	socket, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_NETFILTER)
	if err != nil {
		return nil, fmt.Errorf("open netlink socket: %w", err)
	}
	q := &queue{socket: socket, buffer: make([]byte, 8192)}
	err = errors.Join(
		unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 32<<20),
		// An overflow drops packets, as a real link does.
		unix.SetsockoptInt(socket, unix.SOL_NETLINK, unix.NETLINK_NO_ENOBUFS, 1),
		q.send(msgConfig,
			nl.NewRtAttr(configCommand, []byte{commandBind, 0, 0, 0}),
			nl.NewRtAttr(configParams, append(nl.BEUint32Attr(ipHeaderLength), copyPacket)),
			nl.NewRtAttr(configMaxLength, nl.BEUint32Attr(maxHeld)),
			nl.NewRtAttr(configMask, nl.BEUint32Attr(flagGSO)),
			nl.NewRtAttr(configFlags, nl.BEUint32Attr(flagGSO))))
	if err != nil {
		q.close()
		return nil, fmt.Errorf("bind netfilter queue: %w", err)
	}
	return q, nil
}

func (q *queue) close() { _ = unix.Close(q.socket) }

// accept releases a packet. It clears the mark, whose bits kube-proxy would interpret.
func (q *queue) accept(id uint32) error {
	header := append(nl.BEUint32Attr(verdictAccept), nl.BEUint32Attr(id)...)
	if err := q.send(msgVerdict, nl.NewRtAttr(attrVerdictHeader, header), nl.NewRtAttr(attrMark, nl.BEUint32Attr(0))); err != nil {
		return fmt.Errorf("release packet: %w", err)
	}
	return nil
}

func (q *queue) send(kind int, attributes ...*nl.RtAttr) error {
	request := nl.NewNetlinkRequest(kind, 0)
	request.AddData(&nl.Nfgenmsg{Version: unix.NFNETLINK_V0, ResId: queueNumber})
	for _, attribute := range attributes {
		request.AddData(attribute)
	}
	return unix.Sendto(q.socket, request.Serialize(), 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK})
}

// receive waits for packets until the deadline, or forever if the deadline is zero. It may
// return earlier without any.
func (q *queue) receive(deadline time.Time) ([]packet, error) {
	var timeout *unix.Timespec
	if !deadline.IsZero() {
		timeout = new(unix.NsecToTimespec(max(0, time.Until(deadline)).Nanoseconds()))
	}
	ready, err := unix.Ppoll([]unix.PollFd{{Fd: int32(q.socket), Events: unix.POLLIN}}, timeout, nil)
	if errors.Is(err, unix.EINTR) || err == nil && ready == 0 {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("wait for packets: %w", err)
	}
	n, err := unix.Read(q.socket, q.buffer)
	if err != nil {
		return nil, fmt.Errorf("receive packets: %w", err)
	}
	return parsePackets(q.buffer[:n])
}

func parsePackets(data []byte) ([]packet, error) {
	messages, err := syscall.ParseNetlinkMessage(data)
	if err != nil {
		return nil, fmt.Errorf("parse netlink message: %w", err)
	}
	var packets []packet
	for _, message := range messages {
		if message.Header.Type == unix.NLMSG_ERROR {
			// The kernel drops all held packets when an interface or a netfilter hook is
			// removed, and answers their verdicts with ENOENT.
			if errno := unix.Errno(-int32(binary.NativeEndian.Uint32(message.Data))); errno != unix.ENOENT {
				return nil, fmt.Errorf("use netfilter queue: %w", errno)
			}
		}
		if message.Header.Type != msgPacket {
			continue
		}
		attributes, err := nl.ParseRouteAttrAsMap(message.Data[nl.SizeofNfgenmsg:])
		if err != nil {
			return nil, fmt.Errorf("parse queued packet: %w", err)
		}
		p := packet{
			id:     binary.BigEndian.Uint32(attributes[attrPacketHeader].Value),
			source: netip.AddrFrom4([4]byte(attributes[attrPayload].Value[12:16])),
		}
		if mark, ok := attributes[attrMark]; ok {
			p.mark = binary.BigEndian.Uint32(mark.Value)
		}
		packets = append(packets, p)
	}
	return packets, nil
}
