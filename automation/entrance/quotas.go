package entrance

import (
	"maps"
	"sync"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"

	"tripod.dev/tripod/automation/service"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// What one person may ask of one member.
const (
	callsPerSecond, callsInBurst = 50, 200
	mostWatches                  = 100
)

// quotas are by the person's name.
type quotas struct {
	mu sync.Mutex
	of map[string]*quota
}

type quota struct {
	calls   *rate.Limiter
	watches int
}

// take counts a call; release is called when the call has ended.
func (q *quotas) take(person string, watch bool) (release func(), _ error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	own := q.of[person]
	if own == nil {
		maps.DeleteFunc(q.of, func(_ string, idle *quota) bool { return idle.watches == 0 && idle.calls.Tokens() >= callsInBurst })
		own = &quota{calls: rate.NewLimiter(callsPerSecond, callsInBurst)}
		q.of[person] = own
	}
	switch {
	case !own.calls.Allow():
		return nil, service.Failure(codes.ResourceExhausted, hubv1.ReasonRateLimited,
			"the request was rate limited, because user %s makes more than %d calls a second. Wait, or use a watch instead of polling", person, callsPerSecond)
	case !watch:
		return func() {}, nil
	case own.watches >= mostWatches:
		return nil, service.Failure(codes.ResourceExhausted, hubv1.ReasonTooManyWatches,
			"the hub refused another watch, because user %s has %d watches open on this hub member, which is the limit. Close some of them",
			person, mostWatches)
	}
	own.watches++
	return func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		own.watches--
	}, nil
}
