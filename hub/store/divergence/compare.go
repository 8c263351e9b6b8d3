package divergence

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"tripod.dev/tripod/hub/store/fsm"
	"tripod.dev/tripod/hub/store/peering"
	raftlogv1 "tripod.dev/tripod/proto/raftlog/v1"
)

// comparePatience bounds how long the others may take to apply as much.
const comparePatience = 2 * time.Second

// comparer finds out, within seconds, that members have not applied the same commands or
// that these have led them to different revisions: it compares the traces of their chains.
// What a majority of the voters holds is right. A bit that flips inside a value is not
// seen here; that is what the auditor is for.
type comparer struct {
	self     string
	machine  *fsm.Machine
	peers    *peering.Peers
	Voters   func() []raft.Server
	log      *slog.Logger
	interval time.Duration
	// unlike has something in it when another member holds another trace.
	unlike chan struct{}
	// alarm says that members differ and no majority agrees; nil: it is not so.
	alarm atomic.Pointer[string]

	// comparing orders comparisons; it guards agreed, the newest trace that a majority holds.
	comparing sync.Mutex
	agreed    fsm.Trace
}

func (c *comparer) Run(ctx context.Context) {
	tick := time.NewTicker(c.interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-c.unlike:
		}
		c.compare(ctx)
	}
}

// compare asks the others once, unless nothing was applied since they agreed.
func (c *comparer) compare(ctx context.Context) {
	c.comparing.Lock()
	defer c.comparing.Unlock()
	own, ok := c.machine.Chain.Last()
	if !ok || own == c.agreed || !c.machine.Admission.Whole() {
		return
	}
	voters := c.Voters()
	holders := map[fsm.Trace][]string{own: nil}
	for _, answer := range c.ask(ctx, voters, own) {
		holders[answer.Trace] = append(holders[answer.Trace], answer.member)
	}
	right, agree := judge(holders, len(voters))
	switch {
	case agree && right != own:
		c.machine.Forget(fmt.Sprintf("the data of hub member %q differs from that of the majority: %s", c.self, describe(holders)))
	case agree:
		c.agreed = own
		if c.alarm.Swap(nil) != nil {
			c.log.Info("a majority of the hub members has identical data again, so the inconsistency alarm is cleared", "index", own.Index)
		}
	case len(holders) > 1:
		text := fmt.Sprintf("the hub members' data differs, and no majority of them agrees. %s. Details: %s", noMajorityAgrees, describe(holders))
		if c.alarm.Swap(&text) == nil {
			c.log.Error("the hub members' data differs, so at least one member's database may be corrupt", "error", text)
		}
	}
}

// noMajorityAgrees is the remedy when nobody can say which data are right.
const noMajorityAgrees = "Start any stopped hub members. If that does not help, " +
	"compare all members' backups (tripodctl hub backup --hub MEMBER) and run `tripod-hub " +
	"recover` on the correct member"

// judge gives what a majority of the voters holds; false if there is no such thing.
func judge[T comparable](holders map[T][]string, voters int) (right T, agree bool) {
	for held, members := range holders {
		if len(members) > voters/2 {
			return held, true
		}
	}
	return right, false
}

// describe says who holds what.
func describe(holders map[fsm.Trace][]string) string {
	var parts []string
	for held, members := range holders {
		slices.Sort(members)
		parts = append(parts, fmt.Sprintf("%s had checksum %016x at revision %d", strings.Join(members, " and "), held.Sum, held.Revision))
	}
	slices.Sort(parts)
	var index uint64
	for held := range holders {
		index = held.Index
	}
	return fmt.Sprintf("after Raft entry %d, %s", index, strings.Join(parts, ", "))
}

type memberTrace struct {
	fsm.Trace
	member string
}

// ask gives the traces of the voters, this member's included, at the index of own. Those
// that do not answer in time, or do not know, are left out.
func (c *comparer) ask(ctx context.Context, voters []raft.Server, own fsm.Trace) []memberTrace {
	ctx, cancel := context.WithTimeout(ctx, comparePatience)
	defer cancel()
	request := &raftlogv1.CompareRequest{Member: c.self, Trace: own.Message()}
	answers := make([]memberTrace, len(voters))
	var asking sync.WaitGroup
	for i, voter := range voters {
		name := string(voter.ID)
		if name == c.self {
			answers[i] = memberTrace{own, name}
			continue
		}
		asking.Go(func() {
			if held, ok := c.peers.Compare(ctx, name, request); ok && held.Index == own.Index {
				answers[i] = memberTrace{held, name}
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(answers, func(a memberTrace) bool { return a.member == "" })
}

// Answer says what this member held at the index of another one's trace.
func (c *comparer) Answer(ctx context.Context, r *raftlogv1.CompareRequest) *raftlogv1.CompareResponse {
	ctx, cancel := context.WithTimeout(ctx, comparePatience)
	defer cancel()
	theirs := fsm.TraceOf(r.GetTrace())
	if c.machine.WaitApplied(ctx, theirs.Index) != nil {
		return &raftlogv1.CompareResponse{}
	}
	own, ok := c.machine.Chain.At(theirs.Index)
	if !ok || !c.machine.Admission.Whole() {
		return &raftlogv1.CompareResponse{}
	}
	if own != theirs {
		select {
		case c.unlike <- struct{}{}:
		default:
		}
	}
	return &raftlogv1.CompareResponse{Trace: own.Message()}
}
