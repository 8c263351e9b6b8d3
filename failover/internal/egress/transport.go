// Package egress makes the HTTP transport with which plan steps and notices leave the hub.
package egress

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"time"

	"golang.org/x/net/http/httpproxy"
)

// lookupTimeout keeps a resolver that drops queries for external names from using up a step's timeout.
const lookupTimeout = time.Second

// Transport sends https requests through the proxy that HTTPS_PROXY and NO_PROXY name, and all
// others directly. It ignores HTTP_PROXY: a proxy resolves names itself, so a plain request could
// reach a server that the dialer refuses, such as a cloud's metadata service.
type Transport struct {
	direct, proxied *http.Transport
	dialer          *net.Dialer
	proxyFor        func(*url.URL) (*url.URL, error)
	lookup          func(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// New returns a Transport that refuses the servers which dialer.Control refuses. The proxy's own
// address is not restricted, because the hub's administrator has chosen it.
func New(config *tls.Config, dialer *net.Dialer) *Transport {
	environment := httpproxy.FromEnvironment()
	environment.HTTPProxy = ""
	t := &Transport{dialer: dialer, proxyFor: environment.ProxyFunc(), lookup: net.DefaultResolver.LookupNetIP}
	t.direct = &http.Transport{TLSClientConfig: config, DialContext: dialer.DialContext, IdleConnTimeout: time.Minute}
	t.proxied = &http.Transport{TLSClientConfig: config, IdleConnTimeout: time.Minute,
		Proxy: func(r *http.Request) (*url.URL, error) { return t.proxyFor(r.URL) }}
	return t
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if proxy, err := t.proxyFor(r.URL); err == nil && proxy == nil {
		return t.direct.RoundTrip(r)
	}
	if err := t.authorize(r.Context(), r.URL); err != nil {
		if r.Body != nil {
			_ = r.Body.Close() // A RoundTripper must close the body; the refusal is the error to report.
		}
		return nil, err
	}
	return t.proxied.RoundTrip(r)
}

// CloseIdleConnections closes the connections that no request uses.
func (t *Transport) CloseIdleConnections() {
	t.direct.CloseIdleConnections()
	t.proxied.CloseIdleConnections()
}

// numericHost matches what inet_aton reads as an IPv4 address, such as 2130706433 or 0x7f.1.
var numericHost = regexp.MustCompile(`(?i)(^|\.)(\d+|0x[0-9a-f]*)\.?$`)

// authorize applies the dialer's restrictions to each address of a server behind the proxy. A name
// that the hub cannot resolve is allowed, because many networks resolve external names only in the proxy.
func (t *Transport) authorize(ctx context.Context, server *url.URL) error {
	if t.dialer.Control == nil {
		return nil
	}
	host, port := server.Hostname(), server.Port()
	if port == "" {
		port = "443"
	}
	literal, err := netip.ParseAddr(host)
	addresses := []netip.Addr{literal}
	if err != nil {
		if numericHost.MatchString(host) {
			return fmt.Errorf("%q is neither a host name nor an IP address in standard notation", host)
		}
		ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
		defer cancel()
		addresses, _ = t.lookup(ctx, "ip", host)
	}
	for _, address := range addresses {
		if err := t.dialer.Control("tcp", net.JoinHostPort(address.Unmap().String(), port), nil); err != nil {
			return err
		}
	}
	return nil
}
