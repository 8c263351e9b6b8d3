package dbtls

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"net"
	"time"
)

// Trust says how a client verifies a database's certificate. The zero value verifies nothing.
type Trust struct {
	// CA holds the trusted certificates in PEM.
	CA string
	// File is the path of a file with CA, for the database's own binaries. It is set only in a guard.
	File string
	// ServerName is set if the certificate must have another name than the host to which the client connects.
	ServerName string
}

// Verifies is false if the client accepts any certificate.
func (t Trust) Verifies() bool { return t.CA != "" }

// ClientConfig returns the configuration for a connection to HOST:PORT.
func (t Trust) ClientConfig(address string) *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, ServerName: cmp.Or(t.ServerName, Host(address)), RootCAs: t.pool(), InsecureSkipVerify: !t.Verifies()}
}

// Verify returns the error that a client would get from a server at host that presents chain.
func (t Trust) Verify(chain []*x509.Certificate, host string, now time.Time) error {
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: t.pool(), Intermediates: intermediates, DNSName: host, CurrentTime: now})
	return err
}

// pool is never nil, which would select the system's CAs.
func (t Trust) pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM([]byte(t.CA))
	return pool
}

// Host returns the host of HOST:PORT, or is empty if the address has another form.
func Host(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}
