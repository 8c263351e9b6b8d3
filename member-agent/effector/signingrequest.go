package effector

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"sync"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/internal/dbtls"
)

// ErrCertificateDenied is wrapped by a certificate source if the hub will never sign the request.
var ErrCertificateDenied = errors.New("the hub refused the certificate signing request")

// signingRequest is the latest request for one certificate. A retry repeats it, and so waits for the same object in the hub.
// With a new request for each retry, a hub that signs more slowly than the timeout would sign only abandoned requests.
type signingRequest struct {
	mu           sync.Mutex
	reason       string
	request, key []byte
	signed       bool
}

// submit passes a request in PEM to sign, and returns its key. It makes a new request if the reason has changed, or if the last one was denied.
func (r *signingRequest) submit(identity guard.Identity, reason string, sign func(request []byte) error) (key []byte, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.request == nil || r.reason != reason {
		if r.request, r.key, err = newSigningRequest(identity); err != nil {
			return nil, err
		}
		r.reason = reason
	}
	err = sign(r.request)
	if r.signed = err == nil; errors.Is(err, ErrCertificateDenied) {
		r.request = nil
	}
	return r.key, err
}

// forgetIfSigned is called once the result is stored, so that deleting the Secret replaces the key.
func (r *signingRequest) forgetIfSigned() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.signed {
		r.request, r.key = nil, nil
	}
}

// newSigningRequest returns a request with a guard's subject and its new key, both in PEM.
func newSigningRequest(identity guard.Identity) (request, key []byte, _ error) {
	signer, key, err := dbtls.NewKey()
	if err != nil {
		return nil, nil, err
	}
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{
		Subject: pkix.Name{CommonName: identity.CommonName(), Organization: []string{guard.GuardsOrganization}},
	}, signer)
	if err != nil {
		return nil, nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}), key, nil
}
