package httpload

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"
)

// Load sends requests at a constant rate, whether or not earlier ones have been answered.
type Load struct {
	stop       context.CancelFunc
	running    sync.WaitGroup
	transports []*http.Transport

	mu      sync.Mutex
	results Results
}

// Start sends the requests in turn, perSecond in total, until Stop is called.
func Start(ctx context.Context, perSecond int, requests ...Request) *Load {
	sending, stop := context.WithCancel(ctx)
	l := &Load{stop: stop}
	for _, r := range requests {
		l.transports = append(l.transports, r.transport())
	}
	l.running.Go(func() {
		// Unlike a ticker, a schedule makes up for the time in which this process was not running.
		for n, start := 0, time.Now(); sending.Err() == nil; n++ {
			select {
			case <-sending.Done():
			case <-time.After(time.Until(start.Add(time.Duration(n) * time.Second / time.Duration(perSecond)))):
				i := n % len(requests)
				l.running.Go(func() { l.record(requests[i].send(ctx, l.transports[i])) })
			}
		}
	})
	return l
}

func (l *Load) record(result Result) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.results = append(l.results, result)
}

// Results returns the requests that have ended so far.
func (l *Load) Results() Results {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.results)
}

// Stop waits for the outstanding requests and returns all results. It may be called again.
func (l *Load) Stop() Results {
	l.stop()
	l.running.Wait()
	for _, transport := range l.transports {
		transport.CloseIdleConnections()
	}
	return l.Results()
}
