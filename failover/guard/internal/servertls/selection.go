package servertls

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"tripod.dev/tripod/hub/api/textfile"
	"tripod.dev/tripod/internal/dbtls"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// pair is a certificate chain with its key.
type pair struct {
	text  []byte
	chain []*x509.Certificate
}

// parsePair returns nil unless text holds a certificate and its key.
func parsePair(text []byte) *pair {
	chain, err := dbtls.Decode(string(text))
	if _, mismatch := tls.X509KeyPair(text, text); err != nil || mismatch != nil {
		return nil
	}
	return &pair{text, chain}
}

// ReadPair returns the content of both files as one text, if the key matches the certificate.
func ReadPair(certificateFile, keyFile string) ([]byte, error) {
	certificate, err := textfile.Read(certificateFile)
	key, keyErr := textfile.Read(keyFile)
	if err := errors.Join(err, keyErr); err != nil {
		return nil, err
	}
	if _, err := tls.X509KeyPair(certificate, key); err != nil {
		return nil, err
	}
	return slices.Concat(certificate, []byte("\n"), key), nil
}

// readCustom returns neither a pair nor an error if the user has mounted nothing.
func readCustom(directory string) (*pair, error) {
	certificateFile, keyFile := filepath.Join(directory, "tls.crt"), filepath.Join(directory, "tls.key")
	if directory == "" || isMissing(certificateFile) && isMissing(keyFile) {
		return nil, nil
	}
	text, err := ReadPair(certificateFile, keyFile)
	if err != nil {
		return nil, fmt.Errorf("the TLS certificate in directory %s cannot be used: %w", directory, err)
	}
	return parsePair(text), nil
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// selection decides which certificate a replica presents. Each pair may be nil.
type selection struct {
	material      dbtls.Material
	now           time.Time
	custom, inUse *pair
	customError   error
}

// choose returns nil if the replica needs a self-signed certificate. refusal says why the result is not the user's certificate.
func (s selection) choose() (_ *pair, refusal error) {
	issued := parsePair([]byte(s.material.Chain + s.material.Key))
	// previous is the last usable certificate of a user who still mounts one.
	var previous *pair
	switch {
	case s.inUse == nil:
	case dbtls.IsManaged(s.inUse.chain[0]):
		issued = cmp.Or(issued, s.inUse)
	case s.custom != nil || s.customError != nil:
		previous = s.inUse
	}
	if s.material.Phase == dbtls.PhaseVerifying {
		// The other replicas would refuse an untrusted certificate, and a failover to this one would leave it without standbys.
		for _, p := range []*pair{s.custom, previous, issued, s.inUse} {
			if p != nil && s.verify(p) == nil {
				return p, s.whyNotCustom()
			}
		}
	}
	return cmp.Or(s.custom, previous, issued), s.customError
}

func (s selection) whyNotCustom() error {
	if s.custom == nil {
		return s.customError
	}
	if err := s.verify(s.custom); err != nil {
		return fmt.Errorf("the database does not present the mounted certificate, because %w", err)
	}
	return nil
}

// verify returns an error whose text does not change with the time, because each new text is a write in the hub.
func (s selection) verify(p *pair) error {
	err := dbtls.Trust{CA: s.material.CABundle}.Verify(p.chain, s.material.Host, s.now)
	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](err)
	switch {
	case err == nil:
		return nil
	case isInvalid && invalid.Reason == x509.Expired:
		return errors.New("it or its CA has expired, or is not valid yet. Renew it, and check the node's clock")
	case errors.As(err, new(x509.HostnameError)):
		return fmt.Errorf("it does not include the member's address %s. Add that name to it", s.material.Host)
	}
	return errors.New("no trusted CA has issued it for a server. Add its root CA to the Dataset's spec.tls.caBundle, and its intermediate CAs to tls.crt")
}

func (s selection) describe(p *pair, refusal error) *agentv1.ServerCertificate {
	untrusted := s.verify(p)
	report := &agentv1.ServerCertificate{Phase: s.material.Phase, Revision: s.material.Revision, Trusted: untrusted == nil,
		NotAfterUnix: p.chain[0].NotAfter.Unix()}
	switch {
	case refusal != nil:
		report.Problem = refusal.Error()
	case untrusted != nil && s.material.Revision != "":
		report.Problem = "the other replicas cannot verify the database's certificate, because " + untrusted.Error()
	}
	return report
}
