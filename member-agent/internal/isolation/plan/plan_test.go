package plan

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

var errProbe = errors.New("timeout")

func at(seconds float64) time.Time {
	return time.Unix(1e9, 0).Add(time.Duration(seconds * float64(time.Second)))
}

func TestDecisionsKeepTheInvariants(t *testing.T) {
	outcomes := map[string]int{}
	for seed := range uint64(5000) {
		random := rand.New(rand.NewPCG(seed, 0))
		members, budget := make([]Member, 1+random.IntN(7)), random.IntN(4)
		for n := range members {
			members[n] = Member{Name: fmt.Sprint(n), Serving: random.IntN(5) > 0, Services: []string{fmt.Sprint(random.IntN(2))}}
			for range 2 {
				healthy := Signal{HealthyAt: at(1)}
				choices := []Signal{{}, {Suspect: true}, {Reason: ProbeFailed, Since: at(0)}, healthy, healthy, healthy, healthy}
				members[n].Signals = append(members[n].Signals, choices[random.IntN(len(choices))])
			}
			if random.IntN(10) == 0 {
				members[n].Irreplaceable = "stateful"
			}
		}
		isolated := map[string]bool{}
		for _, d := range Decide(members, budget) {
			if d.Obstacle == nil {
				isolated[d.Name], d.Obstacle = true, &Obstacle{}
			}
			outcomes[d.Obstacle.Reason]++
		}
		for _, m := range members {
			if !isolated[m.Name] {
				continue
			}
			signature := slices.IndexFunc(m.Signals, Signal.Faulty)
			serving := count(members, func(p Member) bool { return p.Serving && !isolated[p.Name] && p.Services[0] == m.Services[0] })
			if signature < 0 || m.Irreplaceable != "" || len(isolated) > budget || serving == 0 ||
				2*count(members, func(p Member) bool { return p.Signals[signature].Faulty() }) > len(members) {
				t.Fatalf("seed %d isolates %v with the budget %d: %+v", seed, isolated, budget, members)
			}
		}
	}
	if len(outcomes) != 6 {
		t.Errorf("the seeds must reach an isolation and all five obstacles: %v", outcomes)
	}
}

// probeOutage reports whether a pod is isolated when the first pods fail at the same time. Each pod has its own probe
// phase, time to fail, and time to recover.
func probeOutage(random *rand.Rand, pods, failing int) bool {
	type pod struct {
		history                   ProbeHistory
		start, latency, recoverAt float64
	}
	all := make([]pod, pods)
	for n := range all {
		all[n] = pod{start: random.Float64(), latency: 3 * random.Float64(), recoverAt: 15 + 10*random.Float64()}
	}
	for now := 0.0; now < 35; now += 0.25 {
		var members []Member
		for n := range all {
			p := &all[n]
			end, problem := p.start, error(nil)
			if n < failing && p.start > 5 && p.start < p.recoverAt {
				end, problem = p.start+p.latency, errProbe
			}
			if end <= now {
				p.history.Add(at(p.start), at(end), problem)
				p.start = max(end, p.start+0.5)
			}
			members = append(members, Member{Name: fmt.Sprint(n), Serving: true, Signals: []Signal{p.history.Signal(at(now), &v1alpha1.ProbeSignature{Failures: 2})}})
		}
		if slices.ContainsFunc(Decide(members, pods), func(d Decision) bool { return d.Obstacle == nil }) {
			return true
		}
	}
	return false
}

func TestASharedOutageIsolatesNothingButOneFaultyPodIsIsolated(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		pods := 2 + random.IntN(5)
		if shared, single := probeOutage(random, pods, pods), probeOutage(random, pods, 1); shared || !single {
			t.Fatalf("seed %d: a shared outage isolates: %t; a single fault isolates: %t", seed, shared, single)
		}
	}
}

func TestOccurrencesCountWithinTheirWindow(t *testing.T) {
	var o Occurrences
	rate := v1alpha1.FaultRate{Count: 2, WithinSeconds: 10}
	for _, second := range []float64{0, 11, 12, 13, 14} {
		o.Add(at(second), rate)
		if s := o.Signal(at(second), rate, LogMatched, ""); s.Faulty() != (second >= 12) || s.Faulty() && !s.Since.Equal(at(12)) {
			t.Errorf("at second %v, the signal is %+v", second, s)
		}
	}
	if s := o.Signal(at(30), rate, LogMatched, ""); s.Faulty() || !s.Suspect {
		t.Errorf("after the window, the pod must only be suspect: %+v", s)
	}
}

func TestANodeIsUnreachableOnlyIfItsLeaseAndTheProbesAgree(t *testing.T) {
	const never = 100.0
	detectedAt := func(leaseStops, probesFail, probesRecover float64) float64 {
		l, probing := Liveness{RenewInterval: 10 * time.Second}, 0.0
		for now := 0.0; now < never; now += 0.25 {
			if now <= leaseStops && at(now).Sub(l.RenewedAt) >= l.RenewInterval {
				l.RenewedAt = at(now)
			}
			switch {
			case now == probing && now > 0:
				l.Probes.Add(at(now-1.25), at(now), errProbe)
			case now < probing || !l.NeedsProbe(at(now), time.Time{}):
			case now >= probesFail && now < probesRecover:
				probing = now + 1
			default:
				l.Probes.Add(at(now), at(now), nil)
			}
			if l.Signal(at(now), 4*time.Second).Faulty() {
				return now
			}
		}
		return never
	}
	for death := 20.0; death < 30; death += 0.25 {
		if delay := detectedAt(death, death, never) - death; delay > 12.5 {
			t.Errorf("a node that died at second %v was detected after %v s", death, delay)
		}
		for situation, got := range map[string]float64{
			"only the kubelet stops": detectedAt(death, never, never), "only the probes fail": detectedAt(never, death, never),
			"a firewall drops all probes": detectedAt(death, 0, never), "the probes fail for 3 s": detectedAt(0, death, death+3),
		} {
			if got != never {
				t.Errorf("%s, and the node counts as unreachable at second %v", situation, got)
			}
		}
	}
}
