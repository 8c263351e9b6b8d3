package probe

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// blackboxTimeout is the scrape timeout that the exporter is told. It gives up on a target half a second earlier.
	blackboxTimeout = 1500 * time.Millisecond
	blackboxAtOnce  = 64
	maxBlackboxBody = 64 << 10
)

// blackboxTransport uses no proxy and follows no redirect, so that the hub connects only to what its configuration names.
var blackboxTransport = &http.Transport{MaxIdleConnsPerHost: blackboxAtOnce, IdleConnTimeout: 10 * time.Second}

// Blackbox is a Prometheus blackbox exporter that runs where the clients are.
type Blackbox struct {
	URL *url.URL
	// Module is a TCP module in the exporter's configuration.
	Module string
}

// Probe reports for each ADDRESS:PORT whether the exporter can connect to it.
func (b Blackbox) Probe(ctx context.Context, targets []string) ([]bool, error) {
	reachable := make([]bool, len(targets))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(blackboxAtOnce)
	for i, target := range targets {
		group.Go(func() (err error) {
			reachable[i], err = b.probe(ctx, target)
			return err
		})
	}
	return reachable, group.Wait()
}

func (b Blackbox) probe(ctx context.Context, target string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, blackboxTimeout+timeout/2)
	defer cancel()
	address := b.URL.JoinPath("probe")
	address.RawQuery = url.Values{"module": {b.Module}, "target": {target}}.Encode()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address.String(), nil)
	if err != nil {
		return false, err
	}
	request.Header.Set("X-Prometheus-Scrape-Timeout-Seconds", fmt.Sprint(blackboxTimeout.Seconds()))
	response, err := blackboxTransport.RoundTrip(request)
	if err != nil {
		return false, errors.New("it does not respond") // The details vary, and each change of the message is a write.
	}
	defer func() { _ = response.Body.Close() }() // The result has been read.
	for lines := bufio.NewScanner(io.LimitReader(response.Body, maxBlackboxBody)); lines.Scan(); {
		if line := lines.Text(); line == "probe_success 1" || line == "probe_success 0" {
			return line == "probe_success 1", nil
		}
	}
	return false, fmt.Errorf("its response (HTTP status %d) lacks probe_success; check that it has the module %s", response.StatusCode, b.Module)
}
