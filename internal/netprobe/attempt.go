// Package netprobe has what health checks share: one attempt over TCP or HTTP, and the counting of consecutive results.
// Each caller decides which addresses it may probe.
package netprobe

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"time"
)

const maxHeaderBytes = 64 << 10

// TCP opens a connection, sends nothing, and closes it. With a timeout of 0, only ctx limits the attempt.
func TCP(ctx context.Context, address string, timeout time.Duration) error {
	conn, err := (&net.Dialer{Timeout: timeout}).DialContext(ctx, "tcp", address)
	if err == nil {
		_ = conn.Close() // The connection was accepted, whatever Close returns.
	}
	return err
}

// HTTP sends a request on a new connection, and returns the response's status without reading its body. It uses no proxy
// and follows no redirect. If address is not empty, it connects there instead of to the host of the URL. trust may be nil.
func HTTP(request *http.Request, address string, trust *tls.Config) (status int, err error) {
	transport := &http.Transport{TLSClientConfig: trust, DisableKeepAlives: true, MaxResponseHeaderBytes: maxHeaderBytes}
	defer transport.CloseIdleConnections() // This also cancels a dial that has outlived the request.
	if address != "" {
		transport.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, address)
		}
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return 0, err
	}
	_ = response.Body.Close()
	return response.StatusCode, nil
}
