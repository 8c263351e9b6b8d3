package effector

import (
	"sync"

	"google.golang.org/protobuf/proto"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// maxCachedResults limits the cache of final results.
const maxCachedResults = 256

// resultCache caches results by the directive's ID.
type resultCache struct {
	mu    sync.Mutex
	byID  map[string]*agentv1.DirectiveResult
	order []string
}

func newResultCache() *resultCache { return &resultCache{byID: map[string]*agentv1.DirectiveResult{}} }

// get returns the cached result of a directive, or nil.
func (a *resultCache) get(id string) *agentv1.DirectiveResult {
	a.mu.Lock()
	defer a.mu.Unlock()
	if r := a.byID[id]; r != nil {
		return proto.CloneOf(r)
	}
	return nil
}

// put caches a final result. A failed directive may be retried.
func (a *resultCache) put(r *agentv1.DirectiveResult) {
	if r.GetOutcome() == agentv1.Outcome_OUTCOME_FAILED || r.GetId() == "" {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.byID[r.GetId()] == nil {
		a.order = append(a.order, r.GetId())
	}
	a.byID[r.GetId()] = proto.CloneOf(r)
	if len(a.order) > maxCachedResults {
		delete(a.byID, a.order[0])
		a.order = a.order[1:]
	}
}
