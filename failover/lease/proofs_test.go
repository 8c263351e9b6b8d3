package lease

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// issuerWorld has one guard, several processes that give it proofs, and a leader that takes the role
// away at revision 2. Clocks drift, messages are late or lost, and processes and leaders restart.
type issuerWorld struct {
	random *rand.Rand
	config Config
	bug    string
	now    time.Duration
	events []timed

	issuers  *Issuers
	revision int64
	// The rates are those of the leader's and the guard's clock.
	leaderRate, guardRate float64
	// proven is the real time until which the guard holds a proof.
	proven time.Duration
	// silentFrom is when the guard stops asking all processes but the first.
	silentFrom time.Duration
}

type timed struct {
	at time.Duration
	do func()
}

type issuerProcess struct {
	who      Issuer
	rate     float64
	issued   *Issued[string]
	revision int64
	deadline time.Duration
	// states is false for an older program.
	states bool
	diesAt time.Duration
}

func scaled(d time.Duration, rate float64) time.Duration { return time.Duration(float64(d) * rate) }

func (w *issuerWorld) upTo(d time.Duration) time.Duration {
	return time.Duration(w.random.Int64N(int64(d)))
}

func (w *issuerWorld) rate() float64 { return 1 + w.config.Drift*float64(w.random.IntN(3)-1) }

func (w *issuerWorld) after(d time.Duration, do func()) {
	i, _ := slices.BinarySearchFunc(w.events, w.now+d, func(e timed, at time.Duration) int { return int(e.at - at) })
	w.events = slices.Insert(w.events, i, timed{w.now + d, do})
}

func (w *issuerWorld) send(do func()) {
	switch w.random.IntN(10) {
	case 0: // lost
	case 1:
		w.after(w.upTo(4*time.Second), do)
	default:
		w.after(w.upTo(5*time.Millisecond), do)
	}
}

func (w *issuerWorld) lead() {
	began := scaled(w.now, w.leaderRate)
	if w.bug == "earlier term forgotten" {
		began -= time.Hour
	}
	w.issuers = NewIssuers(w.config, began)
}

func (w *issuerWorld) start(n int) {
	p := &issuerProcess{who: Issuer{Cluster: "north-1", Process: fmt.Sprint(n)}, rate: w.rate(), issued: NewIssued[string](w.config),
		states: w.random.IntN(8) > 0, diesAt: w.now + w.upTo(time.Minute)}
	if w.bug == "processes confused" {
		p.who.Process = "replica"
	}
	var tick func()
	tick = func() {
		if w.now < p.diesAt {
			w.heartbeat(p)
			if w.now < w.silentFrom || n == 0 && p.revision < 2 {
				w.ask(p)
			}
			w.after(w.config.Tick, tick)
		}
	}
	w.after(w.upTo(w.config.Tick), tick)
}

func (w *issuerWorld) heartbeat(p *issuerProcess) {
	asked := scaled(w.now, p.rate)
	var s Statement
	if p.states {
		outstanding := p.issued.Outstanding(func(string, int64) bool { return p.revision < 2 }, asked)
		s = Statement{Revision: p.revision, Outstanding: map[string]bool{"ledger": len(outstanding) > 0 && w.bug != "outstanding ignored"}}
	}
	w.send(func() {
		if p.states || w.bug != "older program ignored" {
			w.issuers.Heard(p.who, s, scaled(w.now, w.leaderRate))
		}
		revision := w.revision
		w.issuers.Renewed(revision)
		w.send(func() {
			if revision >= p.revision {
				p.revision, p.deadline = revision, max(p.deadline, asked+w.config.TTL)
			}
		})
	})
}

func (w *issuerWorld) ask(p *issuerProcess) {
	asked := w.now
	w.send(func() {
		received := scaled(w.now, p.rate)
		if remaining := p.deadline - received; p.revision == 1 && remaining > 0 && w.now < p.diesAt {
			p.issued.Gave("ledger", 1, received, remaining)
			w.send(func() { w.proven = max(w.proven, asked+scaled(remaining, 1/w.guardRate)) })
		}
	})
}

// playIssuers reports whether the leader called the role over within 2 s of the commit, and whether
// the guard held a proof after the leader had called it over.
func playIssuers(seed uint64, bug string) (quick, violated bool) {
	w := &issuerWorld{random: rand.New(rand.NewPCG(seed, 1)), config: LAN(), bug: bug, revision: 1}
	w.leaderRate, w.guardRate = w.rate(), w.rate()
	commit := 12*time.Second + w.upTo(time.Second)
	w.silentFrom = commit - w.upTo(7*time.Second)
	w.lead()
	for n := w.random.IntN(2); n < 4; n++ {
		w.after(w.upTo(commit)*time.Duration(n/3), func() { w.start(n) })
	}
	w.after(w.upTo(3*commit), w.lead)
	w.after(commit, func() { w.revision = 2 })
	var over time.Duration
	for len(w.events) > 0 && w.now < 2*commit {
		e := w.events[0]
		w.events, w.now = w.events[1:], e.at
		e.do()
		if over == 0 && w.issuers.Over("north-1", "ledger", 2, scaled(w.now, w.leaderRate)) {
			over = w.now
		}
	}
	return over > 0 && over < commit+2*time.Second, over > 0 && w.proven > over
}

func TestAGuardHoldsNoProofOnceItsIssuersAreAccountedFor(t *testing.T) {
	quickly := 0
	for seed := range uint64(5000) {
		quick, violated := playIssuers(seed, "")
		if violated {
			t.Fatalf("seed %d: the guard holds a proof after the leader has called its role over", seed)
		}
		if quick {
			quickly++
		}
	}
	if quickly < 100 {
		t.Errorf("only %d of 5000 fences were much faster than the cluster's lease", quickly)
	}
}

func TestPlantedBugsInTheAccountOfIssuersAreFound(t *testing.T) {
	for _, bug := range []string{"outstanding ignored", "processes confused", "older program ignored", "earlier term forgotten"} {
		found := false
		for seed := uint64(0); seed < 5000 && !found; seed++ {
			_, found = playIssuers(seed, bug)
		}
		if !found {
			t.Errorf("no schedule finds the bug %q", bug)
		}
	}
}

func TestADeposedLeaderCannotAccountForIssuers(t *testing.T) {
	issuers := NewIssuers(LAN(), 0)
	issuers.Renewed(4)
	if issuers.Over("north-1", "ledger", 5, time.Minute) {
		t.Error("a leader without a renewal after the commit calls the role over")
	}
	if issuers.Renewed(5); !issuers.Over("north-1", "ledger", 5, time.Minute) {
		t.Error("the role is not over, although nobody was heard for a minute")
	}
}

func TestOnlyARenewalThatWasShortEndsEarly(t *testing.T) {
	fast := Fast()
	if err := fast.Validate(); err != nil {
		t.Fatal(err)
	}
	short, full, both := fast.Shortest().OverAfter(), fast.OverAfter(), []string{"new", "old"}
	book, plain := NewBook(fast, 0), NewBook(LAN(), 0)
	renew := func(at time.Duration, revision int64, shortOnes ...string) {
		book.AppliedShort(both, shortOnes, revision, at, at)
		plain.AppliedShort(both, shortOnes, revision, at, at)
	}
	want := func(what string, got, want time.Duration) {
		t.Helper()
		if got != want {
			t.Errorf("%s is over at %v, want %v", what, got, want)
		}
	}
	renew(time.Second, 1, "new")
	want("a lease from before the member started", book.OverAt("new"), full)
	renew(10*time.Second, 2, "new")
	want("a short lease", book.OverAt("new"), 10*time.Second+short)
	want("a full lease", book.OverAt("old"), 10*time.Second+full)
	want("a short lease, for a member with the LAN profile,", plain.OverAt("new"), 10*time.Second+full)
	renew(11*time.Second, 3, both...)
	want("a full lease with a short one after it", book.OverAt("old"), 10*time.Second+full)
	renew(12*time.Second, 4)
	want("a role that ended before a full lease", book.OverBeforeAt("new", 4), 11*time.Second+short)
	book.Restored(20 * time.Second)
	want("a lease in a snapshot", book.OverAt("new"), 20*time.Second+full)
}

func TestASilentIssuerCountsForItsLongestLease(t *testing.T) {
	fast, who := Fast(), Issuer{Cluster: "north-1", Process: "agent"}
	issuers := NewIssuers(fast, 0)
	issuers.Renewed(5)
	endsAt := func(want time.Duration) {
		t.Helper()
		if issuers.Over("north-1", "ledger", 5, want-1) || !issuers.Over("north-1", "ledger", 5, want) {
			t.Errorf("the issuer's proofs do not end at %v", want)
		}
	}
	issuers.HeardShort(who, Statement{}, 10*time.Second)
	endsAt(10*time.Second + fast.Shortest().OverAfter())
	issuers.Heard(who, Statement{}, 20*time.Second)
	issuers.HeardShort(who, Statement{}, 21*time.Second)
	endsAt(20*time.Second + fast.OverAfter())
}
