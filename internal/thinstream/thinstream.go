// Package thinstream tunes TCP connections that carry heartbeats.
package thinstream

import (
	"net"
	"runtime"
	"syscall"
)

// Window is a static gRPC flow control window in bytes. With a dynamic window, gRPC follows each message with a ping to estimate
// the bandwidth, which triples the packets of a heartbeat.
const Window = 1 << 20

// tcpThinLinearTimeouts is TCP_THIN_LINEAR_TIMEOUTS of Linux.
const tcpThinLinearTimeouts = 16

// Tune turns off the exponential backoff of the first six retransmissions while a connection has little data in flight.
// With the backoff, a link that was down for one second stays unused for up to another second. Tune returns its
// arguments, and does nothing after an error or where the option does not exist.
func Tune(conn net.Conn, err error) (net.Conn, error) {
	socket, ok := conn.(syscall.Conn)
	if err != nil || !ok || runtime.GOOS != "linux" {
		return conn, err
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpThinLinearTimeouts, 1) }) // the connection works without it
	}
	return conn, nil
}
