package netcheck

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"time"

	"tripod.dev/tripod/internal/netprobe"
)

const requestTimeout = 5 * time.Second

// Probe sends GET requests until one has a status from 200 to 299, or timeout has passed. host replaces the URL's host in
// the request, unless it is empty. Like the hub's probe, it follows no redirect and reads no body.
func Probe(ctx context.Context, url, host string, timeout time.Duration) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	request.Host = host
	// The peer is a pod that the drill has just created in an isolated namespace, and the request has no credentials.
	trust := &tls.Config{ServerName: host, InsecureSkipVerify: true}
	return retryFor(ctx, timeout, func() error {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		status, err := netprobe.HTTP(request.WithContext(ctx), "", trust)
		if err == nil && status/100 != 2 {
			err = fmt.Errorf("GET %s returned the status %d", request.URL.Path, status)
		}
		return err
	})
}
