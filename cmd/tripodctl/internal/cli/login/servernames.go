package login

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"sync"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/endpoint"
)

// withoutServerNames returns the members of older versions, whose certificates lack the server names of
// contexts. Members that do not answer are assumed to be like the others.
func withoutServerNames(ctx context.Context, members []hubconn.Member, authority []byte) []string {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	lacking := make([]bool, len(members))
	var asking sync.WaitGroup
	for i, member := range members {
		asking.Go(func() { lacking[i] = lacksServerNames(ctx, member.Server, roots) })
	}
	asking.Wait()
	var names []string
	for i, member := range members {
		if lacking[i] {
			names = append(names, member.Name)
		}
	}
	return names
}

func lacksServerNames(ctx context.Context, server string, roots *x509.CertPool) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*endpoint.Timeout)
	defer cancel()
	dialer := tls.Dialer{
		NetDialer: &net.Dialer{Timeout: endpoint.Timeout},
		Config:    &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots, ServerName: endpoint.ServerName},
	}
	conn, err := dialer.DialContext(ctx, "tcp", server)
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()
	shown := conn.(*tls.Conn).ConnectionState().PeerCertificates[0]
	return shown.VerifyHostname(endpoint.ServerNameFor("/fleet")) != nil
}
