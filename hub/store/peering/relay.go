package peering

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"
)

// protocolRelay is the ALPN name of the relay protocol on the Raft port. A request is an
// address with a 16-bit length prefix, and the response is one byte. The empty address is a
// ping. For any other address the server connects to it and then copies bytes both ways.
const protocolRelay = "tripod-relay/1"

const (
	relayRefused byte = iota
	relayOK
)

// relayIdleTimeout closes a connection whose client has stopped sending pings.
const relayIdleTimeout = time.Minute

// errNoRelayProtocol means that a member answered, but is too old for the relay protocol.
var errNoRelayProtocol = errors.New("the hub member's version does not support relaying Raft traffic. Upgrade it")

// serveRelay answers the requests of another member until the connection ends. It connects
// only to the ports of hub members, and never through a further relay.
func (r *Router) serveRelay(client net.Conn) {
	for {
		_ = client.SetDeadline(time.Now().Add(relayIdleTimeout))
		address, err := readRelayRequest(client)
		if err != nil {
			return
		}
		if address != "" {
			r.forward(client, address)
			return
		}
		if _, err := client.Write([]byte{relayOK}); err != nil {
			return
		}
	}
}

func readRelayRequest(conn net.Conn) (string, error) {
	var length uint16
	if err := binary.Read(conn, binary.BigEndian, &length); err != nil {
		return "", err
	}
	address := make([]byte, length)
	_, err := io.ReadFull(conn, address)
	return string(address), err
}

func (r *Router) forward(client net.Conn, address string) {
	target, err := r.dialForRelay(address)
	if err != nil {
		r.log.Debug("cannot relay a Raft connection between two other hub members", "error", err)
		_, _ = client.Write([]byte{relayRefused})
		return
	}
	defer func() { _ = target.Close() }()
	if _, err := client.Write([]byte{relayOK}); err != nil {
		return
	}
	_ = client.SetDeadline(time.Time{})
	var copying sync.WaitGroup
	copying.Go(func() {
		_, _ = io.Copy(client, target)
		_ = client.Close()
	})
	_, _ = io.Copy(target, client)
	_ = target.Close()
	copying.Wait()
}

func (r *Router) dialForRelay(address string) (net.Conn, error) {
	if r.linkAt(address) == nil {
		return nil, fmt.Errorf("refusing to relay Raft traffic to %.260q, which is not the address of a hub member", address)
	}
	ctx, cancel := context.WithTimeout(context.Background(), r.timeout)
	defer cancel()
	return r.forwarded.dial(ctx, r.dial, address)
}

// openRelayProtocol authenticates the member called name on conn. It closes conn on failure.
func (r *Router) openRelayProtocol(ctx context.Context, conn net.Conn, name string) (net.Conn, error) {
	config := clientTLS(r.tls, r.roots, name)
	config.NextProtos = []string{protocolRelay}
	secured := tls.Client(conn, config)
	err := secured.HandshakeContext(ctx)
	if err == nil && secured.ConnectionState().NegotiatedProtocol != protocolRelay || err != nil && strings.Contains(err.Error(), "no application protocol") {
		err = errNoRelayProtocol
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return secured, nil
}

// relayRequest sends one request and waits for its response until ctx ends.
func relayRequest(ctx context.Context, conn net.Conn, address string) error {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	if _, err := conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(address))), address...)); err != nil {
		return err
	}
	var response [1]byte
	if _, err := io.ReadFull(conn, response[:]); err != nil {
		return err
	}
	if response[0] != relayOK {
		return fmt.Errorf("the hub member that relays Raft traffic cannot connect to address %s", address)
	}
	return nil
}
