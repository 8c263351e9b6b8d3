package lease

import (
	"testing"
	"time"
)

// follower is a hub member that applies each renewal when it is proposed.
type follower struct {
	*Book
	now time.Duration
}

// renew renews the clusters now, and then once in each tick for the duration.
func (f *follower) renew(duration time.Duration, clusters ...string) {
	for end := f.now + duration; ; f.now += f.config.Tick {
		f.AppliedShort(clusters, clusters, 1, f.ShortSteady(f.now), f.now)
		if f.now >= end {
			return
		}
	}
}

func TestOnlyAPauseOfARegularLeaseIsAnOutageOfTheHub(t *testing.T) {
	for _, profile := range []Config{LAN(), Fast()} {
		for pause := 100 * time.Millisecond; pause < 8*time.Second; pause += 100 * time.Millisecond {
			f := follower{Book: NewBook(profile, 0)}
			f.renew(time.Minute, "north-1")
			f.now += pause
			for _, when := range []string{"before", "after"} {
				if steady := f.Steady(f.now); steady < time.Minute != (pause > profile.TTL) {
					t.Errorf("short lease %v, pause of %v: the hub has been steady for %v %s the next renewals", profile.Short.TTL, pause, steady, when)
				}
				f.renew(2*time.Second, "north-1")
			}
		}
	}
}

func TestAMemberThatCatchesUpDoesNotMistakeAnOutageForAnElection(t *testing.T) {
	book := NewBook(Fast(), 0)
	book.Applied(nil, 1, time.Hour, time.Second)
	book.Applied(nil, 1, 0, time.Second+time.Millisecond)
	if steady := book.Steady(2 * time.Second); steady > time.Second {
		t.Errorf("the hub has been steady for %v, a second after an outage of unknown length", steady)
	}
}

func TestAnElectionIsNoOutageOfTheClustersThatAreRenewedAfterIt(t *testing.T) {
	for _, profile := range []Config{LAN(), Fast()} {
		short := profile.Shortest()
		for pause := short.Tick; pause <= short.TTL; pause += 50 * time.Millisecond {
			f := follower{Book: NewBook(profile, 0)}
			f.renew(time.Minute, "healthy", "lost")
			f.now += pause
			f.renew(0)
			f.now += short.Tick
			f.renew(short.TTL+short.Tick, "healthy")
			f.renew(0, "lost")
			for cluster, want := range map[string]bool{"healthy": false, "lost": true} {
				if _, lapsed := f.Lapsed(cluster); lapsed != want {
					t.Errorf("lease of %v, election of %v: lapsed is %v for the %s cluster", short.TTL, pause, lapsed, cluster)
				}
			}
		}
	}
}
