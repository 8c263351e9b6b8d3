package delay

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"tripod.dev/tripod/test/multikind/fault"
)

func TestJitterCoversItsRangeAndKeepsTheOrder(t *testing.T) {
	source, start := netip.MustParseAddr("10.210.0.11"), time.Unix(1, 0)
	mark := encodeMark(fault.Latency{RoundTrip: fault.MaxRoundTrip, Jitter: 200 * time.Millisecond})
	held := schedule{}
	var delays []time.Duration
	for id := range uint32(1000) {
		held.add(packet{id: id, mark: mark, source: source}, start)
		delays = append(delays, held[source][id].due.Sub(start))
	}
	if least, most := slices.Min(delays).Milliseconds(), slices.Max(delays).Milliseconds(); least < 900 || least > 910 || most < 1090 || most > 1100 {
		t.Errorf("the one-way delays range from %d to %d ms, want about 900 to 1100", least, most)
	}
	var released []uint32
	for due := held.nextDue(); !due.IsZero(); due = held.nextDue() {
		released = append(released, held.takeDue(due)...)
	}
	if len(released) != 1000 || !slices.IsSorted(released) {
		t.Errorf("the packets were released as %v", released)
	}
}

func TestASlowLinkDoesNotHoldUpAFastOne(t *testing.T) {
	start, held := time.Unix(1, 0), schedule{}
	held.add(packet{id: 1, mark: encodeMark(fault.Latency{RoundTrip: 30 * time.Millisecond}), source: netip.MustParseAddr("10.210.0.13")}, start)
	held.add(packet{id: 2, mark: encodeMark(fault.Latency{RoundTrip: 2 * time.Millisecond}), source: netip.MustParseAddr("10.210.0.12")}, start)
	due := held.nextDue()
	if got := held.takeDue(due); due.Sub(start) != time.Millisecond || !slices.Equal(got, []uint32{2}) {
		t.Errorf("the packets %v are due after %s, want packet 2 after 1ms", got, due.Sub(start))
	}
}
