package controller

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// simulatedStore commits each write after a round trip, and after the CPU time of all writes before it.
type simulatedStore struct {
	roundTrip, cpuPerWrite time.Duration
}

// turn performs n writes as a turn does, and returns its duration and its slowest write.
func (s simulatedStore) turn(c *concurrency, n int) (took, slowest time.Duration) {
	var writes sync.WaitGroup
	began, busyUntil := time.Now(), time.Now()
	for range n {
		release := c.acquire()
		busyUntil = time.Now().Add(max(time.Until(busyUntil), 0) + s.cpuPerWrite)
		latency := time.Until(busyUntil) + s.roundTrip
		slowest = max(slowest, latency)
		writes.Go(func() {
			defer release()
			<-time.After(latency)
		})
	}
	writes.Wait()
	return time.Since(began), slowest
}

var distantStore = simulatedStore{roundTrip: 30 * time.Millisecond}

func TestATurnWaitsForOneCommitIfCPUIsAvailable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newConcurrency()
		if took, _ := distantStore.turn(c, 2*maxConcurrency); took > 7*distantStore.roundTrip {
			t.Errorf("the first large turn took %v, so the limit has not doubled with each commit", took)
		}
		if took, _ := distantStore.turn(c, maxConcurrency); took != distantStore.roundTrip {
			t.Errorf("the second large turn took %v, want one commit of %v", took, distantStore.roundTrip)
		}
	})
}

func TestWritesDoNotQueueIfCPUIsTheBottleneck(t *testing.T) {
	for name, before := range map[string]func(*concurrency){
		"in a new controller": func(*concurrency) {},
		"after many small turns": func(c *concurrency) {
			for range 2 * maxConcurrency {
				distantStore.turn(c, 1)
			}
		},
		"long after an outage with idle CPU": func(c *concurrency) {
			distantStore.turn(c, 4*maxConcurrency)
			<-time.After(concurrencyMemory + time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, busy := newConcurrency(), simulatedStore{distantStore.roundTrip, time.Millisecond}
				before(c)
				if _, slowest := busy.turn(c, 10*maxConcurrency); slowest > 3*maxQueueing {
					t.Errorf("the slowest write took %v", slowest)
				}
			})
		})
	}
}

func TestLateWritesLowerTheLimitUntilTheStoreRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stalled := newConcurrency(), simulatedStore{roundTrip: 2 * lateWrite}
		if stalled.turn(c, c.initial); c.limit != max(c.initial/2, minConcurrency) {
			t.Errorf("one late commit changed the limit from %d to %d, want half", c.initial, c.limit)
		}
		if stalled.turn(c, maxConcurrency); c.limit != minConcurrency {
			t.Errorf("the limit is %d after many late commits, want %d", c.limit, minConcurrency)
		}
		if distantStore.turn(c, 4*maxConcurrency); c.limit != maxConcurrency {
			t.Errorf("the limit is %d after the store has recovered, want %d", c.limit, maxConcurrency)
		}
	})
}

func TestALongTurnIsFollowedByARest(t *testing.T) {
	tests := map[string]struct {
		took          time.Duration
		rested, whole time.Duration // after its beginning
		brief         bool
	}{
		"a small fleet":               {took: time.Millisecond, rested: 4 * time.Millisecond, whole: 16 * time.Millisecond},
		"a large one":                 {took: 40 * time.Millisecond, rested: 160 * time.Millisecond, whole: 640 * time.Millisecond},
		"a machine that stands still": {took: 10 * time.Second, rested: maxTurnDelay, whole: maxFullTurnDelay},
		"a brief turn":                {took: 10 * time.Millisecond, rested: 40 * time.Millisecond, brief: true},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			c := &Controller{started: time.Now().Add(-time.Hour)}
			started := c.uptime() - tt.took
			c.pace(tt.brief, tt.took)
			if off := c.nextTurn - started - tt.rested; off < 0 || off > time.Second {
				t.Errorf("the next turn is %v after this one, want %v", c.nextTurn-started, tt.rested)
			}
			if off := c.nextFullTurn - started - tt.whole; !tt.brief && (off < 0 || off > time.Second) || tt.brief && c.nextFullTurn != 0 {
				t.Errorf("the next whole turn is %v after this one, want %v", c.nextFullTurn-started, tt.whole)
			}
		})
	}
}
