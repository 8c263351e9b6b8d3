package clientprobe

import (
	"net/netip"
	"testing"
	"time"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func second(n int) time.Time { return time.Unix(int64(1000+n), 0) }

func targetsAt(addresses ...string) (all []target) {
	for _, a := range addresses {
		all = append(all, target{address: netip.MustParseAddrPort(a)})
	}
	return all
}

func measuring(addresses ...string) *state {
	s := &state{probe: v1alpha1.ApplicationProbe{Verifies: v1alpha1.VerifiesApplication}}
	s.setTargets(targetsAt(addresses...))
	return s
}

func (s *state) roundAt(n int) (r *round) {
	for r == nil {
		r = s.nextRound(second(n))
	}
	return r
}

// answer gives each address of a round its failure, one second after the round began.
func (r *round) answer(failures ...string) {
	for i, failure := range failures {
		r.record(r.addresses[i], failure, r.began.Add(time.Second))
	}
}

func TestAnOutageLastsFromTheLastPassToTheNext(t *testing.T) {
	s := measuring("192.0.2.1:80", "192.0.2.2:80")
	s.roundAt(0).answer("", "")
	for n := 1; n <= 4; n++ {
		s.roundAt(n).answer("refused", "")
	}
	s.roundAt(5).answer("refused", "refused")
	if s.roundAt(6).answer("refused", "refused"); s.times.Failing() || !s.times.Passing() {
		t.Fatalf("one address or two rounds have caused an outage: %+v", s.times)
	}
	if s.roundAt(7).answer("refused", "refused"); !s.times.Failing() || s.times.Passing() {
		t.Fatalf("three failed rounds are no outage: %+v", s.times)
	}
	hung := []*round{s.roundAt(8), s.roundAt(9), s.roundAt(10)}
	s.roundAt(11).answer("", "")
	for _, r := range hung {
		r.answer("timeout", "timeout")
	}
	want := failover.ProbeTimes{PassedAt: second(11), PassingSince: second(12), Outage: failover.ProbeOutage{Start: second(4), End: second(12), AfterPass: true}}
	if result, _ := s.result(); result.ProbeTimes != want || result.Succeeded != 2 {
		t.Errorf("got %+v, want %+v", result, want)
	}
}

func TestAnAnswerOfTheOldAddressDoesNotCountForTheNewOne(t *testing.T) {
	s := measuring("192.0.2.1:80")
	s.roundAt(0).answer("")
	late := s.roundAt(1)
	s.setTargets(targetsAt("192.0.2.2:80"))
	if late.answer(""); s.times.Passing() {
		t.Errorf("the application counts as serving: %+v", s.times)
	}
	for n := 2; n <= 4; n++ {
		s.roundAt(n).answer("refused")
	}
	if s.times.Outage.Start != second(0) {
		t.Errorf("the outage does not begin at the old address: %+v", s.times)
	}
}
