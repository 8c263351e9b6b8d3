package tracing

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"tripod.dev/tripod/hub/api/textfile"
)

const million = 1_000_000

// Config is the part tracing of hub.yaml.
type Config struct {
	// Endpoint receives OTLP over gRPC: https://HOST:PORT, or http://HOST:PORT without TLS.
	// Empty makes no traces.
	Endpoint string `json:"endpoint,omitempty"`
	// CAFile has the authorities of an https endpoint; empty is the system's.
	CAFile string `json:"caFile,omitempty"`
	// RequestsPerMillion are traced of those whose caller has not decided.
	RequestsPerMillion int `json:"requestsPerMillion,omitempty"`
}

// Validate names every field that is wrong and how to mend it.
func (c Config) Validate() error {
	if c == (Config{}) {
		return nil
	}
	var wrong []error
	if u, err := c.url(); err != nil {
		wrong = append(wrong, err)
	} else if u.Scheme == "http" && c.CAFile != "" {
		wrong = append(wrong, errors.New("tracing.caFile is set, but tracing.endpoint is an address without TLS. Use an https:// endpoint, "+
			"or remove tracing.caFile"))
	}
	if c.RequestsPerMillion < 0 || c.RequestsPerMillion > million {
		wrong = append(wrong, fmt.Errorf("tracing.requestsPerMillion is %d, but this sampling rate must be between 0 and %d", c.RequestsPerMillion, million))
	}
	return errors.Join(wrong...)
}

func (c Config) url() (*url.URL, error) {
	u, err := url.Parse(c.Endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.Port() == "" || u.User != nil ||
		strings.Trim(u.RequestURI(), "/") != "" {
		// The value is not shown: it may hold a password.
		return nil, errors.New(
			"tracing.endpoint must be https://HOST:PORT or http://HOST:PORT of an OTLP/gRPC receiver, usually on port 4317, without a path or a user")
	}
	return u, nil
}

func (c Config) credentials(scheme string) (credentials.TransportCredentials, error) {
	if scheme == "http" {
		return insecure.NewCredentials(), nil
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if c.CAFile != "" {
		pem, err := textfile.Read(c.CAFile)
		if err != nil {
			return nil, fmt.Errorf("cannot read tracing.caFile: %w", err)
		}
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("tracing.caFile %s contains no certificate. The file must contain the CA certificate of the trace collector in PEM format",
				c.CAFile)
		}
	}
	return credentials.NewTLS(config), nil
}
