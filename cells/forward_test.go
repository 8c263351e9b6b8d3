package cells_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"tripod.dev/tripod/cells"
)

var errClosed, errReadOnly = &pgconn.PgError{Code: cells.CodeSlotClosed}, &pgconn.PgError{Code: "25006"}

func ownedBy(cell string, epoch int) error {
	return fmt.Errorf("wrapped: %w", &pgconn.PgError{Code: cells.CodeWrongCell, Detail: fmt.Sprintf(`{"slot":7,"cell":%q,"epoch":%d}`, cell, epoch)})
}

// scriptedCells is one server that acts as the gateway and as every cell. Each transaction has the next result, or
// succeeds if none is left.
type scriptedCells struct {
	cells.Forwarder

	mu      sync.Mutex
	results []error
	visited string
}

func startCells(t *testing.T, results ...error) *scriptedCells {
	s := &scriptedCells{Forwarder: cells.Forwarder{Cell: "a", MaxBodyBytes: 8}, results: results}
	server := httptest.NewServer(s.Handler(s.serve))
	t.Cleanup(server.Close)
	s.Gateway = &url.URL{Scheme: "http", Host: server.Listener.Addr().String()}
	return s
}

func (s *scriptedCells) serve(w http.ResponseWriter, r *http.Request) error {
	body, err := io.ReadAll(r.Body)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.visited += r.Header.Get(cells.HeaderCell); len(s.results) > 0 {
		err, s.results = s.results[0], s.results[1:]
	}
	if errors.Is(err, http.ErrAbortHandler) {
		panic(err)
	}
	if err == nil {
		fmt.Fprintf(w, "%s%s %s %s", r.Host, r.URL.RequestURI(), r.Header.Get("X-Forwarded-For"), body)
	}
	return err
}

// expect sends a request to cell a, and compares the status and the cells of all transactions so far.
func (s *scriptedCells) expect(t *testing.T, body, want string) {
	t.Helper()
	r, w := httptest.NewRequest(http.MethodPost, "http://api.test/a%2Fb?c=d", strings.NewReader(body)), httptest.NewRecorder()
	r.Header = http.Header{cells.HeaderCell: {"a"}, "X-Forwarded-For": {"192.0.2.1"}, "Idempotency-Key": {"1"}}
	s.Handler(s.serve).ServeHTTP(w, r)
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := fmt.Sprint(w.Code, " ", s.visited); got != want || w.Code == http.StatusOK && w.Body.String() != "api.test/a%2Fb?c=d 192.0.2.1 "+body {
		t.Errorf("got %q with the body %q, want %q", got, w.Body, want)
	}
}

func TestHandler(t *testing.T) {
	for name, test := range map[string]struct {
		results []error
		want    string
	}{
		"the owner serves a request":              {nil, "200 a"},
		"a request waits for a move":              {[]error{errClosed, errClosed, ownedBy("b", 3), errClosed}, "200 aaabb"},
		"a receiver waits for the sender's map":   {[]error{ownedBy("b", 3), ownedBy("a", 1)}, "200 abb"},
		"the sender tries a newer owner":          {[]error{ownedBy("b", 1), ownedBy("c", 3)}, "200 abc"},
		"the newer owner can be the sender":       {[]error{ownedBy("b", 1), ownedBy("a", 3), ownedBy("b", 1)}, "200 abaa"},
		"a misrouted request does not loop":       {[]error{ownedBy("b", 1), ownedBy("b", 1)}, "421 ab"},
		"the number of owners is limited":         {[]error{ownedBy("b", 1), ownedBy("c", 2), ownedBy("d", 3), ownedBy("e", 4)}, "421 abcd"},
		"a standby forwards to its primary":       {[]error{errReadOnly}, "200 aa"},
		"a standby does not forward again":        {[]error{errReadOnly, errReadOnly}, "503 aa"},
		"another database error is not retried":   {[]error{ownedBy("b", 1), &pgconn.PgError{Code: "40001"}}, "500 ab"},
		"a refusal without an owner is temporary": {[]error{&pgconn.PgError{Code: cells.CodeWrongCell}}, "503 a"},
	} {
		t.Run(name, func(t *testing.T) { startCells(t, test.results...).expect(t, "body", test.want) })
	}
}

func TestARequestThatMayHaveRunIsNotRepeated(t *testing.T) {
	for _, body := range []string{"body", ""} {
		s := startCells(t, ownedBy("b", 1), nil, ownedBy("b", 1), http.ErrAbortHandler)
		s.expect(t, body, "200 ab") // net/http repeats requests only on a reused connection.
		s.expect(t, body, "502 abab")
	}
}

func TestTheBodyAndTheWaitAreLimited(t *testing.T) {
	s := startCells(t, errClosed)
	s.expect(t, "123456789", "413 ")
	s.MaxWait = -1
	s.expect(t, "12345678", "503 a")
}

func TestRetryEndsAtItsLimitOrWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		for _, want := range []time.Duration{2 * time.Second, time.Second} {
			start := time.Now()
			if err := cells.Retry(ctx, 2*time.Second, func() error { return errClosed }); !errors.Is(err, errClosed) || time.Since(start) != want {
				t.Errorf("got %v after %s, want the refusal after %s", err, time.Since(start), want)
			}
		}
	})
}
