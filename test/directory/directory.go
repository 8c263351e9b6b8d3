// Package directory is a company's directory for tests: an OIDC issuer whose tokens
// say who people are and what groups they are in.
package directory

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"tripod.dev/tripod/test/authority"
)

// Directory serves its keys, and signs people in, until the test ends. It is safe for concurrent use.
type Directory struct {
	// URL is the issuer's.
	URL string
	// CA is PEM, for who verifies the issuer.
	CA []byte

	key    *ecdsa.PrivateKey
	logins logins
}

// New starts a directory with one key, on loopback.
func New(tb testing.TB) *Directory {
	tb.Helper()
	return NewAt(tb, "127.0.0.1")
}

// NewAt starts a directory on an IP address of this machine.
func NewAt(tb testing.TB, address string) *Directory {
	tb.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		tb.Fatal(err)
	}
	ca := authority.New(tb, "directory")
	certificate, err := ca.Sign(&x509.Certificate{IPAddresses: []net.IP{net.ParseIP(address)}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}},
		&key.PublicKey)
	if err != nil {
		tb.Fatal(err)
	}
	listener, err := (&net.ListenConfig{}).Listen(tb.Context(), "tcp", net.JoinHostPort(address, "0"))
	if err != nil {
		tb.Fatal(err)
	}
	d := &Directory{URL: "https://" + listener.Addr().String(), CA: ca.PEM(), key: key}
	server := &httptest.Server{
		Listener: listener, Config: &http.Server{Handler: d, ErrorLog: log.New(io.Discard, "", 0)}, // a browser first tries without trusting the CA
		TLS: &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: key}}},
	}
	server.StartTLS()
	tb.Cleanup(server.Close)
	return d
}

// ServeHTTP answers what verifiers and clients ask.
func (d *Directory) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	switch strings.TrimPrefix(r.URL.Path, keycloakPrefix) {
	case "/.well-known/openid-configuration":
		d.logins.mu.Lock()
		defer d.logins.mu.Unlock()
		_ = json.NewEncoder(w).Encode(d.logins.client.Product.discovery(d.URL))
	case "/authorize":
		d.authorize(w, r)
	case "/token":
		d.trade(w, r)
	case "/logout":
		d.logout(w, r)
	case "/keys":
		point, err := d.key.PublicKey.Bytes() // 4, x, y
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		_, _ = fmt.Fprintf(w, `{"keys":[{"kty":"EC","crv":"P-256","use":"sig","alg":"ES256","kid":"1","x":%q,"y":%q}]}`, encode(point[1:33]), encode(point[33:]))
	default:
		http.NotFound(w, r)
	}
}

// Token signs the claims, whatever they say.
func (d *Directory) Token(tb testing.TB, claims map[string]any) string {
	tb.Helper()
	token, err := d.sign(claims)
	if err != nil {
		tb.Fatal(err)
	}
	return token
}

func (d *Directory) sign(claims map[string]any) (string, error) {
	body, err := json.Marshal(claims)
	if err != nil {
		return "", err
	}
	text := encode([]byte(`{"alg":"ES256","kid":"1","typ":"JWT"}`)) + "." + encode(body)
	hash := sha256.Sum256([]byte(text))
	r, s, err := ecdsa.Sign(rand.Reader, d.key, hash[:])
	if err != nil {
		return "", err
	}
	return text + "." + encode(slices.Concat(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32)))), nil
}

func encode(data []byte) string { return base64.RawURLEncoding.EncodeToString(data) }
