package proof

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strings"
)

// UserAgent identifies probes in access logs.
const UserAgent = "tripod-route-probe"

// maxBody limits how much of a response is read before its connection is closed.
const maxBody = 4096

// Probe is one request to one gateway pod, and the response that proves a route. Equal probes share one result.
type Probe struct {
	// Pod identifies the pod. A replacement pod at the same address must have another value.
	Pod     string
	Address netip.AddrPort
	// ServerName selects TLS and is sent as SNI. The probe tests the route, so it does not verify the pod's certificate.
	ServerName string
	// ClientCertificate is optional, and is compared by pointer.
	ClientCertificate *tls.Certificate
	Host, Path        string
	// GRPC sends a gRPC call over HTTP/2 instead of a GET request.
	GRPC bool

	// The response header Header must contain Token or, if Absent is set, must not contain it.
	Header, Token string
	Absent        bool
	// Status is the required status code. 0 accepts any.
	Status int
	// StatusBelow, unless it is 0, must be greater than the status code.
	StatusBelow int
}

// transport connects for each attempt. A gateway selects its TLS configuration once for each connection,
// so a connection from before a listener was configured would never see the route.
func (p Probe) transport() *http.Transport {
	config := &tls.Config{ServerName: p.ServerName, InsecureSkipVerify: true}
	if p.ClientCertificate != nil {
		config.Certificates = []tls.Certificate{*p.ClientCertificate}
	}
	protocols := &http.Protocols{}
	protocols.SetHTTP1(!p.GRPC)
	protocols.SetHTTP2(p.GRPC)
	protocols.SetUnencryptedHTTP2(p.GRPC)
	return &http.Transport{TLSClientConfig: config, Protocols: protocols, TLSHandshakeTimeout: probeTimeout, DisableKeepAlives: true}
}

// send returns nil if the response is the expected one. It follows no redirect and uses no proxy.
func (p Probe) send(ctx context.Context, transport *http.Transport) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.Address.String()+p.Path, nil)
	if err != nil {
		return err
	}
	request.Host = p.Host
	request.Header.Set("User-Agent", UserAgent)
	if p.ServerName != "" {
		request.URL.Scheme = "https"
	}
	if p.GRPC {
		request.Method = http.MethodPost
		request.Header.Set("Content-Type", "application/grpc")
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		transport.CloseIdleConnections() // This also cancels a dial that has outlived the request.
		return err
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, maxBody)
	wrongStatus := p.Status != 0 && p.Status != response.StatusCode || p.StatusBelow != 0 && response.StatusCode >= p.StatusBelow
	if strings.Contains(response.Header.Get(p.Header), p.Token) == p.Absent || wrongStatus {
		return &UnexpectedResponse{Host: p.Host, Path: p.Path, Status: response.StatusCode}
	}
	return nil
}

// UnexpectedResponse is the error of a probe whose response has the wrong status or lacks the token.
type UnexpectedResponse struct {
	Host, Path string
	Status     int
}

func (e *UnexpectedResponse) Error() string {
	return fmt.Sprintf("%s%s returned status %d, which did not come from the current route", e.Host, e.Path, e.Status)
}
