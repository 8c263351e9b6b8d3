package peering

import (
	"io"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"
)

func twoEntries() *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 5, PrevLogTerm: 2, LeaderCommitIndex: 5,
		Entries: []*raft.Log{{Index: 6, Term: 3}, {Index: 7, Term: 3}}}
}

func TestCommitNotification(t *testing.T) {
	for name, test := range map[string]struct {
		last      *raft.AppendEntriesRequest
		committed entryID
		want      *raft.AppendEntriesRequest
	}{
		"the last sent entry is committed":            {twoEntries(), entryID{7, 3}, emptyAppend(7)},
		"an empty request was sent before the commit": {emptyAppend(5), entryID{7, 3}, emptyAppend(7)},
		"the follower has already been notified":      {emptyAppend(7), entryID{7, 3}, nil},
		"a later entry is still uncommitted":          {twoEntries(), entryID{6, 3}, nil},
		"the committed entry has not been sent":       {twoEntries(), entryID{8, 3}, nil},
		"another leader has replaced the sent entry":  {twoEntries(), entryID{7, 4}, nil},
		"nothing is committed":                        {&raft.AppendEntriesRequest{Term: 1}, entryID{}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(test.want, commitNotification(test.last, test.committed)); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// openPipeline returns a leader's pipeline over TCP, and the requests that its follower receives.
func openPipeline(t *testing.T) (*ConfirmingTransport, raft.AppendPipeline, <-chan raft.RPC) {
	t.Helper()
	listen := func() *raft.NetworkTransport {
		transport, err := raft.NewTCPTransport("127.0.0.1:0", nil, 3, time.Minute, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = transport.Close() })
		return transport
	}
	leader, follower := NewConfirmingTransport(listen(), func(uint64, <-chan struct{}) error { return nil }), listen()
	t.Cleanup(leader.Shut)
	p, err := leader.AppendEntriesPipeline("follower", follower.LocalAddr())
	if err != nil {
		t.Fatal(err)
	}
	return leader, p, follower.Consumer()
}

func receive[T any](t *testing.T, what string, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-time.After(20 * time.Second):
		t.Fatalf("timed out waiting for %s", what)
	}
	return value
}

func TestASlowFollowerIsNotifiedOfACommitThatPrecededItsEntries(t *testing.T) {
	leader, p, requests := openPipeline(t)
	leader.NotifyCommit(7, 3)
	if _, err := p.AppendEntries(twoEntries(), &raft.AppendEntriesResponse{}); err != nil {
		t.Fatal(err)
	}
	rpc := receive(t, "the entries", requests)
	rpc.Respond(&raft.AppendEntriesResponse{Term: 3, Success: true}, nil)
	command := receive(t, "the commit notification", requests).Command
	if request, ok := command.(*raft.AppendEntriesRequest); !ok || request.LeaderCommitIndex != 7 {
		t.Errorf("the follower received %+v, want commit index 7", command)
	}
}

func TestARejectedRequestUnblocksThePipeline(t *testing.T) {
	_, p, requests := openPipeline(t)
	failed := make(chan struct{})
	go func() {
		defer close(failed)
		for {
			if _, err := p.AppendEntries(twoEntries(), &raft.AppendEntriesResponse{}); err != nil {
				return
			}
		}
	}()
	rpc := receive(t, "the entries", requests)
	rpc.Respond(&raft.AppendEntriesResponse{Term: 3}, nil)
	receive(t, "the rejection", p.Consumer()) // Raft reads no further response.
	receive(t, "the sender to fail", failed)
}
