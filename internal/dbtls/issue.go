// Package dbtls creates and verifies the server certificates of guarded databases. Hub, agent and guard share it.
// Each Dataset has its own CA: see docs/decisions/0071-a-ca-for-each-dataset.md.
package dbtls

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"
)

const (
	// Validity is the lifetime of a replica's certificate. The agent renews it after a third of that time, so a
	// certificate outlasts a hub outage of eight months.
	Validity = 365 * 24 * time.Hour
	// ClockSkew is how long before its creation a certificate becomes valid.
	ClockSkew = time.Hour

	longValidity = 20 * Validity
	organization = "tripod:databases"
	// maxCommonName is the limit of RFC 5280.
	maxCommonName = 64
)

// CA is the certificate authority of one Dataset.
type CA struct {
	Certificate *x509.Certificate
	key         crypto.PrivateKey
}

// NewCA returns the certificate and the key of a new CA, in PEM.
func NewCA(dataset string, now time.Time) (certificate, key []byte, _ error) {
	// OpenSSL looks an issuer up by its subject, so the serial number distinguishes the two CAs of a rotation.
	name := subject(dataset)
	name.SerialNumber = rand.Text()
	return selfSign(&x509.Certificate{Subject: name, KeyUsage: x509.KeyUsageCertSign, BasicConstraintsValid: true, IsCA: true, MaxPathLenZero: true}, now)
}

// ParseCA parses the result of NewCA.
func ParseCA(certificate, key []byte) (*CA, error) {
	pair, err := tls.X509KeyPair(certificate, key)
	if err != nil {
		return nil, err
	}
	return &CA{Certificate: pair.Leaf, key: pair.PrivateKey}, nil
}

// ID identifies the CA. It equals IssuerID of the certificates that the CA issues.
func (ca *CA) ID() string { return hex.EncodeToString(ca.Certificate.SubjectKeyId) }

// IssuerID identifies the CA that has issued a certificate.
func IssuerID(c *x509.Certificate) string { return hex.EncodeToString(c.AuthorityKeyId) }

// Issue returns the server certificate of a cluster's replica, in PEM. names are DNS names and IP addresses.
func (ca *CA) Issue(cluster string, names []string, public crypto.PublicKey, now time.Time) ([]byte, error) {
	template := &x509.Certificate{Subject: subject(cluster), NotBefore: now.Add(-ClockSkew), NotAfter: now.Add(Validity),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, BasicConstraintsValid: true}
	if template.NotAfter.After(ca.Certificate.NotAfter) {
		template.NotAfter = ca.Certificate.NotAfter
	}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.Certificate, public, ca.key)
	if err != nil {
		return nil, fmt.Errorf("cannot issue the database's certificate: %w", err)
	}
	return encodeCertificate(der), nil
}

// SelfSigned returns a certificate and its key in PEM, for a database whose clients verify nothing.
func SelfSigned(name string, now time.Time) (certificate, key []byte, _ error) {
	return selfSign(&x509.Certificate{Subject: pkix.Name{CommonName: name}}, now)
}

// NewKey returns a private key, also in PEM.
func NewKey() (crypto.Signer, []byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot generate a private key: %w", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

// IsManaged reports whether a certificate is the CA of a Dataset, or was issued by one. It verifies nothing.
func IsManaged(c *x509.Certificate) bool { return slices.Contains(c.Issuer.Organization, organization) }

func subject(name string) pkix.Name {
	return pkix.Name{CommonName: name[:min(len(name), maxCommonName)], Organization: []string{organization}}
}

func selfSign(template *x509.Certificate, now time.Time) (certificate, key []byte, _ error) {
	signer, key, err := NewKey()
	if err != nil {
		return nil, nil, err
	}
	template.NotBefore, template.NotAfter = now.Add(-ClockSkew), now.Add(longValidity)
	der, err := x509.CreateCertificate(rand.Reader, template, template, signer.Public(), signer)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot create a self-signed certificate: %w", err)
	}
	return encodeCertificate(der), key, nil
}

func encodeCertificate(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// Encode returns certificates in PEM.
func Encode(certificates ...*x509.Certificate) string {
	var text []byte
	for _, c := range certificates {
		text = append(text, encodeCertificate(c.Raw)...)
	}
	return string(text)
}

// Decode returns the certificates in a PEM text, and skips its other blocks.
func Decode(text string) (certificates []*x509.Certificate, _ error) {
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		certificates = append(certificates, c)
	}
	if len(certificates) == 0 {
		return nil, errors.New("the text contains no PEM certificate")
	}
	return certificates, nil
}
