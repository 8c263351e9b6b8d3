package prober

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	lossSamples = 10
	// lossTimeout is below TCP's first retransmission after one second (RFC 6298), which would hide a lost packet.
	lossTimeout = 900 * time.Millisecond
	// maxEchoBytes fits any IP address.
	maxEchoBytes = 64
)

var errDenied = errors.New("the InspectionPolicy does not allow this destination")

// observation is what one probe has measured.
type observation struct {
	err         error
	latencies   []time.Duration
	lossPercent *int32
	// certificate is the server certificate that expires first.
	certificate *x509.Certificate
	source      netip.Addr
}

// probe probes one address once.
type probe struct {
	Target
	rules     Rules
	resolver  *net.Resolver
	timeout   time.Duration
	passwords string

	mu       sync.Mutex // http.Transport dials in goroutines that can outlive the request.
	observed observation
}

func (p *probe) record(change func(*observation)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.observed)
}

func (p *probe) run(ctx context.Context, address string) observation {
	err := p.contact(ctx, address)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.observed.err = err
	return p.observed
}

func (p *probe) contact(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	if p.Probe == v1alpha1.InspectDNS {
		return p.lookup(ctx, address)
	}
	if p.Account != nil {
		return p.signIn(ctx, address)
	}
	u, err := ParseURL(address)
	if err != nil {
		return err
	}
	if IsHTTP(u) {
		return p.get(ctx, u)
	}
	conn, err := p.dial(ctx, "tcp", u.Host)
	if err != nil {
		return err
	}
	defer conn.Close()
	if u.Scheme == "tls" {
		// A server that requires a client certificate aborts the handshake after it has presented its own.
		if _, wantsCertificate, err := p.handshake(ctx, conn, cmp.Or(p.ServerName, u.Hostname())); !wantsCertificate {
			return err
		}
	}
	if p.MeasureLoss {
		p.measureLoss(ctx, conn.RemoteAddr().String())
	}
	return nil
}

func (p *probe) lookup(ctx context.Context, host string) error {
	start := time.Now()
	if _, err := p.resolver.LookupNetIP(ctx, "ip", host); err != nil {
		return err
	}
	p.record(func(o *observation) { o.latencies = append(o.latencies, time.Since(start)) })
	return nil
}

// dial makes every connection of a probe. Control sees the address that the kernel will connect to, so neither a DNS
// record nor a redirect can lead to a destination that the rules deny.
func (p *probe) dial(ctx context.Context, network, address string) (net.Conn, error) {
	var start time.Time
	dialer := net.Dialer{
		Resolver:      p.resolver,
		FallbackDelay: -1,                // The addresses are tried one at a time.
		Timeout:       p.timeout * 4 / 5, // The dialer's error names the cause, and that of an expired HTTP request does not.
		Control: func(_, resolved string, _ syscall.RawConn) error {
			if destination, err := netip.ParseAddrPort(resolved); err != nil || !p.rules.allow(destination) {
				return errDenied
			}
			start = time.Now()
			return nil
		},
	}
	conn, err := dialer.DialContext(ctx, network, address)
	if err == nil {
		p.record(func(o *observation) { o.latencies = append(o.latencies, time.Since(start)) })
	}
	return conn, err
}

func (p *probe) measureLoss(ctx context.Context, address string) {
	ctx, cancel := context.WithTimeout(ctx, lossTimeout)
	defer cancel()
	errs := concurrently(slices.Repeat([]string{address}, lossSamples), func(address string) error {
		conn, err := p.dial(ctx, "tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	lost := len(slices.DeleteFunc(errs, func(err error) bool { return err == nil }))
	p.record(func(o *observation) { o.lossPercent = new(int32(100 * lost / lossSamples)) })
}

// handshake also reports whether a server with an acceptable certificate has asked for a client certificate.
func (p *probe) handshake(ctx context.Context, conn net.Conn, host string) (_ *tls.Conn, wantsCertificate bool, _ error) {
	client := tls.Client(conn, &tls.Config{
		ServerName:         host,
		InsecureSkipVerify: true, // VerifyConnection replaces the default verification.
		VerifyConnection:   func(state tls.ConnectionState) error { return p.verifyCertificate(host, state.PeerCertificates) },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			wantsCertificate = true
			return &tls.Certificate{}, nil
		},
	})
	err := client.HandshakeContext(ctx)
	return client, wantsCertificate, err
}

// verifyCertificate accepts any issuer unless the target has a CA bundle. The prober does not know the application's
// trust store, and sends nothing confidential.
func (p *probe) verifyCertificate(host string, chain []*x509.Certificate) error {
	leaf := chain[0]
	p.record(func(o *observation) {
		if o.certificate == nil || leaf.NotAfter.Before(o.certificate.NotAfter) {
			o.certificate = leaf
		}
	})
	options := x509.VerifyOptions{DNSName: host, Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	options.Roots.AppendCertsFromPEM([]byte(p.CABundle))
	if p.CABundle == "" {
		options.Roots.AddCert(leaf)
	}
	for _, certificate := range chain[1:] {
		options.Intermediates.AddCert(certificate)
	}
	if _, err := leaf.Verify(options); err != nil {
		return &tls.CertificateVerificationError{Err: err}
	}
	return nil
}

func (p *probe) dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout) // http.Transport removes the request's deadline.
	defer cancel()
	conn, err := p.dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	host, _, _ := net.SplitHostPort(address) // The dialer has accepted the address.
	client, _, err := p.handshake(ctx, conn, host)
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return client, nil
}

// get uses no proxy, because a proxy would resolve names where the rules do not apply.
func (p *probe) get(ctx context.Context, u *url.URL) error {
	transport := &http.Transport{DialContext: p.dial, DialTLSContext: p.dialTLS, DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10}
	defer transport.CloseIdleConnections()
	request := &http.Request{Method: http.MethodGet, URL: u, Header: http.Header{"User-Agent": {"tripod-prober"}}}
	response, err := (&http.Client{Transport: transport}).Do(request.WithContext(ctx))
	if err != nil {
		return errors.Unwrap(err) // The url.Error only repeats the URL.
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusBadRequest {
		return fmt.Errorf("the server returned HTTP status %d", response.StatusCode)
	}
	if p.Probe != v1alpha1.InspectEgress {
		return nil
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxEchoBytes))
	if err != nil {
		return err
	}
	source, err := netip.ParseAddr(strings.TrimSpace(string(body)))
	if err != nil {
		return errors.New("the echo service did not return an IP address as plain text") // The parser's error would disclose the body.
	}
	p.record(func(o *observation) { o.source = source.Unmap().WithZone("") })
	return nil
}
