package peering

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tripod.dev/tripod/hub/store/admission"
	"tripod.dev/tripod/hub/store/fsm"
	"tripod.dev/tripod/hub/store/storeerr"
)

var lineageMagic = [8]byte{'T', 'R', 'P', 'L', 'I', 'N', 'E', '1'}

// lineageError says why two members do not speak.
type lineageError struct {
	mine, theirs fsm.Lineage
	peer         string
}

func (e *lineageError) Error() string {
	switch {
	case e.mine.ClusterID != e.theirs.ClusterID:
		return fmt.Sprintf(
			"member %q belongs to another hub (its cluster ID is %x, and this hub's is %x). "+
				"Stop whichever member is in the wrong hub and empty its data directory",
			e.peer, e.theirs.ClusterID, e.mine.ClusterID)
	case e.theirs.Incarnation > e.mine.Incarnation:
		return fmt.Sprintf("the hub was recovered or restored without this member, so its data is obsolete (hub generation %d; member %q has %d). "+
			storeerr.HowToRejoin,
			e.mine.Incarnation, e.peer, e.theirs.Incarnation)
	default:
		return fmt.Sprintf("the hub was recovered or restored without member %q, whose data is obsolete (hub generation %d instead of %d). "+
			storeerr.HowToRejoin,
			e.peer, e.theirs.Incarnation, e.mine.Incarnation)
	}
}

// compare says whether two members may speak Raft.
func compare(mine, theirs fsm.Lineage, peer string) error {
	if mine.Incarnation == 0 || theirs.Incarnation == 0 || mine == theirs {
		return nil
	}
	return &lineageError{mine: mine, theirs: theirs, peer: peer}
}

// Introduction exchanges lineages on a fresh connection and remembers a hub that
// has gone on without this member.
type Introduction struct {
	self func() fsm.Lineage
	// Levels are what this member tells of the command set.
	Levels func() fsm.TellLevels
	// Admission is this member's, Acquaintances what it knows of others, and forget ends it
	// when others know more of it than it does.
	Admission     *admission.File
	Acquaintances *admission.Acquaintances
	Forget        func(why string)
	// Behind is the first newer incarnation of this hub that was met. It is for
	// good: what this member holds is not the hub's state any more.
	Behind atomic.Uint64
	// remember makes it last over restarts.
	remember func(newer uint64)

	mu sync.Mutex
	// tried are the members with which a connection was made, or failed, since
	// this process started.
	tried map[string]bool
	// changed is closed when tried grows.
	changed chan struct{}
}

func NewIntroduction(self func() fsm.Lineage, remember func(newer uint64)) *Introduction {
	return &Introduction{self: self, remember: remember, tried: map[string]bool{}, changed: make(chan struct{})}
}

// note records that a connection with the peer was made or could not be.
func (i *Introduction) note(peer string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.tried[peer] {
		return
	}
	i.tried[peer] = true
	close(i.changed)
	i.changed = make(chan struct{})
}

// AwaitTried returns when every one of the peers was tried once, or ctx ends.
func (i *Introduction) AwaitTried(ctx context.Context, peers []string) {
	for {
		i.mu.Lock()
		missing := slices.ContainsFunc(peers, func(p string) bool { return !i.tried[p] })
		changed := i.changed
		i.mu.Unlock()
		if !missing {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// greet does both sides; it is symmetric. extended says that both sides speak of
// levels. The connection is not closed.
func (i *Introduction) greet(conn net.Conn, peer string, extended bool, deadline time.Time) error {
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	mine := i.self()
	hello := append([]byte(nil), lineageMagic[:]...)
	hello = binary.BigEndian.AppendUint64(hello, mine.ClusterID)
	hello = binary.BigEndian.AppendUint64(hello, mine.Incarnation)
	if _, err := conn.Write(hello); err != nil {
		return fmt.Errorf("cannot send this hub's ID to member %q: %w", peer, err)
	}
	var answer [24]byte
	if _, err := io.ReadFull(conn, answer[:]); err != nil {
		return fmt.Errorf("cannot read the hub ID of member %q: %w", peer, err)
	}
	if [8]byte(answer[:8]) != lineageMagic {
		return fmt.Errorf("cannot replicate with hub member %q, because it runs an incompatible version of tripod-hub. Run the same version on both members", peer)
	}
	theirs := fsm.Lineage{ClusterID: binary.BigEndian.Uint64(answer[8:]), Incarnation: binary.BigEndian.Uint64(answer[16:])}
	if err := compare(mine, theirs, peer); err != nil {
		if theirs.ClusterID == mine.ClusterID && theirs.Incarnation > mine.Incarnation {
			if i.Behind.CompareAndSwap(0, theirs.Incarnation) {
				i.remember(theirs.Incarnation)
			}
		}
		return err
	}
	if err := i.compareLevels(conn, peer, extended); err != nil {
		return err
	}
	return conn.SetDeadline(time.Time{})
}

// LeftBehind says that the hub has gone on without this member; nil if it has not.
func (i *Introduction) LeftBehind() error {
	newer := i.Behind.Load()
	if newer == 0 {
		return nil
	}
	return fmt.Errorf("%w (hub generation %d instead of %d). "+storeerr.HowToRejoin,
		storeerr.ErrLeftBehind, i.self().Incarnation, newer)
}
