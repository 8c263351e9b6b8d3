package etcd

import (
	"context"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"tripod.dev/tripod/test/bench/process"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
)

var (
	benchMirror   = flag.Bool("etcd.bench", false, "run the benchmark")
	benchKeys     = flag.Int("etcd.keys", 100_000, "the keys of a first copy; the memory row also copies ten times as many")
	benchFaults   = flag.Int("etcd.faults", 1000, "the number of faults")
	benchDuration = flag.Duration("etcd.duration", 10*time.Second, "how long the lag is measured")
)

const (
	benchRoundTrip  = 30 * time.Millisecond
	benchValueBytes = 256
	writesPerSecond = 1000
)

var benchSites = siteOptions{roundTrip: benchRoundTrip, fsync: true}

func TestBenchMirror(t *testing.T) {
	if !*benchMirror {
		t.Skip("run make bench-mirror")
	}
	t.Run("first-copy", benchFirstCopy)
	t.Run("lag", benchLag)
	t.Run("memory", benchMemory)
	t.Run("faults", benchFaultRow)
	t.Run("switchover", benchSwitchover)
}

func (s *site) count() int64 {
	r, err := s.root.Get(s.t.Context(), testPrefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	noError(s.t, err)
	return r.Count
}

func (s *site) awaitKeys() {
	eventually(s.t, func() error {
		if s.count() == 0 {
			return fmt.Errorf("%s has no keys", s.set.Cluster)
		}
		return nil
	})
}

// firstCopy includes the start of the process and its connections.
func firstCopy(t *testing.T, source, target *site) (seconds, peakMiB float64) {
	began := time.Now()
	pid, kill := target.startMirrorProcess(target.call(1, source))
	state := target.awaitRevision(1)
	seconds = time.Since(began).Seconds()
	peak, err := process.PeakMemory(pid)
	noError(t, err)
	if kill(); !digestsEqual(source, target, state) {
		t.Fatal("the copy differs from the source")
	}
	target.kill()
	return seconds, float64(peak) / (1 << 20)
}

func benchFirstCopy(t *testing.T) {
	north, south := newPair(t, benchSites)
	north.fill("k", 0, *benchKeys, benchValueBytes)
	seconds, _ := firstCopy(t, north, south)
	report.Row{Bench: fmt.Sprintf("mirror/first-copy/%d", *benchKeys), Ours: float64(*benchKeys) / seconds, Unit: "keys/s", Better: report.Higher}.Print(os.Stdout)
}

// measureLag returns the times from each write's acknowledgement to its event on the target.
// A write that has not arrived two seconds after the last one counts with its age, which is a lower bound.
func measureLag(t *testing.T, source, target *site) (lags []time.Duration, complete bool) {
	source.put("ready", "")
	target.awaitKeys()
	pause(t.Context(), time.Second) // the mirror opens its watch after the first copy
	writes := int(benchDuration.Seconds() * writesPerSecond)
	acknowledged, arrived := make([]time.Time, writes), make([]time.Time, writes)
	ctx, cancel := context.WithCancel(t.Context())
	events := target.root.Watch(ctx, testPrefix, clientv3.WithPrefix())
	var watcher, writers sync.WaitGroup
	watcher.Go(func() {
		for response := range events {
			for _, e := range response.Events {
				if n, err := strconv.Atoi(string(e.Kv.Key[len(testPrefix):])); err == nil {
					arrived[n] = time.Now()
				}
			}
		}
	})
	began, value := time.Now(), strings.Repeat("v", benchValueBytes)
	for n := range writes {
		pause(ctx, time.Until(began.Add(time.Duration(n)*time.Second/writesPerSecond)))
		writers.Go(func() {
			if _, err := source.root.Put(ctx, testPrefix+strconv.Itoa(n), value); err != nil {
				t.Error(err)
			}
			acknowledged[n] = time.Now()
		})
	}
	writers.Wait()
	complete = time.Since(began) < *benchDuration*105/100 // otherwise the source has not sustained the rate
	pause(ctx, 2*time.Second)
	cancel()
	watcher.Wait()
	lags = make([]time.Duration, writes)
	for n, at := range arrived {
		if at.IsZero() {
			at, complete = time.Now(), false
		}
		lags[n] = at.Sub(acknowledged[n])
	}
	return lags, complete
}

func benchLag(t *testing.T) {
	north, south := newPair(t, benchSites)
	_, kill := south.startMirrorProcess(south.call(1, north))
	lags, complete := measureLag(t, north, south)
	kill()
	report.Row{Bench: "mirror/lag/p99", Ours: stats.Percentile(lags, 99).Seconds() * 1000, Unit: "ms", Better: report.Lower, Rounds: len(lags),
		Goal: new(float64(benchRoundTrip.Milliseconds() + 100)), Incomplete: !complete}.Print(os.Stdout)
}

func benchMemory(t *testing.T) {
	sites := siteOptions{roundTrip: benchRoundTrip}
	north, south := newPair(t, sites)
	north.fill("k", 0, *benchKeys, benchValueBytes)
	_, small := firstCopy(t, north, south)
	north.fill("k", *benchKeys, 10**benchKeys, benchValueBytes)
	_, large := firstCopy(t, north, newSite(t, north.ca, "third", sites))
	report.Row{Bench: fmt.Sprintf("mirror/memory/%d", 10**benchKeys), Ours: large, Peer: fmt.Sprintf("itself at %d keys", *benchKeys), Theirs: small,
		Goal: new(1.5 * small), Unit: "MiB", Better: report.Lower}.Print(os.Stdout)
}

func benchFaultRow(t *testing.T) {
	const seeds = 8
	var passed atomic.Int64
	t.Run("seed", func(t *testing.T) {
		for seed := range seeds {
			t.Run(strconv.Itoa(seed), func(t *testing.T) {
				t.Parallel()
				passed.Add(int64(injectFaults(t, uint64(seed), (*benchFaults+seed)/seeds, benchRoundTrip)))
			})
		}
	})
	report.Row{Bench: "mirror/faults", Ours: float64(passed.Load()), Goal: new(float64(*benchFaults)), Unit: "faults with equal digests",
		Better: report.Higher, Rounds: *benchFaults}.Print(os.Stdout)
}

// benchSwitchover measures the driver's share of the pause. Scenario S24 measures it with a hub and agents.
func benchSwitchover(t *testing.T) {
	from, to := newPair(t, benchSites)
	from.heartbeatInterval, to.heartbeatInterval = time.Second, time.Second
	to.follow(from, 1)
	w := startWriter(from, to)
	const switchovers = 5
	for epoch := int64(2); epoch <= switchovers+1; epoch++ {
		w.awaitWrite(from)
		switchover(from, to, epoch)
		from.follow(to, epoch)
		from, to = to, from
	}
	w.awaitWrite(from)
	w.stop()
	report.Row{Bench: "mirror/switchover/without-hub/longest-pause", Ours: w.longestPause.Seconds(), Goal: new(1.0), Unit: "s",
		Better: report.Lower, Rounds: switchovers}.Print(os.Stdout)
	report.Row{Bench: "mirror/switchover/without-hub/lost", Ours: float64(len(w.lost(from))), Goal: new(0.0), Unit: "writes",
		Better: report.Lower, Rounds: switchovers}.Print(os.Stdout)
}
