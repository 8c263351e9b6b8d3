package effector_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tripod.dev/tripod/internal/dbtls"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// serviceHost is the name by which clients reach the primary.
const serviceHost = "ledger.example.test"

// datasetTLS is the Dataset's status.tls in the hub, with the CA that signs.
type datasetTLS struct {
	granted *agentv1.DatasetTLS
	signer  *dbtls.CA
	bundle  string
}

// signer signs the certificates of a fleet's guards and databases.
type signer struct {
	hub
	fleet *fleet
}

func (s signer) DatabaseCertificate(_ context.Context, _, _ string, request []byte) ([]byte, error) {
	block, _ := pem.Decode(request)
	csr, err := x509.ParseCertificateRequest(block.Bytes)
	if err != nil {
		return nil, err
	}
	s.fleet.mu.Lock()
	status := s.fleet.tls
	s.fleet.mu.Unlock()
	certificate, err := status.signer.Issue("replica", []string{dbtls.Host(s.fleet.centers["north-1"].address), serviceHost}, csr.PublicKey, time.Now())
	return append(certificate, status.bundle...), err
}

func newDatasetCA(t *testing.T) *dbtls.CA {
	t.Helper()
	certificate, key, err := dbtls.NewCA("pay/ledger-db", time.Now())
	must(t, err)
	ca, err := dbtls.ParseCA(certificate, key)
	must(t, err)
	return ca
}

// grantTLS commits a phase in which the replicas present certificates of issuer. The last trusted CA signs.
func (f *fleet) grantTLS(phase string, issuer *dbtls.CA, trusted ...*dbtls.CA) {
	status := datasetTLS{granted: &agentv1.DatasetTLS{Phase: phase, Issuer: issuer.ID(), Revision: issuer.ID()}}
	for _, status.signer = range trusted {
		status.bundle += dbtls.Encode(status.signer.Certificate)
		status.granted.Revision += "," + status.signer.ID()
	}
	f.commit(func() { f.tls = status })
}

// applyTLS is grantTLS, and waits as the hub does before its next step.
func (f *fleet) applyTLS(phase string, issuer *dbtls.CA, trusted ...*dbtls.CA) {
	f.t.Helper()
	f.grantTLS(phase, issuer, trusted...)
	for name, c := range f.centers {
		if c.guard == nil {
			continue
		}
		f.until(name, "applies phase "+phase, func(o *agentv1.DatasetObservation) bool {
			got := o.GetCertificate()
			return got.GetPhase() == phase && got.GetRevision() == f.tls.granted.GetRevision() && got.GetTrusted()
		})
	}
}

// impostor is a server with a certificate for the right names from another Dataset's CA.
type impostor struct {
	// connections counts the TLS handshakes that clients have begun, and logins the clients that have sent anything after one.
	connections, logins atomic.Int32
}

// startImpostor listens at address until the test ends. It relays the beginning of the protocol, up to the TLS handshake, to the
// real database at model.
func (f *fleet) startImpostor(address, model string) *impostor {
	f.t.Helper()
	key, keyPEM, err := dbtls.NewKey()
	must(f.t, err)
	certificate, err := newDatasetCA(f.t).Issue("replica", []string{dbtls.Host(address), serviceHost}, key.Public(), time.Now())
	must(f.t, err)
	pair, err := tls.X509KeyPair(certificate, keyPEM)
	must(f.t, err)
	listener, err := net.Listen("tcp", address)
	must(f.t, err)
	i, postgreSQL := &impostor{}, f.driver == ""
	var serving sync.WaitGroup
	f.t.Cleanup(func() { listener.Close(); serving.Wait() })
	serving.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			serving.Go(func() {
				defer conn.Close()
				_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
				if acceptTLSRequest(conn, model, postgreSQL) != nil {
					return
				}
				i.connections.Add(1)
				if n, _ := tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{pair}}).Read(make([]byte, 1)); n > 0 {
					i.logins.Add(1)
				}
			})
		}
	})
	return i
}

func acceptTLSRequest(conn net.Conn, model string, postgreSQL bool) error {
	if postgreSQL {
		_, err := io.ReadFull(conn, make([]byte, 8))
		_, written := conn.Write([]byte("S"))
		return errors.Join(err, written)
	}
	database, err := net.Dial("tcp", model)
	if err != nil {
		return err
	}
	defer database.Close()
	greeting := make([]byte, 1024)
	n, err := database.Read(greeting)
	_, written := conn.Write(greeting[:n])
	_, read := io.ReadFull(conn, make([]byte, 36))
	if err := errors.Join(err, written, read); err != nil {
		return fmt.Errorf("no request for TLS: %w", err)
	}
	return nil
}
