package routeagent

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"path/filepath"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"tripod.dev/tripod/hub/api/endpoint"
	"tripod.dev/tripod/test/hubprocess"
)

// connect issues an agent's certificate with the CA of the test's hub.
func connect(hub *hubprocess.Member, cluster string) (*grpc.ClientConn, error) {
	ca, err := tls.LoadX509KeyPair(filepath.Join(hub.Data, "pki", "ca.crt"), filepath.Join(hub.Data, "pki", "ca.key"))
	if err != nil {
		return nil, err
	}
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	certificate, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		Subject:   pkix.Name{CommonName: "tripod:agent:" + cluster, Organization: []string{"tripod:agents"}},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, ca.Leaf, public, ca.PrivateKey)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: endpoint.ServerName,
		Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: private}}}
	config.RootCAs.AddCert(ca.Leaf)
	return grpc.NewClient(hub.Address+":6444", grpc.WithTransportCredentials(credentials.NewTLS(config)))
}
