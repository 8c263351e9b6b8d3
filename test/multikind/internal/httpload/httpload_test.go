package httpload

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"
)

func TestARequestOnADroppedConnectionFailsAndIsNotRepeated(t *testing.T) {
	var calls atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		switch calls.Add(1) {
		case 2:
			panic(http.ErrAbortHandler)
		case 3:
			w.WriteHeader(http.StatusBadGateway)
		}
		io.WriteString(w, `{"node":"north-1"}`)
	}))
	defer server.Close()
	results := Request{Address: server.Listener.Addr().String()}.Send(t.Context(), 4)
	if len(results.Failed()) != 2 || results.ByNode()["north-1"] != 2 || calls.Load() != 4 {
		t.Errorf("the server received %d requests, and the results are %+v; want 4 requests, of which 2 failed", calls.Load(), results)
	}
}

func TestAPauseThatHasNotEndedCounts(t *testing.T) {
	at := func(second int64, err error) Result {
		return Result{Sent: time.Unix(second, 0), Done: time.Unix(second, 0), Err: err}
	}
	refused := errors.New("refused")
	results := Results{at(0, nil), at(1, refused), at(2, nil), at(4, refused), at(5, refused)}
	if ended, open := results[:3].LongestPause(), results.LongestPause(); ended != 2*time.Second || open != 3*time.Second {
		t.Errorf("the longest pauses are %s and %s, want 2s and 3s", ended, open)
	}
}
