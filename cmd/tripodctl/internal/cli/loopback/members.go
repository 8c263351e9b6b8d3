package loopback

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"tripod.dev/tripod/hub/api/consoledoor"
)

const (
	// connectWithin is how long a member may take to accept a connection.
	connectWithin = 5 * time.Second
	// answerWithin is how long the fastest member may take to answer. A browser does not ask for
	// a style sheet twice, so a busy machine gets its time.
	answerWithin = 30 * time.Second
)

// members are those that the person has named, and those that the hub has named since.
type members struct {
	// nobody has no login.
	nobody http.RoundTripper

	mu    sync.Mutex
	known []string
}

func (m *members) list() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.known)
}

// find asks all members at once and returns the first that answers: a center without power
// costs no time.
func (m *members) find(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	type outcome struct {
		member string
		err    error
	}
	all := m.list()
	outcomes := make(chan outcome, len(all))
	for _, member := range all {
		asking.Go(func() { outcomes <- outcome{member, m.learnFrom(ctx, member)} })
	}
	var failed []error
	for range all {
		o := <-outcomes
		if o.err == nil {
			return o.member, nil
		}
		failed = append(failed, o.err)
	}
	return "", fmt.Errorf("no hub member serves the console: %w", errors.Join(failed...))
}

func (m *members) learnFrom(ctx context.Context, member string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+member+consoledoor.Path, nil)
	if err != nil {
		return err
	}
	response, err := m.nobody.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("%s: %w", member, err)
	}
	defer func() { _ = response.Body.Close() }() // it was read only
	var doors consoledoor.Doors
	if response.StatusCode != http.StatusOK || json.NewDecoder(io.LimitReader(response.Body, 1<<20)).Decode(&doors) != nil {
		return fmt.Errorf("hub member %s returned an unexpected response (HTTP status %s), probably because its version is too old. Upgrade the hub",
			member, response.Status)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, prefix := range doors.Prefixes {
		if other := strings.TrimPrefix(prefix, "https://"); !slices.Contains(m.known, other) {
			m.known = append(m.known, other)
		}
	}
	return nil
}
