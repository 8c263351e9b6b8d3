package controller

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/internal/retry/backoff"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// sender sends commands in the background, and keeps their results for one term. A run's command is sent
// once per ID, because the run counts its attempts. Other commands are repeated at their own interval
// while turns request them. They back off while they fail, because a thousand datasets may share the
// cause.
type sender struct {
	direct  Directives
	uptime  func() time.Duration
	wake    func()
	metrics *metrics

	mu       sync.Mutex
	inFlight map[string]bool
	tried    map[string]int32
	failed   map[string]int // consecutive failures
	lastAt   map[string]time.Duration
	answers  map[string]failover.Result
	running  sync.WaitGroup
}

func newSender(d Directives, uptime func() time.Duration, wake func(), m *metrics) *sender {
	return &sender{direct: d, uptime: uptime, wake: wake, metrics: m, inFlight: map[string]bool{}, tried: map[string]int32{}, failed: map[string]int{},
		lastAt: map[string]time.Duration{}, answers: map[string]failover.Result{}}
}

// reset discards the results of an earlier term, because another leader may have changed the state since.
func (s *sender) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.inFlight)
	clear(s.tried)
	clear(s.failed)
	clear(s.lastAt)
	clear(s.answers)
}

func (s *sender) results() map[string]failover.Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.answers)
}

// send starts a command unless it is in flight, has a result, or was just sent.
func (s *sender) send(ctx context.Context, c failover.Command, d *agentv1.Directive) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, answered := s.answers[c.ID]
	last, sent := s.lastAt[c.ID]
	switch {
	case s.inFlight[c.ID], c.Every == 0 && answered, c.Every > 0 && sent && s.uptime()-last < pace(c.Every, s.failed[c.ID]):
		return false
	}
	if c.Every > 0 {
		s.tried[c.ID]++
		d.Attempt = s.tried[c.ID]
		d.Id = fmt.Sprintf("%s/%d", c.ID, d.Attempt)
	}
	s.inFlight[c.ID], s.lastAt[c.ID] = true, s.uptime()
	s.running.Go(func() { s.deliver(ctx, c, d) })
	return true
}

// maxBackoff is the longest back-off of a failing command, unless its own interval is longer.
const maxBackoff = 5 * time.Second

// pace returns the delay before a command is sent again after consecutive failures.
func pace(every time.Duration, failed int) time.Duration {
	return backoff.Exponential{Initial: every, Max: maxBackoff}.After(failed)
}

// begin marks an ID as in flight. It returns false if the ID is in flight or has a result.
func (s *sender) begin(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.answers[id]; known || s.inFlight[id] {
		return false
	}
	s.inFlight[id] = true
	return true
}

// answered stores a result, unless the term has ended.
func (s *sender) answered(ctx context.Context, id string, r failover.Result) {
	r.At = s.uptime()
	s.mu.Lock()
	delete(s.inFlight, id)
	if ctx.Err() == nil {
		s.answers[id] = r
	}
	s.mu.Unlock()
	s.wake()
}

// exchange sends a directive and waits for its result.
func (s *sender) exchange(ctx context.Context, c failover.Command, d *agentv1.Directive) (result failover.Result, err error) {
	bounded, cancel := context.WithTimeout(ctx, c.Bound)
	defer cancel()
	if c.Cell != nil {
		if d.Cell, err = json.Marshal(c.Cell); err != nil {
			return result, fmt.Errorf("cannot encode the command for the cell: %w", err)
		}
	}
	if c.Application != nil {
		if d.ApplicationDrill, err = json.Marshal(c.Application); err != nil {
			return result, fmt.Errorf("cannot encode the drill's request for the application: %w", err)
		}
	}
	r, err := s.direct.Direct(bounded, c.Cluster, d)
	if err != nil {
		return result, err
	}
	result = failover.Result{Outcome: outcomes[r.GetOutcome()], Message: r.GetMessage(), Position: r.GetPosition(),
		PositionBytes: r.GetObservation().GetPositionBytes(),
		Timeline:      r.GetTimeline(), Proof: r.GetProof(), Elapsed: time.Duration(r.GetElapsedMillis()) * time.Millisecond,
		Promotion: time.Duration(r.GetPromotionMillis()) * time.Millisecond, Served: time.Duration(r.GetServedMillis()) * time.Millisecond}
	if c.Cell != nil && result.Outcome == failover.Done {
		if err := json.Unmarshal(r.GetCell(), &result.Cell); err != nil {
			return result, fmt.Errorf("cannot decode the response from the cell: %w", err)
		}
	}
	if reported := r.GetApplicationDrill(); len(reported) > 0 {
		if err := json.Unmarshal(reported, &result.Application); err != nil {
			return result, fmt.Errorf("cannot decode the drill's result for the application: %w", err)
		}
	}
	return result, nil
}

func (s *sender) deliver(ctx context.Context, c failover.Command, d *agentv1.Directive) {
	start := s.uptime()
	result, err := s.exchange(ctx, c, d)
	if err != nil {
		result = failover.Result{Outcome: failover.Unreachable, Message: err.Error()}
	}
	result.At = s.uptime()
	s.metrics.directives.WithLabelValues(string(c.Verb), string(result.Outcome)).Observe((s.uptime() - start).Seconds())
	s.mu.Lock()
	delete(s.inFlight, c.ID)
	if ctx.Err() == nil {
		s.answers[c.ID] = result
	}
	if result.Outcome == failover.Done {
		delete(s.failed, c.ID)
	} else if c.Every > 0 {
		s.failed[c.ID]++
	}
	s.mu.Unlock()
	s.wake()
}

// resultTTL is how long the result of a command without a run is kept. It matters only until what it
// confirmed is committed.
const resultTTL = 10 * time.Minute

// forget drops the results that no turn can request any more.
func (s *sender) forget(unfinished func(run string) bool, now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, r := range s.answers {
		run, _, _ := strings.Cut(id, "/")
		if !unfinished(run) && now-r.At > resultTTL {
			delete(s.answers, id)
			delete(s.lastAt, id)
			delete(s.tried, id)
			delete(s.failed, id)
		}
	}
}

var outcomes = map[agentv1.Outcome]failover.Outcome{
	agentv1.Outcome_OUTCOME_UNSPECIFIED: failover.Failed,
	agentv1.Outcome_OUTCOME_DONE:        failover.Done,
	agentv1.Outcome_OUTCOME_REFUSED:     failover.Refused,
	agentv1.Outcome_OUTCOME_FAILED:      failover.Failed,
	agentv1.Outcome_OUTCOME_UNREACHABLE: failover.Unreachable,
}
