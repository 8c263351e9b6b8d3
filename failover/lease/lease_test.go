package lease

import (
	"flag"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestProfilesAreValid(t *testing.T) {
	for name, c := range map[string]Config{"LAN": LAN(), "WAN": WAN()} {
		if err := c.Validate(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestValidate(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*Config)
		want   string
	}{
		"a TTL under three ticks is refused":                     {func(c *Config) { c.TTL = 3*c.Tick - 1 }, "three ticks"},
		"a TTL under twice the election timeout is refused":      {func(c *Config) { c.RaftElection = c.TTL/2 + 1 }, "election timeout"},
		"a guard margin that eats the lease is refused":          {func(c *Config) { c.GuardMargin = c.TTL - c.Tick }, "guard margin"},
		"a guard margin that pledges come after is refused":      {func(c *Config) { c.GuardMargin = c.Tick + 1 }, "must not exceed the heartbeat interval"},
		"a missing tick is refused":                              {func(c *Config) { c.Tick = 0 }, "tick"},
		"a perfect clock is not believed":                        {func(c *Config) { c.Drift = 0 }, "drift"},
		"a leader lease longer than raft's heartbeat is refused": {func(c *Config) { c.RaftLease = c.RaftHeartbeat + 1 }, "leader lease"},
	} {
		t.Run(name, func(t *testing.T) {
			c := LAN()
			tc.change(&c)
			if err := c.Validate(); err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Fatalf("got error %v, want one that says %q", err, tc.want)
			}
		})
	}
}

// clock maps real time to what a process reads, at a rate within the drift.
type clock struct {
	rate   float64
	origin time.Duration
}

func (c clock) at(real time.Duration) time.Duration {
	return c.origin + time.Duration(float64(real)*c.rate)
}

func drawClock(t *rapid.T, drift float64, name string) clock {
	// Extremes are drawn often: that is where the arithmetic can be wrong.
	rate := rapid.OneOf(
		rapid.SampledFrom([]float64{1 - drift, 1, 1 + drift}),
		rapid.Float64Range(1-drift, 1+drift),
	).Draw(t, name+" rate")
	return clock{rate: rate, origin: time.Duration(rapid.Int64Range(0, int64(time.Hour)).Draw(t, name+" origin"))}
}

// history plays one cluster against one hub member's book: heartbeats with
// delays on every leg, a hub that starts in between, and one fencing commit.
type history struct {
	agent, hub clock
	config     Config
	holder     *Holder
	book       *Book
	// real deadlines: until when the agent acts on roles, in real time.
	heldUntil  time.Duration
	namedUntil time.Duration // the fenced role
	fencingRev int64
	// fedUntil is the real time of the last application. The book forgets what was
	// over by then, so it is not asked about an instant before.
	fedUntil time.Duration
}

// realOf returns the real time at which the agent's clock reads local.
func (h *history) realOf(local time.Duration) time.Duration {
	return time.Duration(float64(local-h.agent.origin) / h.agent.rate)
}

func play(t *rapid.T, config Config) *history {
	h := &history{config: config, agent: drawClock(t, config.Drift, "agent"), hub: drawClock(t, config.Drift, "hub")}
	h.holder = NewHolder(1)
	start := time.Duration(rapid.Int64Range(0, int64(3*time.Second)).Draw(t, "hub starts"))
	h.book = NewBook(config, h.hub.at(start))
	h.fencingRev = rapid.Int64Range(1, 12).Draw(t, "fencing revision")
	beats := rapid.IntRange(0, 10).Draw(t, "beats")
	real, applied := time.Duration(0), time.Duration(0)
	revision := int64(0)
	delay := rapid.OneOf(rapid.Just(int64(0)), rapid.Int64Range(0, int64(2*config.TTL)))
	for range beats {
		real += time.Duration(rapid.Int64Range(0, int64(2*config.Tick)).Draw(t, "gap"))
		seq := h.holder.Ask(h.agent.at(real))
		// The log orders applications, so they never go back.
		applied = max(applied, real+time.Duration(delay.Draw(t, "to commit")))
		revision += rapid.Int64Range(0, 3).Draw(t, "writes between")
		if applied >= start {
			h.book.Applied([]string{"a"}, revision, 0, h.hub.at(applied))
			h.fedUntil = applied
		}
		back := applied + time.Duration(delay.Draw(t, "way back"))
		read := revision + rapid.Int64Range(0, 2).Draw(t, "state read later")
		verdict := h.holder.Answer(seq, Stamp{1, 1, read}, config.TTL, h.agent.at(back))
		if verdict != Accepted {
			continue
		}
		until := h.realOf(h.holder.Deadline())
		h.heldUntil = max(h.heldUntil, until)
		if read < h.fencingRev {
			h.namedUntil = max(h.namedUntil, until)
		}
	}
	return h
}

func (h *history) check(t *rapid.T, now time.Duration) {
	if now < h.fedUntil {
		return
	}
	local := h.hub.at(now)
	if h.book.SurelyOver("a", local) && now < h.heldUntil {
		t.Fatalf("at %v the hub says over, but the agent holds its roles until %v", now, h.heldUntil)
	}
	if h.book.OverBefore("a", h.fencingRev, local) && now < h.namedUntil {
		t.Fatalf("at %v the hub says the fenced role is over, but the agent holds it until %v", now, h.namedUntil)
	}
}

func checkHistory(t *rapid.T, config Config) {
	h := play(t, config)
	// The earliest instants at which the book says over are the hardest ones.
	for _, local := range []time.Duration{h.book.OverAt("a"), h.book.OverBeforeAt("a", h.fencingRev)} {
		now := time.Duration(float64(local-h.hub.origin) / h.hub.rate)
		h.check(t, now-1)
		h.check(t, now+1)
	}
	h.check(t, time.Duration(rapid.Int64Range(0, int64(40*time.Second)).Draw(t, "now")))
}

func TestSurelyOverImpliesThatTheAgentsDeadlineHasPassed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		config := rapid.SampledFrom([]Config{LAN(), WAN()}).Draw(t, "profile")
		checkHistory(t, config)
	})
}

// TestThePropertyCanFail plants the bugs that the property exists for.
func TestThePropertyCanFail(t *testing.T) {
	// The failures below are wanted: none is to be kept for replay.
	if err := flag.Set("rapid.nofailfile", "true"); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = flag.Set("rapid.nofailfile", "false") }()
	// The first-order bug shows only when both clocks are at the edge of their drift.
	if err := flag.Set("rapid.checks", "20000"); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = flag.Set("rapid.checks", "100") }()
	for name, plant := range map[string]func(*history){
		"a wait of TTL without drift":          func(h *history) { h.book.wait = h.config.TTL },
		"a wait of TTL(1+2ρ), the first order": func(h *history) { h.book.wait = time.Duration(float64(h.config.TTL) * (1 + 2*h.config.Drift)) },
		"a start that is not counted":          func(h *history) { h.book.floor = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			if !fails(func() {
				rapid.Check(quiet{t}, func(t *rapid.T) {
					h := play(t, LAN())
					plant(h)
					for _, local := range []time.Duration{h.book.OverAt("a"), h.book.OverBeforeAt("a", h.fencingRev)} {
						h.check(t, time.Duration(float64(local-h.hub.origin)/h.hub.rate)+1)
					}
				})
			}) {
				t.Fatal("the planted bug was not found")
			}
		})
	}
}

// quiet turns rapid's failure into a panic that fails can see.
type quiet struct{ *testing.T }

type found struct{}

func (quiet) Errorf(string, ...any) { panic(found{}) }
func (quiet) Fatalf(string, ...any) { panic(found{}) }
func (quiet) FailNow()              { panic(found{}) }
func (quiet) Logf(string, ...any)   {}
func (quiet) Helper()               {}
func (quiet) Name() string          { return "planted" }

func fails(f func()) (failed bool) {
	defer func() {
		if r := recover(); r != nil {
			if _, ok := r.(found); !ok {
				panic(r)
			}
			failed = true
		}
	}()
	f()
	return false
}

func TestBook(t *testing.T) {
	c := LAN()
	wait := c.OverAfter()
	for name, tc := range map[string]struct {
		feed func(*Book)
		at   time.Duration
		rev  int64
		over bool
		past bool
	}{
		"an unknown cluster counts from the member's start":      {func(b *Book) {}, wait - 1, 5, false, false},
		"an unknown cluster is over a wait after the start":      {func(b *Book) {}, wait, 5, true, true},
		"a renewal moves the lease":                              {func(b *Book) { b.Applied([]string{"a"}, 3, 0, time.Second) }, wait, 5, false, false},
		"a renewal of another cluster does not":                  {func(b *Book) { b.Applied([]string{"b"}, 3, 0, time.Second) }, wait, 5, true, true},
		"a renewal at the fencing revision cannot name the role": {func(b *Book) { b.Applied([]string{"a"}, 5, 0, time.Second) }, wait, 5, false, true},
		"a renewal below the fencing revision can":               {func(b *Book) { b.Applied([]string{"a"}, 4, 0, time.Second) }, wait, 5, false, false},
		"two renewals at one revision count as the later": {func(b *Book) {
			b.Applied([]string{"a"}, 4, 0,
				1)
			b.Applied([]string{"a"}, 4, 0, time.Second)
		}, wait + 1, 5, false, false},
		"a restored snapshot may hold renewals, so all starts again": {func(b *Book) { b.Restored(time.Second) }, wait, 5, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			b := NewBook(c, 0)
			tc.feed(b)
			if got := b.SurelyOver("a", tc.at); got != tc.over {
				t.Errorf("SurelyOver is %v, want %v", got, tc.over)
			}
			if got := b.OverBefore("a", tc.rev, tc.at); got != tc.past {
				t.Errorf("OverBefore is %v, want %v", got, tc.past)
			}
		})
	}
}

func TestABookTellsHowSteadilyTheHubRenews(t *testing.T) {
	const second = time.Second
	a := []string{"a"}
	for name, tc := range map[string]struct {
		feed func(*Book)
		at   time.Duration
		want time.Duration
	}{
		"a member that was told nothing knows its own time": {func(*Book) {}, second, second},
		"the first renewal of a hub begins the count":       {func(b *Book) { b.Applied(a, 1, 0, second) }, 3 * second, 2 * second},
		"a young member takes an older one's word":          {func(b *Book) { b.Applied(a, 1, 60*second, second) }, 3 * second, 62 * second},
		"a replayed renewal says nothing": {func(b *Book) { b.Applied(a, 1, 60*second, second); b.Applied(a, 1, 0, second) },
			3 * second, 2 * second},
		"a renewal of nobody counts":                        {func(b *Book) { b.Applied(nil, 1, 60*second, second) }, 3 * second, 62 * second},
		"a pause as long as every lease ends it":            {func(b *Book) { b.Applied(a, 1, 60*second, second) }, 6*second + 1, 0},
		"what came before a restored snapshot is not known": {func(b *Book) { b.Applied(a, 1, 60*second, second); b.Restored(second) }, 2 * second, second},
	} {
		t.Run(name, func(t *testing.T) {
			b := NewBook(LAN(), 0)
			tc.feed(b)
			if got := b.Steady(tc.at); got != tc.want {
				t.Errorf("Steady is %v, want %v", got, tc.want)
			}
		})
	}
}

func TestABookForgetsAllButAFewOfWhatIsOver(t *testing.T) {
	const day = 24 * 60 * 60
	b := NewBook(LAN(), 0)
	for i := range day {
		b.Applied([]string{"a"}, int64(i), 0, time.Duration(i)*time.Second)
	}
	a := b.accounts["a"]
	if len(a.recent) > 7 || len(a.past) > 2000 {
		t.Fatalf("after a day the book keeps %d renewals that may run and %d that are over", len(a.recent), len(a.past))
	}
	for _, ago := range []int{1, 7, 60, 600, 3600, day / 2} {
		asked := time.Duration(ago) * time.Second
		said := time.Duration(day)*time.Second - b.Counted("a", int64(day-ago+1))
		if said < asked || said > asked+max(time.Second, asked/32) {
			t.Errorf("a renewal %v ago is said to be %v old", asked, said)
		}
	}
}

// TestABookKnowsForHowLongItWasPrompt feeds a renewal each second, whose proposer
// began an hour before the member, and looks two seconds after the last.
func TestABookKnowsForHowLongItWasPrompt(t *testing.T) {
	const second = time.Second
	feed := func(b *Book, from, to int, at func(proposed time.Duration) time.Duration) {
		for i := from; i < to; i++ {
			proposed := time.Duration(i) * second
			b.Applied([]string{"a"}, int64(i), time.Hour+proposed, at(proposed))
		}
	}
	intime := func(p time.Duration) time.Duration { return p }
	for name, tc := range map[string]struct {
		feed func(*Book)
		want time.Duration
	}{
		"a member that was told nothing knows its own time": {func(*Book) {}, 62 * second},
		"a young member knows nothing of the time before":   {func(b *Book) { feed(b, 40, 61, intime) }, 22 * second},
		"a little late is prompt": {func(b *Book) {
			feed(b, 1, 61, func(p time.Duration) time.Duration { return p + (p/second)%3*second })
		}, 60 * second},
		"another drift is prompt": {func(b *Book) {
			feed(b, 1, 61, func(p time.Duration) time.Duration { return second + p*97/100 })
		}, 60030 * time.Millisecond},
		"all at once is late": {func(b *Book) {
			feed(b, 1, 20, intime)
			feed(b, 20, 61, func(time.Duration) time.Duration { return 60 * second })
		}, 2 * second},
		"one that comes late": {func(b *Book) {
			feed(b, 1, 40, intime)
			feed(b, 40, 41, func(time.Duration) time.Duration { return 60 * second })
		}, 2 * second},
		"ever later": {func(b *Book) {
			feed(b, 1, 41, intime)
			feed(b, 41, 50, func(p time.Duration) time.Duration { return p + (p-40*second)/2 })
		}, 13 * second}, // the sixth, applied at 49 s, is more than 2.5 s late
		"nearer and nearer after that": {func(b *Book) {
			feed(b, 1, 20, intime)
			feed(b, 20, 61, func(p time.Duration) time.Duration { return 40*second + (p-20*second)/2 })
		}, 4 * second}, // late by 2.5 s until then
		"what came before a restored snapshot is not known": {func(b *Book) { feed(b, 1, 61, intime); b.Restored(60 * second) }, 2 * second},
		"a replayed one says nothing":                       {func(b *Book) { feed(b, 1, 60, intime); b.Applied(nil, 61, 0, 60*second) }, 2 * second},
	} {
		t.Run(name, func(t *testing.T) {
			b := NewBook(LAN(), 0)
			tc.feed(b)
			if got := b.Prompt(62 * second); got != tc.want {
				t.Errorf("Prompt is %v, want %v", got, tc.want)
			}
		})
	}
}

// TestABookKnowsWhoseLeaseRanOut feeds renewals of b each second, and of a but for the
// time from 20 s on.
func TestABookKnowsWhoseLeaseRanOut(t *testing.T) {
	const second = time.Second
	type feed struct {
		gap     int                               // seconds that a is silent
		applied func(time.Duration) time.Duration // when, of what was proposed then
		told    func(time.Duration) time.Duration // what the renewal says of the hub
		pause   bool                              // b is silent, too
		restore bool                              // in the middle of it
	}
	intime := func(p time.Duration) time.Duration { return p }
	steady := func(p time.Duration) time.Duration { return time.Hour + p }
	for name, tc := range map[string]struct {
		feed feed
		want bool
	}{
		"a gap as long as a lease may be is none": {feed{gap: 5, applied: intime, told: steady}, false},
		"a longer one is":                         {feed{gap: 7, applied: intime, told: steady}, true},
		"it is seen if it is applied all at once": {feed{gap: 7, applied: func(p time.Duration) time.Duration { return max(p, 40*second) }, told: steady}, true},
		"a leader's count may lack what the last one's log took": {feed{gap: 6, applied: func(p time.Duration) time.Duration { return max(p, 25*second) },
			told: func(p time.Duration) time.Duration {
				return steady(p) - map[bool]time.Duration{true: 0, false: 2 * second}[p < 22*second]
			}}, true},
		"the hub's own outage is no cluster's": {feed{gap: 9, applied: intime, told: func(p time.Duration) time.Duration {
			return map[bool]time.Duration{true: steady(p), false: p - 29*second}[p < 25*second]
		}, pause: true}, false},
		"what is replayed says nothing": {feed{gap: 9, applied: intime, told: func(time.Duration) time.Duration { return 0 }}, false},
		"a snapshot may hide renewals":  {feed{gap: 9, applied: intime, told: steady, restore: true}, false},
		"another leader's count may be a bit more": {feed{gap: 4, applied: intime, told: func(p time.Duration) time.Duration {
			return steady(p) + map[bool]time.Duration{true: 0, false: 2 * second}[p < 22*second]
		}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			b := NewBook(LAN(), 0)
			at, ever := time.Duration(0), false
			for i := 1; i < 45; i++ {
				p := time.Duration(i) * second
				silent := i > 20 && i < 20+tc.feed.gap
				if tc.feed.restore && i == 23 {
					b.Restored(p)
				}
				switch {
				case !silent:
					b.Applied([]string{"a", "b"}, int64(i), tc.feed.told(p), tc.feed.applied(p))
				case !tc.feed.pause:
					b.Applied([]string{"b"}, int64(i), tc.feed.told(p), tc.feed.applied(p))
				}
				if a, lapsed := b.Lapsed("a"); lapsed {
					at, ever = a, true
				}
			}
			if ever != tc.want {
				t.Fatalf("Lapsed is %v, %t, want %t", at, ever, tc.want)
			}
			if _, others := b.Lapsed("b"); others {
				t.Error("b, which was renewed all the time or when the hub was, has lapsed")
			}
		})
	}
}

func TestALapseIsForgottenWhenAllClustersAreBack(t *testing.T) {
	b := NewBook(LAN(), 0)
	for i := 1; i < 70; i++ {
		renewed := []string{"c"}
		if i < 20 || i >= 30 {
			renewed = append(renewed, "a")
		}
		if i < 35 || i >= 50 {
			renewed = append(renewed, "b")
		}
		now := time.Duration(i) * time.Second
		b.Applied(renewed, int64(i), time.Hour+now, now)
		if _, lapsed := b.Lapsed("a"); lapsed != (i >= 30 && now < 50*time.Second+Recovery) {
			t.Fatalf("after %v, Lapsed is %t", now, lapsed)
		}
	}
}

// TestTheWayThroughTheLogIsNotLostFromTheCount plays an hour of a leader whose
// renewals take 300 ms of each second to be applied.
func TestTheWayThroughTheLogIsNotLostFromTheCount(t *testing.T) {
	b := NewBook(LAN(), 0)
	const way = 300 * time.Millisecond
	for now := time.Second; now < time.Hour; now += time.Second {
		b.Applied(nil, 1, b.Steady(now), now+way)
	}
	if got := b.Steady(time.Hour); got < 57*time.Minute {
		t.Errorf("after an hour the hub is said to be steady for %v", got)
	}
	if got := b.Prompt(time.Hour); got < 59*time.Minute {
		t.Errorf("after an hour the leader is said to be prompt for %v", got)
	}
}

func TestHolder(t *testing.T) {
	const ttl = 5 * time.Second
	stamp := func(revision int64) Stamp { return Stamp{Incarnation: 2, Term: 1, Revision: revision} }
	h := NewHolder(2)
	h.Ask(0)
	h.Ask(time.Second)
	steps := []struct {
		name     string
		seq      uint64
		stamp    Stamp
		now      time.Duration
		want     Verdict
		deadline time.Duration
	}{
		{"an older incarnation is refused", 2, Stamp{1, 9, 99}, time.Second, RefusedIncarnation, 0},
		{"a number that was never asked is refused", 3, stamp(5), time.Second, RefusedUnasked, 0},
		{"an answer after its own deadline is refused", 1, stamp(5), ttl, RefusedLate, 0},
		{"the deadline counts from when it was asked", 2, stamp(5), 3 * time.Second, Accepted, time.Second + ttl},
		{"an older account of the roles is refused", 2, stamp(4), 3 * time.Second, RefusedStale, time.Second + ttl},
		{"a newer account for an older question does not shorten the lease", 1, stamp(6), 4 * time.Second, Accepted, time.Second + ttl},
		{"a late repetition does not lengthen it", 2, stamp(6), 5 * time.Second, Accepted, time.Second + ttl},
		{"a new incarnation starts its own account", 1, Stamp{3, 1, 1}, 4 * time.Second, Accepted, ttl},
		{"and the old one is refused from then on", 2, stamp(7), 4 * time.Second, RefusedIncarnation, ttl},
	}
	for _, s := range steps {
		if got := h.Answer(s.seq, s.stamp, ttl, s.now); got != s.want {
			t.Errorf("%s: verdict %v, want %v", s.name, got, s.want)
		}
		if got := h.Deadline(); got != s.deadline {
			t.Errorf("%s: deadline %v, want %v", s.name, got, s.deadline)
		}
	}
	if h.Holds(ttl) || !h.Holds(ttl-1) {
		t.Error("roles are held until the deadline and not at it")
	}
}
