package election

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/raft"

	"tripod.dev/tripod/hub/store/admission"
	"tripod.dev/tripod/hub/store/raftlog"
	"tripod.dev/tripod/hub/store/settings"
	"tripod.dev/tripod/internal/retry"
)

// Patience has a follower stand for election between one and two heartbeat time-outs
// after the leader's last word, which is what Raft asks for (Ongaro, section 3.4).
// The timer in hashicorp/raft does not begin anew at a word: it looks every one to two
// time-outs, and when it finds a word younger than one it looks again one to two
// later, so that some followers wait for three.
//
// Members have their turns one after another, so that no two of them stand at the
// same moment and split the votes.
type Patience struct {
	Self      raft.ServerID
	Heartbeat time.Duration
	Admission *admission.File
	Raft      *raft.Raft
	Log       *slog.Logger
}

// turns is how many turns there are at least between one and two time-outs.
const turns = 5

// turn is after how long without a word of the leader a member stands: of n voters
// the one that is at place, from 0, in an order that all know. luck is from 0 to 1;
// it keeps the turns of places apart, and the same place from always being right or
// wrong by the same.
//
// Nobody has the first turn: a leader's words reach the others up to a fifth of a
// time-out apart, and who stands while another heard the leader less than a time-out
// ago is refused (ballots).
func turn(heartbeat time.Duration, place, n int, luck float64) time.Duration {
	width := heartbeat / time.Duration(max(turns, n+1))
	return heartbeat + time.Duration(place+1)*width + time.Duration(luck*float64(width/2))
}

func (p *Patience) Run(ctx context.Context) {
	wait := p.Heartbeat
	for {
		if retry.Sleep(ctx, wait) != nil {
			return
		}
		if wait = p.Heartbeat; !p.Admission.Now.Load().Sleeps() {
			wait = p.look(time.Now(), rand.Float64())
		}
	}
}

// asleep is the time-out of a member that must not stand for election.
const asleep = 10 * 365 * 24 * time.Hour

// Timeouts are Raft's, for heartbeats and for elections.
func Timeouts(t settings.Timing, sleeps bool) (heartbeat, election time.Duration) {
	if sleeps {
		return asleep, asleep
	}
	// patience makes the heartbeat time-out longer for a moment.
	return t.Heartbeat, max(t.Election, t.Heartbeat+longer)
}

func SetTimeouts(r *raft.Raft, t settings.Timing, sleeps bool) error {
	c := r.ReloadableConfig()
	c.HeartbeatTimeout, c.ElectionTimeout = Timeouts(t, sleeps)
	if err := r.ReloadConfig(c); err != nil {
		return fmt.Errorf("cannot set Raft's timeouts: %w", err)
	}
	return nil
}

// look ends the patience if it is time, and says when to look again.
func (p *Patience) look(now time.Time, luck float64) time.Duration {
	place, voters := raftlog.VoterPlace(p.Self, p.Raft.GetConfiguration().Configuration().Servers)
	last := p.Raft.LastContact()
	// Who has never heard a leader is at its start: that is left to Raft's own timer.
	if place < 0 || last.IsZero() || p.Raft.State() != raft.Follower {
		return p.Heartbeat
	}
	if left := turn(p.Heartbeat, place, voters, luck) - now.Sub(last); left > 0 {
		return left
	}
	if err := p.end(); err != nil {
		p.Log.Error("the hub leader is unresponsive, and the election of a new leader may be delayed because the Raft timeout cannot be changed",
			"error", err)
	}
	return p.Heartbeat
}

// longer is by how much the time-out is made longer, so that it can get shorter.
const longer = time.Nanosecond

// end has Raft look at once whether it heard the leader within a time-out, and stand
// for election if not: it does so when its time-out gets shorter.
func (p *Patience) end() error {
	for _, heartbeat := range []time.Duration{p.Heartbeat + longer, p.Heartbeat} {
		c := p.Raft.ReloadableConfig()
		c.HeartbeatTimeout = heartbeat
		if err := p.Raft.ReloadConfig(c); err != nil {
			return fmt.Errorf("cannot set Raft's heartbeat timeout to %s: %w", heartbeat, err)
		}
	}
	return nil
}
