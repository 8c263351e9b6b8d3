package peering

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"tripod.dev/tripod/internal/retry"
)

func emptyAppend(commit uint64) *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 7, PrevLogTerm: 3, LeaderCommitIndex: commit}
}

func TestRedundantAppends(t *testing.T) {
	for name, test := range map[string]struct {
		request, last *raft.AppendEntriesRequest
		want          bool
	}{
		"the follower knows everything":       {emptyAppend(7), emptyAppend(7), true},
		"the request has entries":             {twoEntries(), twoEntries(), false},
		"the commit index has advanced":       {emptyAppend(7), twoEntries(), false},
		"the last entry is still uncommitted": {emptyAppend(5), twoEntries(), false},
	} {
		if got := isRedundant(test.request, test.last); got != test.want {
			t.Errorf("%s: redundant is %t, want %t", name, got, test.want)
		}
	}
}

// idlePipeline has sent one empty append, which the follower has not answered.
type idlePipeline struct {
	*pipeline
	first    raft.RPC
	requests <-chan raft.RPC
	grown    chan struct{}
	// held receives when a request begins to wait.
	held chan struct{}
}

func openIdlePipeline(t *testing.T, interval time.Duration) *idlePipeline {
	t.Helper()
	leader, inner, requests := openPipeline(t)
	p := &idlePipeline{pipeline: inner.(*pipeline), requests: requests, grown: make(chan struct{}), held: make(chan struct{}, 1)}
	leader.Idle = IdleAppends{Interval: interval, EntryAfter: func(uint64) <-chan struct{} {
		p.held <- struct{}{}
		return p.grown
	}}
	p.start(emptyAppend(7))
	p.first = receive(t, "the first append", requests)
	return p
}

// start sends a request in the background, and returns its result.
func (p *idlePipeline) start(request *raft.AppendEntriesRequest) <-chan error {
	result := make(chan error, 1)
	go func() {
		_, err := p.AppendEntries(request, &raft.AppendEntriesResponse{})
		result <- err
	}()
	return result
}

// repeat answers the first append, and returns when a repetition of it is being held.
func (p *idlePipeline) repeat(t *testing.T) <-chan error {
	t.Helper()
	p.first.Respond(&raft.AppendEntriesResponse{Term: 3, Success: true}, nil)
	receive(t, "the response", p.Consumer())
	if err := retry.Poll(t.Context(), time.Millisecond, func() (bool, error) { return p.unanswered.Load() == 0, nil }); err != nil {
		t.Fatal(err)
	}
	result := p.start(emptyAppend(7))
	receive(t, "the repetition to be held", p.held)
	return result
}

func TestANewEntrySupersedesARedundantAppend(t *testing.T) {
	p := openIdlePipeline(t, time.Hour)
	repeated := p.repeat(t)
	close(p.grown)
	if err := receive(t, "the redundant append to return", repeated); err != nil {
		t.Fatal(err)
	}
	next := emptyAppend(7)
	next.Entries = []*raft.Log{{Index: 8, Term: 3}}
	p.start(next)
	command := receive(t, "the next append", p.requests).Command
	if request, ok := command.(*raft.AppendEntriesRequest); !ok || len(request.Entries) != 1 {
		t.Errorf("the follower received %+v, want the new entry", command)
	}
}

func TestARedundantAppendIsSentAfterTheInterval(t *testing.T) {
	p := openIdlePipeline(t, time.Millisecond)
	p.repeat(t)
	receive(t, "the repeated append", p.requests)
}

func TestARedundantAppendDoesNotOutliveItsPipeline(t *testing.T) {
	p := openIdlePipeline(t, time.Hour)
	repeated := p.repeat(t)
	_ = p.Close()
	receive(t, "the redundant append to return", repeated)
}

// Raft's leadership transfer would wait for this request.
func TestAnAppendIsNotHeldWhileAResponseIsOutstanding(t *testing.T) {
	p := openIdlePipeline(t, time.Hour)
	close(p.grown)
	if p.omit(emptyAppend(7)) != nil {
		t.Error("the append was omitted")
	}
}
