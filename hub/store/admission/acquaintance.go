package admission

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"tripod.dev/tripod/internal/durable"
)

// A disk that was put back from an old copy looks like any other to its member. What
// gives it away is what others have heard of that member since. So every member keeps
// what it knows of the others, and tells it to each of them before a word of Raft.

// Known is what one member knows of another.
type Known struct {
	// Disk is the entry by which its data folder was admitted, 0 in the founding; Start and
	// Mark are its last start that was heard of. Mark 0 is none.
	Disk, Start, Mark uint64
	// Term and Index: since that start it was in this term, and in it held the log of the
	// term's leader up to index.
	Term, Index uint64
}

// Life is what a member tells of itself: its data folder and its present start.
func (a Record) Life() Known {
	if n := len(a.Starts); n > 0 {
		return Known{Disk: a.Index, Start: a.Starts[n-1].Number, Mark: a.Starts[n-1].Mark}
	}
	return Known{}
}

// Contradiction says why these data cannot be all of the member's memory, given what
// another knows of the member; empty if they may be. It is a pure function.
func (a Record) Contradiction(k Known) string {
	if len(a.Starts) == 0 || k.Mark == 0 || k.Disk < a.Index {
		return "" // nothing is claimed, or known; or it is of a disk before this one
	}
	oldest, newest := a.Starts[0].Number, a.Starts[len(a.Starts)-1].Number
	switch {
	case k.Disk > a.Index:
		return "the member's data was restored from a copy of an earlier disk"
	case k.Start < oldest:
		return ""
	case k.Start > newest, a.Starts[k.Start-oldest].Mark != k.Mark:
		return "the member's disk was restored from a copy that is out of date"
	case k.Start == newest:
		return "" // it is the present one
	}
	found := a.Starts[k.Start+1-oldest]
	if found.Term < k.Term || found.Term == k.Term && found.Last < k.Index {
		return fmt.Sprintf(
			"the member's disk has lost recent writes, as if restored from a copy (it went back to Raft term %d, entry %d, from term %d, entry %d)",
			found.Term, found.Last, k.Term, k.Index)
	}
	return ""
}

// Acquaintances are what this member knows of the others.
type Acquaintances struct {
	path string
	log  *slog.Logger
	// write replaces the file durably.
	write func(path string, data []byte, mode os.FileMode) error

	// meeting makes a second call of Met wait until the first has saved the start, and saving orders the writes.
	meeting, saving sync.Mutex

	// mu is never held during a write, because every Raft heartbeat needs it.
	mu    sync.Mutex
	known map[string]Known
	saved bool
}

const AcquaintancesFile = "acquaintances"

// OpenAcquaintances reads them. What cannot be read is forgotten: it is the others' disks
// that it tells about.
func OpenAcquaintances(dataDir string, log *slog.Logger) *Acquaintances {
	a := &Acquaintances{path: filepath.Join(dataDir, AcquaintancesFile), log: log, write: durable.WriteFile, known: map[string]Known{}, saved: true}
	text, err := os.ReadFile(a.path)
	if err == nil {
		err = json.Unmarshal(text, &a.known)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		log.Warn("cannot read the saved state of the other hub members, so this member may not notice if one of them starts from a stale disk", "error", err)
	}
	return a
}

// Heard notes that a member was in term, and in it held its leader's log up to index.
func (a *Acquaintances) Heard(name string, term, index uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	k := a.known[name]
	if term < k.Term || term == k.Term && index <= k.Index {
		return
	}
	k.Term, k.Index = term, index
	a.known[name], a.saved = k, false
}

func (a *Acquaintances) Of(name string) Known {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.known[name]
}

// Met notes which start of a member this is, and returns when that is on disk.
func (a *Acquaintances) Met(name string, life Known) error {
	a.meeting.Lock()
	defer a.meeting.Unlock()
	a.mu.Lock()
	k := a.known[name]
	again := k.Disk == life.Disk && k.Start == life.Start && k.Mark == life.Mark
	if !again {
		a.known[name] = life
	}
	a.mu.Unlock()
	if again {
		return nil
	}
	return a.save()
}

func (a *Acquaintances) save() error {
	a.saving.Lock()
	defer a.saving.Unlock()
	a.mu.Lock()
	text, err := json.Marshal(a.known)
	a.saved = true
	a.mu.Unlock()
	if err == nil {
		err = a.write(a.path, text, 0o600)
	}
	if err != nil {
		a.mu.Lock()
		a.saved = false
		a.mu.Unlock()
		return fmt.Errorf("cannot save the last known state of the other hub members: %w", err)
	}
	return nil
}

// acquaintancesSaved is how often what was heard since is written.
const acquaintancesSaved = 5 * time.Second

func (a *Acquaintances) Run(ctx context.Context) {
	tick := time.NewTicker(acquaintancesSaved)
	defer tick.Stop()
	for ended := false; !ended; {
		select {
		case <-ctx.Done():
			ended = true
		case <-tick.C:
		}
		a.mu.Lock()
		saved := a.saved
		a.mu.Unlock()
		if saved {
			continue
		}
		if err := a.save(); err != nil {
			a.log.Warn("cannot save the state of the other hub members, so this member may not notice if one of them starts from a stale disk", "error", err)
		}
	}
}
