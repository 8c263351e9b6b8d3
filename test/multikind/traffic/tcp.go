package traffic

import (
	"errors"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// KeepAlive is libpq's keepalives_idle and keepalives_interval. Without keepalives, a TCP
// timeout would not end a connection whose request has arrived and whose response never comes.
const KeepAlive = time.Second

// dialer applies Connect and TCPTimeout. Zero means the operating system's default.
func (c Config) dialer() *net.Dialer {
	if c.TCPTimeout == 0 {
		return &net.Dialer{Timeout: c.Connect}
	}
	return &net.Dialer{
		Timeout:         c.Connect,
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: KeepAlive, Interval: KeepAlive},
		Control: func(_, _ string, socket syscall.RawConn) error {
			var optionErr error
			err := socket.Control(func(fd uintptr) {
				optionErr = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(c.TCPTimeout.Milliseconds()))
			})
			return errors.Join(err, optionErr)
		},
	}
}
