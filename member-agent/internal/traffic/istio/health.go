package istio

import (
	"context"
	"crypto/tls"
	"errors"
	"net/netip"
)

var errCertificateRequested = errors.New("the server has requested a client certificate")

// checkPeer succeeds if a TLS server at address requests a client certificate. The agent has no identity in the
// mesh, so it ends the handshake there. A TCP check would also pass at a load balancer without a gateway behind it.
func checkPeer(ctx context.Context, address netip.AddrPort) error {
	dialer := tls.Dialer{Config: &tls.Config{
		InsecureSkipVerify:   true, // The check sends no data.
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return nil, errCertificateRequested },
	}}
	connection, err := dialer.DialContext(ctx, "tcp", address.String())
	switch {
	case errors.Is(err, errCertificateRequested):
		return nil
	case err != nil:
		return err
	}
	_ = connection.Close()
	return errors.New("the server must require mutual TLS, but it accepted a client without a certificate")
}
