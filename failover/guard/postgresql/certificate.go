package postgresql

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"time"

	"tripod.dev/tripod/hub/api/textfile"
)

// served has the certificate and the key that PostgreSQL shows. In one file they change together.
func (p *place) served() string { return p.volume.Path("tripod", "tls.pem") }

// serveCertificate puts the certificate of cfg.TLS in force, or the copy's own where there is none.
// A bad pair leaves the one in use, and is named by badCertificate.
func (p *place) serveCertificate() (changed bool, err error) {
	p.serving.Lock()
	defer p.serving.Unlock()
	inUse, _ := os.ReadFile(p.served()) // absent at first
	pair, refusal := readPair(filepath.Join(p.cfg.TLS, "tls.crt"), filepath.Join(p.cfg.TLS, "tls.key"))
	p.badCertificate.Store(nil)
	if p.cfg.TLS != "" && refusal != nil && (exists(p.cfg.TLS, "tls.crt") || exists(p.cfg.TLS, "tls.key")) {
		p.badCertificate.Store(new(fmt.Errorf("the TLS certificate in directory %s cannot be used: %w", p.cfg.TLS, refusal)))
		pair = inUse
	}
	if len(pair) == 0 {
		if pair, err = p.ownCertificate(); err != nil {
			return false, fmt.Errorf("cannot create the database's certificate: %w", err)
		}
	}
	if bytes.Equal(pair, inUse) {
		return false, nil
	}
	return true, p.writeOwned(p.served(), pair, 0o600)
}

func readPair(certFile, keyFile string) ([]byte, error) {
	cert, err := textfile.Read(certFile)
	key, err2 := textfile.Read(keyFile)
	if err := errors.Join(err, err2); err != nil {
		return nil, err
	}
	if _, err := tls.X509KeyPair(cert, key); err != nil {
		return nil, err
	}
	return slices.Concat(cert, []byte("\n"), key), nil
}

// ownCertificate is made once. It is enough for clients that require TLS and verify nothing.
func (p *place) ownCertificate() ([]byte, error) {
	certFile, keyFile := p.volume.Path("tripod", "server.crt"), p.volume.Path("tripod", "server.key")
	if pair, err := readPair(certFile, keyFile); !errors.Is(err, fs.ErrNotExist) {
		return pair, err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	template := &x509.Certificate{
		SerialNumber: big.NewInt(now.UnixNano()), Subject: pkix.Name{CommonName: p.cfg.Cluster},
		NotBefore: now.Add(-time.Hour), NotAfter: now.AddDate(20, 0, 0),
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	if err := p.writeOwned(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600); err != nil {
		return nil, err
	}
	if err := p.writeOwned(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600); err != nil {
		return nil, err
	}
	return readPair(certFile, keyFile)
}
