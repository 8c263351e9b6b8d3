package celltest

import (
	"time"

	"tripod.dev/tripod/internal/dbtls"
)

// certify gives the server a certificate for its address from a CA of its own, as a Dataset has it.
func (s *Server) certify() {
	caCertificate, caKey, err := dbtls.NewCA("cell", time.Now())
	s.must(err)
	ca, err := dbtls.ParseCA(caCertificate, caKey)
	s.must(err)
	key, keyPEM, err := dbtls.NewKey()
	s.must(err)
	certificate, err := ca.Issue("cell", []string{dbtls.Host(s.Address())}, key.Public(), time.Now())
	s.must(err)
	s.must(s.writeFile(s.Path("data/tls.pem"), append(certificate, keyPEM...)))
	s.must(s.writeFile(s.Path("ca.crt"), caCertificate))
	s.ca = string(caCertificate)
}

// CA returns the certificate of the server's CA in PEM. It is also in the file Path("ca.crt").
func (s *Server) CA() string { return s.ca }
