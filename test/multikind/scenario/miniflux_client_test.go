package scenario

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
)

const feedsHost, feedsPort = "web.feeds.example.test", "31280"

// feedsClient writes through Miniflux's HTTP API five times a second, and resolves the name for each request.
type feedsClient struct {
	resolver, token string

	mu sync.Mutex
	// acknowledged is the journal: the time of each successful response.
	acknowledged []time.Time
}

func (c *feedsClient) post(ctx context.Context, path, body string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	reply, err := dns.ExchangeContext(ctx, new(dns.Msg).SetQuestion(feedsHost+".", dns.TypeA), c.resolver)
	if err != nil || len(reply.Answer) == 0 {
		return nil, fmt.Errorf("%s has no address: %w", feedsHost, err)
	}
	url := "http://" + net.JoinHostPort(reply.Answer[0].(*dns.A).A.String(), feedsPort) + path
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if request.Header.Set("X-Auth-Token", c.token); c.token == "" {
		request.SetBasicAuth("admin", "demo-only")
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusCreated {
		return nil, fmt.Errorf("%s: %s", response.Status, text)
	}
	return text, err
}

// startFeedsClient uses an API key, because checking a password for each request would keep Miniflux busy.
func (f *Fleet) startFeedsClient(t *testing.T) *feedsClient {
	c := &feedsClient{resolver: f.Resolvers()[len(f.Resolvers())-1]}
	noError(t, f.await(t.Context(), time.Minute, "Miniflux issues an API key", func(ctx context.Context) (string, error) {
		var key struct{ Token string }
		text, err := c.post(ctx, "/v1/api-keys", fmt.Sprintf(`{"description": "%d"}`, time.Now().UnixNano()))
		if err == nil {
			err = json.Unmarshal(text, &key)
		}
		c.token = key.Token
		return "", err
	}))
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for ticks := time.Tick(200 * time.Millisecond); t.Context().Err() == nil; {
			at := <-ticks
			running.Go(func() {
				if _, err := c.post(t.Context(), "/v1/categories", fmt.Sprintf(`{"title": "%d"}`, at.UnixNano())); err == nil {
					c.mu.Lock()
					defer c.mu.Unlock()
					c.acknowledged = append(c.acknowledged, time.Now())
				}
			})
		}
	})
	return c
}

// outageSince returns the time from the start of the first gap in the journal to the end of the last, and the number of
// writes since then.
func (c *feedsClient) outageSince(since time.Time) (outage time.Duration, writesAfter int) {
	const gap = 1500 * time.Millisecond
	c.mu.Lock()
	defer c.mu.Unlock()
	var start time.Time
	for i := 1; i < len(c.acknowledged); i++ {
		switch before, at := c.acknowledged[i-1], c.acknowledged[i]; {
		case at.Before(since):
		case at.Sub(before) < gap:
			writesAfter++
		default:
			if start.IsZero() {
				start = before
			}
			outage, writesAfter = at.Sub(start), 0
		}
	}
	return outage, writesAfter
}
