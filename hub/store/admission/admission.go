package admission

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"tripod.dev/tripod/hub/store/storeerr"
	"tripod.dev/tripod/internal/durable"
)

// Raft rests on it that a member remembers: what it voted, and what it acknowledged. One
// whose disk was emptied, or put back from an old copy, does not, and must count in no
// majority as the member that it was. So a data folder says how much of its member's
// memory it is. See DESIGN.md, "A member that has forgotten".

// admissionFile has it, beside the log.
const admissionFile = "admission"

// stage is how far a member is with becoming a part of majorities.
type stage string

const (
	// Unadmitted: what this member promised before, if it ever did, is not here. It
	// hears no leader and votes for nobody, but in the founding of a hub.
	Unadmitted stage = "unadmitted"
	// Doubted is the same for a member that still has data. They stay until the hub has
	// a leader without it: they may be all that there is.
	Doubted stage = "doubted"
	// Discarded: the next start sets the data aside.
	Discarded stage = "discarded"
	// CatchingUp: the hub has taken the vote that the name had, if it had one, and fills
	// this log. The member votes for nobody.
	CatchingUp stage = "catching up"
	// Whole: the member remembers all that it promised since the hub let it in.
	Whole stage = "whole"
)

// Record is what the file holds. It does not change; another one takes its place.
type Record struct {
	Stage stage `json:"stage"`
	// Why the data are not, or were not, to be used; empty for a folder found empty.
	Why string `json:"why,omitempty"`
	// Term and Index of the entry by which the hub let the member in: leaders of earlier
	// terms may not know that its vote was taken, and with this entry in its log it votes
	// for nobody who does not know either. 0 for a member of the founding.
	Term  uint64 `json:"term,omitempty"`
	Index uint64 `json:"index,omitempty"`
	// KeepBefore is the newer incarnation for which the data were discarded, or 0. Such data are kept until an operator deletes them.
	KeepBefore uint64 `json:"keepBefore,omitempty"`
	// Starts are the last ones since then, the present one included; see start.
	Starts []start `json:"starts,omitempty"`
}

// ErrUnadmitted is what a member answers that takes no part in majorities.
var ErrUnadmitted = errors.New("a hub member without complete data does not vote until it has resynchronized from the other members")

// Refusal is why a member does not do what another asks by Raft; nil if it may. It is a
// pure function.
func (a Record) Refusal(command any) error {
	if request, ok := command.(*raft.AppendEntriesRequest); ok && endsWithFirst(request.Entries) {
		return errFirstAlone
	}
	if a.Stage == Whole {
		return nil
	}
	switch request := command.(type) {
	case *raft.AppendEntriesRequest:
		return a.hears(request.Term)
	case *raft.InstallSnapshotRequest:
		return a.hears(request.Term)
	case *raft.RequestPreVoteRequest:
		return a.votes(request.LastLogIndex, request.LastLogTerm)
	case *raft.RequestVoteRequest:
		return a.votes(request.LastLogIndex, request.LastLogTerm)
	}
	return ErrUnadmitted
}

// errFirstAlone is what a leader hears that sends the first configuration alone, as it may
// when it has just been elected. It sends more at once.
var errFirstAlone = errors.New("this new hub member is waiting for more of the Raft log; the leader retries automatically, and no action is needed")

// endsWithFirst keeps it a sign of the founding that a log ends with the first entry: only
// who wrote that entry, and never led, has such a log.
func endsWithFirst(entries []*raft.Log) bool {
	return len(entries) > 0 && entries[len(entries)-1].Index == 1
}

// hears says whether a leader of term may fill the log.
func (a Record) hears(term uint64) error {
	if a.Stage == CatchingUp && term >= a.Term {
		return nil
	}
	return ErrUnadmitted
}

// votes says whether a candidate whose log ends there may have this member's vote. A hub
// is being founded when the candidate's log is the first configuration alone: nothing
// was ever committed then that could have been forgotten here.
func (a Record) votes(index, term uint64) error {
	if a.MayFound() && index <= 1 && term <= 1 {
		return nil
	}
	return ErrUnadmitted
}

// MayFound is false for a member that knows of a hub.
func (a Record) MayFound() bool { return a.Stage == Unadmitted && a.Why == "" }

// File is this member's, on disk and in memory.
type File struct {
	path string
	Now  atomic.Pointer[Record]
	// Founder: this member has written the first configuration and may stand with it.
	Founder atomic.Bool
	mu      sync.Mutex
}

// Read returns nil for a folder without the file.
func Read(dataDir string) (*Record, error) {
	path := filepath.Join(dataDir, admissionFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	now := &Record{}
	if err == nil {
		err = json.Unmarshal(text, now)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read file %s, which records whether this hub member may vote: %w. To recover, %s", path, err, storeerr.StartAfresh)
	}
	return now, nil
}

// Open notes a start. A folder without the file has no state and is new, or is
// of a build from before it. term and last are what Raft has.
func Open(dataDir string, hasState bool, term, last uint64) (*File, error) {
	now, err := Read(dataDir)
	switch {
	case err != nil:
		return nil, err
	case now == nil && !hasState:
		now = &Record{Stage: Unadmitted}
	case now == nil:
		now = &Record{Stage: Whole}
	}
	if now.Stage == Whole || now.Stage == CatchingUp {
		now.Starts = began(now.Starts, term, last)
	}
	return Create(dataDir, *now)
}

func Create(dataDir string, first Record) (*File, error) {
	a := &File{path: filepath.Join(dataDir, admissionFile)}
	return a, a.Become(first)
}

// Become returns when the next state is on disk: what follows from it may be promised
// from then on.
func (a *File) Become(next Record) error {
	text, err := json.Marshal(next)
	if err == nil {
		err = durable.WriteFile(a.path, append(text, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("cannot record whether this hub member may vote: %w", err)
	}
	a.Now.Store(&next)
	return nil
}

// Founds makes a member whole that takes part in the founding of a hub: from its first
// vote on it has something to remember.
func (a *File) Founds() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.Now.Load().MayFound() {
		return nil
	}
	return a.Become(Record{Stage: Whole, Starts: began(nil, 0, 0)})
}

// Enters is what follows when the hub has let the member in.
func (a *File) Enters(term, index uint64) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.Now.Load()
	if now.Stage != Unadmitted {
		return nil // it has voted in a founding meanwhile
	}
	a.Founder.Store(false)
	return a.Become(Record{Stage: CatchingUp, Why: now.Why, Term: term, Index: index, Starts: began(nil, 0, 0)})
}

// Reaches makes a member whole whose log holds the entry by which it was admitted.
func (a *File) Reaches(last uint64) (bool, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := *a.Now.Load()
	if now.Stage != CatchingUp || last < now.Index {
		return false, nil
	}
	now.Stage = Whole
	return true, a.Become(now)
}

// Doubts keeps the member out of majorities from now on, also if that cannot be kept.
func (a *File) Doubts(why string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	next := a.Now.Load().doubt(why)
	err := a.Become(next)
	a.Now.Store(&next)
	return err
}

// Whole says whether this member counts like any other.
func (a *File) Whole() bool { return a.Now.Load().Stage == Whole }

// Doubted says that this member's data are not to be shown to anybody.
func (a *File) Doubted() bool { return a.Now.Load().Stage == Doubted }

// Sleeps says whether this member's Raft must not look for a leader: it has, or will read,
// old configurations in its log, of which it may have been a majority by itself.
func (a Record) Sleeps() bool { return a.Stage == Doubted || a.Stage == CatchingUp }

// Founding says whether this member is about to found a hub.
func (a *File) Founding() bool { return a.Founder.Load() && a.Now.Load().MayFound() }

// Stands says whether this member may be a candidate.
func (a *File) Stands() bool { return a.Whole() || a.Founding() }

// start is one start of a member on its data, as the data have it. Who has heard of it
// can tell by the mark whether a disk is the one that was there.
type start struct {
	Number uint64 `json:"number"`
	Mark   uint64 `json:"mark"`
	// Term and Last are the term and the end of the log that Raft found.
	Term uint64 `json:"term"`
	Last uint64 `json:"last"`
}

// startsKept bounds how many are: a member that ends at once is started often.
const startsKept = 500

// began adds the present start.
func began(before []start, term, last uint64) []start {
	next := start{Number: 1, Mark: rand.Uint64() | 1, Term: term, Last: last}
	if n := len(before); n > 0 {
		next.Number = before[n-1].Number + 1
		before = before[max(0, n+1-startsKept):]
	}
	return append(append([]start(nil), before...), next)
}
