// Package ackproxy gives a semi-synchronous replica group commit for its relay log.
//
// With sync_relay_log = 1, MySQL flushes after every event, and a transaction has at least five. With 0, it
// acknowledges transactions that a power loss would remove. But it always writes an event before it acknowledges it.
// So the proxy holds whatever the replica sends until a flush has completed, and one flush covers all waiting
// acknowledgements. The proxy does not interpret the connection, which stays encrypted from end to end.
package ackproxy

import (
	"context"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"
)

const (
	dialTimeout = 2 * time.Second
	// batchBytes holds about a thousand acknowledgements.
	batchBytes = 64 << 10
)

// Proxy forwards connections from a loopback port to a replication source.
type Proxy struct {
	listener net.Listener
	source   string
	flush    func() error
	cancel   context.CancelFunc
	running  sync.WaitGroup
}

// Start returns a proxy that runs until Close. A connection ends when flush fails.
func Start(source string, flush func() error) (*Proxy, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	p := &Proxy{listener: listener, source: source, flush: flush, cancel: cancel}
	p.running.Go(func() {
		defer listener.Close()
		for {
			replica, err := listener.Accept()
			if err != nil {
				return
			}
			p.running.Go(func() { p.serve(ctx, replica) })
		}
	})
	return p, nil
}

// Address is where the replica connects.
func (p *Proxy) Address() string { return p.listener.Addr().String() }

// Close returns when all connections have ended.
func (p *Proxy) Close() {
	p.cancel()
	_ = p.listener.Close()
	p.running.Wait()
}

func (p *Proxy) serve(ctx context.Context, replica net.Conn) {
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	context.AfterFunc(ctx, func() { _ = replica.Close() })
	source, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", p.source)
	if err != nil {
		return // the replica reports the failure and retries
	}
	context.AfterFunc(ctx, func() { _ = source.Close() })
	p.running.Go(func() {
		_, _ = io.Copy(replica, source)
		// A full close could discard the end of the binlog before the replica has read it.
		if tcp, ok := replica.(*net.TCPConn); ok {
			_ = tcp.CloseWrite()
		}
	})
	batch := make([]byte, batchBytes)
	for {
		n, err := replica.Read(batch)
		if err != nil {
			return
		}
		if err := p.flush(); err != nil {
			slog.Error("the standby stops acknowledging commits, because it cannot flush its relay log", "error", err)
			return
		}
		_, _ = source.Write(batch[:n]) // a broken connection also ends the copy above
	}
}
