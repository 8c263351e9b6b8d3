package store

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"tripod.dev/tripod/hub/store/admission"
	"tripod.dev/tripod/hub/store/election"
	"tripod.dev/tripod/internal/retry"
	"tripod.dev/tripod/internal/retry/backoff"
	raftlogv1 "tripod.dev/tripod/proto/raftlog/v1"
)

const (
	// askSoon is how long a newcomer waits before it asks again after something has
	// changed; the pause doubles up to askLate while nothing does.
	askSoon = 50 * time.Millisecond
	askLate = time.Second
)

// newcomer gets this member into the hub when its data folder is new, or was emptied: it
// asks whoever leads, is filled, and asks for the vote that it had.
type newcomer struct {
	store     *Store
	admission *admission.File
	// introduced holds this member's votes back until it is true; see introduce.
	introduced *atomic.Bool
	// waits is what it waits for, as found last.
	waits atomic.Pointer[string]
	// awaits is the entry that this member must have applied to know whether it has a vote.
	// A request to be let in takes the vote even of a member that has voted in a founding
	// since it asked, so the entry is unknown (the highest number) while a request is under way.
	awaits atomic.Uint64
	// quiet until then: a new hub is founded within a few elections.
	quiet time.Time
}

func (n *newcomer) run(ctx context.Context) {
	n.quiet = time.Now().Add(4 * n.store.cfg.Timing.Election)
	n.begin(ctx)
	pause := askSoon
	if n.admission.Now.Load().MayFound() {
		// The founder may have waited for this member, and is about to ask for its vote.
		pause = askLate
	}
	for {
		if retry.Sleep(ctx, pause) != nil {
			return
		}
		changed, err := n.step(ctx)
		if err != nil {
			n.store.machine.Halt(err)
			return
		}
		if pause = (backoff.Exponential{Initial: askSoon, Max: askLate}).Next(pause); changed {
			pause = askSoon
		}
	}
}

// foundingPatience bounds how long who founds a hub waits for the other members: who comes
// later must be admitted first.
const foundingPatience = 10 * time.Second

// begin lets this member vote, and found a hub, when it has greeted the others.
func (n *newcomer) begin(ctx context.Context) {
	founding := n.admission.Founding()
	for end := time.Now().Add(foundingPatience); !n.introduce() && founding && time.Now().Before(end); {
		if retry.Sleep(ctx, askSoon) != nil {
			return
		}
	}
	n.introduced.Store(true)
	if founding {
		if err := election.SetTimeouts(n.store.raft, n.store.cfg.Timing, false); err != nil {
			n.store.machine.Halt(err)
		}
	}
}

// introduce greets every other member once, so that each of them knows of this start, and
// this member learns whether one of them knows more of it than its disk does. Who does not
// answer is waited for no longer than GreetPatience. It returns whether all have answered.
func (n *newcomer) introduce() bool {
	s := n.store
	var silent atomic.Bool
	var greeting sync.WaitGroup
	for _, name := range s.others() {
		member, _ := s.book.Lookup(name)
		if member.RaftAddress == "" {
			continue
		}
		greeting.Go(func() {
			conn, err := s.layer.Dial(raft.ServerAddress(member.RaftAddress), election.GreetPatience)
			if err != nil {
				silent.Store(true)
				return
			}
			_ = conn.Close() // all was said
		})
	}
	greeting.Wait()
	return !silent.Load()
}

// step does what comes next, and says whether something has changed. It fails when this
// member cannot keep what it must remember.
func (n *newcomer) step(ctx context.Context) (changed bool, err error) {
	s := n.store
	switch now := n.admission.Now.Load(); now.Stage {
	case admission.Unadmitted, admission.Doubted:
		answer := n.askToEnter(ctx)
		if answer.GetTerm() == 0 {
			return false, nil
		}
		if now.Stage == admission.Doubted {
			return true, n.discard(now)
		}
		if err := election.SetTimeouts(s.raft, s.cfg.Timing, true); err != nil {
			return false, err
		}
		changed, err = true, n.admission.Enters(answer.GetTerm(), answer.GetIndex())
		s.log.Info("the hub leader has accepted this member and is replicating the hub's database to it",
			"term", answer.GetTerm(), "index", answer.GetIndex())
	case admission.CatchingUp:
		n.note("the member is catching up with the leader")
		if changed, err = n.admission.Reaches(s.raft.LastIndex()); !changed {
			return s.raft.LastIndex() < now.Index, err
		}
	default:
		return n.settle(ctx, now), nil
	}
	if err == nil {
		err = election.SetTimeouts(s.raft, s.cfg.Timing, n.admission.Now.Load().Sleeps())
	}
	n.introduce()
	return changed, err
}

// askToEnter asks to be let in; nil if no member leads, or this member has become a founder.
func (n *newcomer) askToEnter(ctx context.Context) (answer *raftlogv1.AdmitResponse) {
	n.awaits.Store(math.MaxUint64)
	if !n.admission.Whole() {
		answer = n.ask(ctx, &raftlogv1.AdmitRequest{Member: n.store.cfg.Name})
	}
	n.awaits.Store(answer.GetIndex())
	return answer
}

// discard ends this member, so that it starts again without its data: the hub has a
// leader without them.
func (n *newcomer) discard(now *admission.Record) error {
	if err := n.admission.Become(admission.Record{Stage: admission.Discarded, Why: now.Why}); err != nil {
		return err
	}
	return fmt.Errorf("%w. Cause: %s", ErrStartAgain, now.Why)
}

// settle asks for the vote that this member had, while a record says that it is being
// let in, and then drops the data that were set aside.
func (n *newcomer) settle(ctx context.Context, now *admission.Record) (changed bool) {
	s := n.store
	if s.AppliedIndex() < now.Index {
		return true
	}
	if s.book.Admission(s.cfg.Name) != nil {
		return n.ask(ctx, &raftlogv1.AdmitRequest{Member: s.cfg.Name, CaughtUp: true, AppliedIndex: s.AppliedIndex()}).GetSettled()
	}
	if err := os.RemoveAll(filepath.Join(s.cfg.DataDir, admission.AsideDir)); err != nil {
		s.log.Warn("cannot remove the old data that this hub member moved aside before it resynchronized", "error", err)
	}
	return false
}

// others are the names of the other members: those of the Raft configuration, or before
// this member has one, those that it was told of.
func (s *Store) others() []string {
	var names []string
	for _, server := range s.raft.GetConfiguration().Configuration().Servers {
		names = append(names, string(server.ID))
	}
	if !s.disk.Admission.Whole() || len(names) == 0 {
		names = append(names, s.book.Named()...) // what is in the log may be old
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == s.cfg.Name })
}

func (n *newcomer) note(waits string) {
	if before := n.waits.Swap(&waits); (before == nil || *before != waits) && time.Now().After(n.quiet) {
		n.store.log.Warn("this hub member does not count toward quorum until it has resynchronized", "why", n.store.Unadmitted())
	}
}

// ask asks all other members at once, of whom one may lead; nil if none does.
func (n *newcomer) ask(ctx context.Context, r *raftlogv1.AdmitRequest) *raftlogv1.AdmitResponse {
	s := n.store
	ctx, cancel := context.WithTimeout(ctx, s.cfg.RequestTimeout)
	defer cancel()
	type heard struct {
		name   string
		answer *raftlogv1.AdmitResponse
		err    error
	}
	others := s.others()
	all := make(chan heard, len(others))
	for _, name := range others {
		go func() {
			answer, err := s.peers.Admit(ctx, name, r)
			if status.Code(err) == codes.Unimplemented {
				answer, err = s.peers.AdmitOlder(ctx, name, r)
			}
			all <- heard{name, answer, err}
		}()
	}
	var waits []string
	for range others {
		h := <-all
		switch {
		case h.err != nil:
			waits = append(waits, h.name+" does not answer")
		case h.answer.GetTerm() != 0 || h.answer.GetSettled():
			return h.answer
		case h.answer.GetWaits() != "":
			waits = append(waits, h.answer.GetWaits())
		case h.answer.GetLeader() == "":
			waits = append(waits, h.name+" knows no leader")
		default:
			s.book.Hear(Member{Name: h.answer.GetLeader(), PeerAddress: h.answer.GetLeaderAddress()})
		}
	}
	slices.Sort(waits)
	n.note(strings.Join(waits, ", "))
	return nil
}

// Unadmitted says in words why this member takes no part in any majority, and what it waits
// for; empty if it does.
func (s *Store) Unadmitted() string {
	now := s.disk.Admission.Now.Load()
	informed := s.AppliedIndex() >= max(now.Index, s.newcomer.awaits.Load())
	if now.Stage == admission.Whole && informed && !s.book.Admission(s.cfg.Name).GetVoted() {
		return ""
	}
	why, waits := now.Why, ""
	if why == "" {
		why = "its data directory was empty"
	}
	if w := s.newcomer.waits.Load(); w != nil && *w != "" {
		waits = ". Current state: " + *w
	}
	return fmt.Sprintf("hub member %s does not count toward quorum yet, because %s. Automatic resynchronization requires a majority of the other members%s",
		s.cfg.Name, why, waits)
}
