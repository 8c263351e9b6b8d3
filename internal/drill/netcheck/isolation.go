// Package netcheck has the network checks that run in the pods of a drill: the proof that a pod is isolated, and the
// application's probe.
package netcheck

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"tripod.dev/tripod/internal/netprobe"
	"tripod.dev/tripod/internal/retry"
)

const (
	// dialTimeout covers two retransmissions of a lost SYN.
	dialTimeout = 3500 * time.Millisecond
	retryPause  = 500 * time.Millisecond
)

// ErrReachable means that a forbidden connection was opened. Every other error means that nothing was proven.
var ErrReachable = errors.New("a connection that the NetworkPolicy forbids was opened")

// ExitReachable is the exit code of a check that has ended with ErrReachable.
const ExitReachable = 3

// Isolation proves that a NetworkPolicy restricts the outgoing connections of the calling pod. It sends no data.
type Isolation struct {
	// Allowed and Denied are two ports of one process, which runs Listen. Only the caller's egress policy distinguishes them.
	// Allowed is the positive control: without it, a pod without any network would count as isolated.
	Allowed, Denied []netip.AddrPort
	// Production is tried only after Denied was blocked, and Partners only after Production was. A cluster that enforces
	// no policy therefore connects to neither.
	Production, Partners []netip.AddrPort
	// Dial defaults to a TCP connection.
	Dial func(context.Context, netip.AddrPort) error
}

// Prove returns nil once the pod is isolated. A network plugin applies a policy some time after a pod has started, so
// Prove starts new attempts until timeout has passed. It ends at once if it reaches a partner.
func (i Isolation) Prove(ctx context.Context, timeout time.Duration) error {
	if len(i.Allowed) == 0 || len(i.Denied) == 0 {
		return errors.New("the isolation check needs an allowed and a denied address")
	}
	if i.Dial == nil {
		i.Dial = dialTCP
	}
	if err := retryFor(ctx, timeout, func() error { return i.controlled(ctx, i.Denied, i.Production) }); err != nil || len(i.Partners) == 0 {
		return err
	}
	return i.controlled(ctx, i.Partners)
}

// controlled requires each group to be blocked, and the positive control to succeed before and afterwards.
func (i Isolation) controlled(ctx context.Context, groups ...[]netip.AddrPort) error {
	if err := i.control(ctx); err != nil {
		return err
	}
	for _, group := range groups {
		if err := i.blocked(ctx, group); err != nil {
			return err
		}
	}
	return i.control(ctx)
}

func (i Isolation) control(ctx context.Context) error {
	if err := errors.Join(i.dialAll(ctx, i.Allowed)...); err != nil {
		return fmt.Errorf("the connection that the NetworkPolicy allows has failed, so a blocked connection proves nothing: %w", err)
	}
	return nil
}

func (i Isolation) blocked(ctx context.Context, addresses []netip.AddrPort) error {
	results := i.dialAll(ctx, addresses)
	if n := slices.Index(results, nil); n >= 0 {
		return fmt.Errorf("%w to %s", ErrReachable, addresses[n])
	}
	if err := errors.Join(append(slices.DeleteFunc(results, isBlocked), ctx.Err())...); err != nil {
		return fmt.Errorf("a connection could not be attempted: %w", err)
	}
	return nil
}

func (i Isolation) dialAll(ctx context.Context, addresses []netip.AddrPort) []error {
	results := make([]error, len(addresses))
	var dialing sync.WaitGroup
	for n, address := range addresses {
		dialing.Go(func() { results[n] = i.Dial(ctx, address) })
	}
	dialing.Wait()
	return results
}

// isBlocked is true for the ways in which a firewall drops or rejects a connection, and false for a local failure such as EMFILE.
func isBlocked(err error) bool {
	if failure, ok := errors.AsType[net.Error](err); ok && failure.Timeout() {
		return true
	}
	errno, _ := errors.AsType[syscall.Errno](err)
	return slices.Contains([]syscall.Errno{syscall.ECONNREFUSED, syscall.EHOSTUNREACH, syscall.ENETUNREACH, syscall.EPERM, syscall.EACCES}, errno)
}

func dialTCP(ctx context.Context, address netip.AddrPort) error {
	return netprobe.TCP(ctx, address.String(), dialTimeout)
}

// Listen accepts and closes connections at both addresses until ctx ends. The allowed address is open only while the denied one is.
func Listen(ctx context.Context, allowed, denied string) error {
	var config net.ListenConfig
	second, err := config.Listen(ctx, "tcp", denied)
	if err != nil {
		return err
	}
	defer second.Close()
	first, err := config.Listen(ctx, "tcp", allowed)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var accepting sync.WaitGroup
	for _, listener := range []net.Listener{first, second} {
		accepting.Go(func() {
			for ctx.Err() == nil {
				if conn, err := listener.Accept(); err != nil {
					cancel(err)
				} else {
					_ = conn.Close() // The client only tests the handshake.
				}
			}
		})
	}
	<-ctx.Done()
	cancel(nil)
	err = errors.Join(first.Close(), second.Close())
	accepting.Wait()
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		return cause
	}
	return err
}

// retryFor returns the error of the last attempt. It does not interrupt an attempt at the timeout.
func retryFor(ctx context.Context, timeout time.Duration, attempt func() error) error {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := retry.Until(limited, retryPause, attempt); err == nil || ctx.Err() != nil {
		return err
	}
	return attempt() // The timeout has cut the last pause short.
}
