// Package prober runs network probes inside a pod, on request of the hub's leader. It has no state, and its only
// credentials are the database passwords that its application declares.
package prober

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	// Port is where a prober pod listens.
	Port = 7081
	// Path accepts GET requests, the only method that agents may send through the API server's pod proxy.
	Path = "/v1/probe"
	// Header carries the signed Request.
	Header = "Tripod-Probe-Request"
)

// Request asks one pod for one round of probes.
type Request struct {
	// PodUID keeps a request from being replayed to a prober in another namespace.
	PodUID     types.UID                     `json:"podUID"`
	Allow      Rules                         `json:"allow"`
	Thresholds v1alpha1.InspectionThresholds `json:"thresholds"`
	Targets    []Target                      `json:"targets"`
}

// Target is one probe.
type Target struct {
	Probe v1alpha1.InspectionProbe `json:"probe"`
	Name  string                   `json:"name,omitempty"`
	// Addresses are alternatives, of which the best result counts. They are host names for the probe DNS, and URLs otherwise.
	Addresses []string `json:"addresses"`
	// ServerName replaces the host of a tls URL in the handshake.
	ServerName string `json:"serverName,omitempty"`
	CABundle   string `json:"caBundle,omitempty"`
	// MeasureLoss makes additional connections to a tcp URL. It is only for Tripod's own ports.
	MeasureLoss bool `json:"measureLoss,omitempty"`
	// ExpectedSources are the CIDR ranges that the probe Egress accepts.
	ExpectedSources []string `json:"expectedSources,omitempty"`
	// Account is set for the probe SignIn.
	Account *Account `json:"account,omitempty"`
}

// Response has one result for each target, in the request's order. Its times are those of the node's clock.
type Response struct {
	ReceivedAt time.Time                   `json:"receivedAt"`
	SentAt     time.Time                   `json:"sentAt"`
	Results    []v1alpha1.InspectionResult `json:"results"`
}

// Sign returns the value of Header.
func (r Request) Sign(key ed25519.PrivateKey) string {
	payload, _ := json.Marshal(r) // A Request consists of strings, numbers and booleans.
	return base64.StdEncoding.EncodeToString(append(ed25519.Sign(key, payload), payload...))
}

func verifyRequest(header string, key ed25519.PublicKey) (request Request, _ error) {
	signed, err := base64.StdEncoding.DecodeString(header)
	if err != nil || len(signed) < ed25519.SignatureSize || !ed25519.Verify(key, signed[ed25519.SignatureSize:], signed[:ed25519.SignatureSize]) {
		return request, errors.New("the hub did not sign this request")
	}
	err = json.Unmarshal(signed[ed25519.SignatureSize:], &request)
	return request, err
}

// ParseURL validates the URL of a probe.
func ParseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Hostname() == "" || !slices.Contains([]string{"tcp", "tls", "http", "https"}, u.Scheme):
		return nil, errors.New("the URL must have the form tcp://HOST:PORT, tls://HOST:PORT, http://HOST/PATH or https://HOST/PATH")
	case u.User != nil:
		return nil, errors.New("the URL must not contain credentials")
	case IsHTTP(u) && u.Port() == "":
		return u, nil
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); err != nil || port == 0 {
		return nil, fmt.Errorf("the URL %s needs a port from 1 to 65535", u)
	}
	return u, nil
}

// IsHTTP reports whether a URL has the scheme http or https.
func IsHTTP(u *url.URL) bool { return u.Scheme == "http" || u.Scheme == "https" }
