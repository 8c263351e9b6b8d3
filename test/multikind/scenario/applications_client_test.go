package scenario

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/errgroup"
)

// webClient uses an application through its DNS name, which it resolves for each request.
type webClient struct {
	host, port, resolver string
	http                 *http.Client
	// address is the last answer. It is used while the name has none, as before the application is protected.
	address atomic.Pointer[string]
	// credential is the header Authorization or X-Auth-Token, or the token of a form.
	credential string

	mu      sync.Mutex
	journal []webWrite
}

// webWrite is a write that the application has acknowledged.
type webWrite struct {
	key        string
	start, end time.Time
}

func (f *Fleet) newWebClient(host, port string) *webClient {
	c := &webClient{host: host, port: port, resolver: f.Resolvers()[len(f.Resolvers())-1]}
	c.address.Store(new(f.address("north-1")))
	jar, _ := cookiejar.New(nil) // It never fails.
	c.http = &http.Client{Jar: jar, Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			if address := c.resolve(ctx); address != "" {
				c.address.Store(&address)
			}
			return (&net.Dialer{Timeout: time.Second}).DialContext(ctx, network, net.JoinHostPort(*c.address.Load(), port))
		}}}
	return c
}

func (c *webClient) resolve(ctx context.Context) string {
	reply, err := dns.ExchangeContext(ctx, new(dns.Msg).SetQuestion(c.host+".", dns.TypeA), c.resolver)
	if err != nil || len(reply.Answer) == 0 {
		return ""
	}
	return reply.Answer[0].(*dns.A).A.String()
}

// call sends a request with headers given as pairs. It stores the response in a *string, and decodes it into any other result.
func (c *webClient) call(ctx context.Context, methodAndPath, body string, result any, headers ...string) error {
	method, path, _ := strings.Cut(methodAndPath, " ")
	request, err := http.NewRequestWithContext(ctx, method, "http://"+net.JoinHostPort(c.host, c.port)+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	for pair := range slices.Chunk(headers, 2) {
		request.Header.Set(pair[0], pair[1])
	}
	response, err := c.http.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode/100 != 2 {
		return errors.Join(fmt.Errorf("%s: %s: %.500s", methodAndPath, response.Status, text), err)
	}
	if plain, is := result.(*string); is {
		*plain = string(text)
	} else if result != nil {
		return json.Unmarshal(text, result)
	}
	return nil
}

// start signs in, and then writes until the test ends. At most four requests are open at once.
func (c *webClient) start(t *testing.T, f *Fleet, api webAPI) {
	noError(t, f.awaitEvery(t.Context(), time.Second, 2*time.Minute, "the client signs in", func(ctx context.Context) (string, error) {
		return "", api.signIn(ctx, c)
	}))
	var running errgroup.Group
	running.SetLimit(5) // The loop is one of them.
	t.Cleanup(func() { _ = running.Wait() })
	running.Go(func() error {
		for ticks := time.Tick(api.period); t.Context().Err() == nil; {
			w := webWrite{start: <-ticks}
			w.key = fmt.Sprint(w.start.UnixMilli())
			running.TryGo(func() error {
				if api.write(t.Context(), c, w.key) == nil {
					c.mu.Lock()
					defer c.mu.Unlock()
					w.end = time.Now()
					c.journal = append(c.journal, w)
				}
				return nil
			})
		}
		return nil
	})
}

// acknowledged returns the journal, in the order of the responses.
func (c *webClient) acknowledged() []webWrite {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.journal)
}

// outageSince returns the time from the start of the first gap in the journal to the end of the last, and the number of
// writes since then. A gap lasts at least 1.5 s.
func (c *webClient) outageSince(since time.Time) (outage time.Duration, writesAfter int) {
	const gap = 1500 * time.Millisecond
	journal := c.acknowledged()
	var start time.Time
	for i := 1; i < len(journal); i++ {
		switch before, at := journal[i-1].end, journal[i].end; {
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

// longestPause returns the longest time without a response that ended after since.
func longestPause(journal []webWrite, since time.Time) (pause time.Duration) {
	for i := 1; i < len(journal); i++ {
		if journal[i].end.After(since) {
			pause = max(pause, journal[i].end.Sub(journal[i-1].end))
		}
	}
	return pause
}
