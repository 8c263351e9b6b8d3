package guard

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// timedStore is a store whose test writes succeed after the duration that latency returns.
type timedStore struct {
	*database
	latency func() time.Duration
}

func (s timedStore) TestWrite() error {
	<-time.After(s.latency())
	return nil
}

// longestStall samples a primary's status for five minutes, and returns the longest time for which its storage was stalled.
func longestStall(t *testing.T, configure func(*Parts)) (longest time.Duration, stalledAtEnd bool) {
	const interval = 100 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		g := newGuard(t, &database{})
		configure(&g.parts)
		prove(t, g, asPrimary, 1, time.Hour)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			monitor{g}.watchStorage(ctx)
		}()
		var current time.Duration
		for range 5 * time.Minute / interval {
			<-time.After(interval)
			if current += interval; !g.Status().GetHealth().GetStorageStalled() {
				current = 0
			}
			longest, stalledAtEnd = max(longest, current), current > 0
		}
		cancel()
		<-ended
	})
	return longest, stalledAtEnd
}

func TestADiskIsStalledWhileEveryWriteIsSlow(t *testing.T) {
	const threshold = 30 * time.Second // the default of storageTimeoutSeconds
	const fast, slow = 5 * time.Millisecond, 4 * time.Second
	for name, tc := range map[string]struct {
		latency         func(write int) time.Duration
		fails, recovers bool
	}{
		"a healthy disk":                {latency: func(int) time.Duration { return fast }, recovers: true},
		"a busy disk":                   {latency: func(int) time.Duration { return 900 * time.Millisecond }, recovers: true},
		"a disk with frequent stalls":   {latency: func(n int) time.Duration { return []time.Duration{slow, slow, slow, fast}[min(n, 39)%4] }, recovers: true},
		"a crawling disk":               {latency: func(int) time.Duration { return slow }, fails: true},
		"a crawling disk that recovers": {latency: func(n int) time.Duration { return []time.Duration{slow, fast}[min(n/20, 1)] }, fails: true, recovers: true},
	} {
		for _, volume := range []string{"data volume", "WAL volume"} {
			t.Run(name+" as the "+volume, func(t *testing.T) {
				writes := 0
				disk := timedStore{&database{}, func() time.Duration { writes++; return tc.latency(writes) }}
				longest, stalledAtEnd := longestStall(t, func(p *Parts) {
					if p.Store = disk; volume == "WAL volume" {
						p.Store, p.TestWrite = timedStore{&database{}, func() time.Duration { return 0 }}, disk.TestWrite
					}
				})
				if longest >= threshold != tc.fails || stalledAtEnd == tc.recovers {
					t.Errorf("the longest stall lasted %v, and the last status has stalled=%v", longest, stalledAtEnd)
				}
			})
		}
	}
}

func TestOnlyTheWALOfAStandbyIsServed(t *testing.T) {
	for name, tc := range map[string]struct {
		memory Memory
		want   error
	}{
		"a standby":            {Memory{Formed: true, Standby: true}, nil},
		"a stopped primary":    {Memory{Formed: true, Held: 1}, ErrRefused},
		"an unfinished rewind": {Memory{Formed: true, Standby: true, Torn: true}, ErrRefused},
	} {
		if err := NewCore(tc.memory, 0).admitServeWAL(); !errors.Is(err, tc.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
