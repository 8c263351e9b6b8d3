package istio

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"net/http"
	"net/url"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"
	"k8s.io/client-go/util/keyutil"
)

const gatewayIdentity = "spiffe://cluster.local/ns/edge/sa/istio-ingressgateway"

// keyPair is a self-signed certificate, which is also its own CA.
type keyPair struct {
	tls.Certificate
	certPEM, keyPEM []byte
}

func newKeyPair(t *testing.T, host string, lifetime time.Duration) (pair keyPair) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	identity, _ := url.Parse(gatewayIdentity)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: host}, DNSNames: []string{host}, IPAddresses: []net.IP{{127, 0, 0, 1}}, URIs: []*url.URL{identity},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(lifetime), IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must(t, err)
	pair.certPEM = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	pair.keyPEM, err = keyutil.MarshalPrivateKeyToPEM(key)
	must(t, err)
	pair.Certificate, err = tls.X509KeyPair(pair.certPEM, pair.keyPEM)
	must(t, err)
	return pair
}

// startGRPC answers every call with name. It fails and counts the calls that have the header "fail".
func (f *fixture) startGRPC(name, address string, options ...grpc.ServerOption) {
	listener, err := net.Listen("tcp", address)
	must(f.t, err)
	server := grpc.NewServer(append(options, grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		if len(metadata.ValueFromIncomingContext(stream.Context(), "fail")) > 0 {
			f.failedCalls.Add(1)
			return status.Error(codes.Unavailable, "the call has run")
		}
		return stream.SendMsg(wrapperspb.String(name))
	}))...)
	f.servers[name] = server
	f.running.Go(func() { server.Serve(listener) })
	f.t.Cleanup(server.Stop)
}

// startPeer stands in for a peer server, and requires mutual TLS.
func (f *fixture) startPeer(name, address string) {
	config := &tls.Config{Certificates: []tls.Certificate{f.keys.Certificate}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: x509.NewCertPool()}
	config.ClientCAs.AddCert(f.keys.Leaf)
	f.startGRPC(name, address, grpc.Creds(credentials.NewTLS(config)))
}

// startGatewayPod stands in for an Envoy. It answers only the agent's probes, with the token that it has loaded.
func (f *fixture) startGatewayPod(ip string, loadedToken func() string) {
	f.startPeer(ip, ip+":9444")
	listener, err := tls.Listen("tcp", ip+":8443", &tls.Config{Certificates: []tls.Certificate{f.keys.Certificate}})
	must(f.t, err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Host == testHost && r.TLS.ServerName == testHost && r.URL.Path == proofPath {
			w.Header().Set(proofHeader, loadedToken())
		}
		if r.Host == sharedHost && r.TLS.ServerName == sharedHost && r.URL.Path == proofPath+"/a" {
			w.Header().Set(proofHeader, f.stored(kindVirtualService, keysName("ledger-api"), `{.spec.http[0].headers.response.set.tripod-route}`))
		}
	})}
	f.running.Go(func() { server.Serve(listener) })
	f.t.Cleanup(func() { server.Close() })
}
