package etcdapi

import (
	"crypto/tls"
	"net"
	"sync"

	"google.golang.org/grpc/credentials"
)

// byProtocol shares a port between gRPC and HTTP in the TLS handshake, so that no call pays for
// it. gRPC's clients offer h2 alone; curl, probes and Prometheus offer HTTP/1.1, too, or nothing.
type byProtocol struct {
	credentials.TransportCredentials
	config *tls.Config
	http   *handedOver
}

// ServerHandshake implements credentials.TransportCredentials. gRPC has set a deadline on raw.
func (b byProtocol) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn := tls.Server(raw, b.config)
	if err := conn.Handshake(); err != nil {
		return nil, nil, err
	}
	if state := conn.ConnectionState(); state.NegotiatedProtocol == "h2" {
		return conn, credentials.TLSInfo{State: state, CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}}, nil
	}
	select {
	case b.http.conns <- conn:
		return nil, nil, credentials.ErrConnDispatched
	case <-b.http.closed:
		return nil, nil, net.ErrClosed
	}
}

// handedOver is a net.Listener of connections that another listener has accepted.
type handedOver struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newHandedOver() *handedOver {
	return &handedOver{conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (l *handedOver) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *handedOver) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *handedOver) Addr() net.Addr { return &net.TCPAddr{} }
