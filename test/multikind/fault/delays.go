package fault

import (
	"fmt"
	"time"
)

// MaxRoundTrip is the longest delay of a link.
const MaxRoundTrip = 2 * time.Second

// Latency is the delay that a link adds. Each round trip takes RoundTrip plus or minus at
// most Jitter, half of it in each direction.
type Latency struct {
	RoundTrip time.Duration `json:"roundTripNanoseconds"`
	Jitter    time.Duration `json:"jitterNanoseconds,omitempty"`
}

// Validate reports whether a link can have the latency.
func (l Latency) Validate() error {
	if l.Jitter < 0 || l.Jitter > l.RoundTrip || l.RoundTrip > MaxRoundTrip {
		return fmt.Errorf("the round trip must be 0 to %s and the jitter 0 to the round trip, not %s and %s", MaxRoundTrip, l.RoundTrip, l.Jitter)
	}
	return nil
}

// parseLatency reads ROUND-TRIP [JITTER].
func parseLatency(arguments []string) (l Latency, err error) {
	if l.RoundTrip, err = time.ParseDuration(arguments[0]); err == nil && len(arguments) > 1 {
		l.Jitter, err = time.ParseDuration(arguments[1])
	}
	if err != nil {
		return Latency{}, fmt.Errorf("%w; want a duration such as 30ms", err)
	}
	return l, l.Validate()
}

// Preset sets the latency of all links at once.
type Preset string

// The presets.
const (
	// NoDistances removes all delays.
	NoDistances Preset = "none"
	// RealDistances is a round trip of 2 ms within a region and 30 ms between regions, with
	// a jitter of 5 percent.
	RealDistances Preset = "real"
)

// Validate reports whether the preset exists.
func (p Preset) Validate() error {
	if p != NoDistances && p != RealDistances {
		return fmt.Errorf("distances must be %s or %s, not %q", RealDistances, NoDistances, p)
	}
	return nil
}

// Latency returns the preset's latency between centers of two regions.
func (p Preset) Latency(region, peerRegion string) Latency {
	switch {
	case p != RealDistances:
		return Latency{}
	case region == peerRegion:
		return Latency{RoundTrip: 2 * time.Millisecond, Jitter: 100 * time.Microsecond}
	}
	return Latency{RoundTrip: 30 * time.Millisecond, Jitter: 1500 * time.Microsecond}
}

// Link is the latency between two centers, in both directions.
type Link struct {
	Center string `json:"center"`
	Peer   string `json:"peer"`
	Latency
}

// Connects reports whether the link is the one between a and b.
func (l Link) Connects(a, b string) bool {
	return l.Center == a && l.Peer == b || l.Center == b && l.Peer == a
}

func (l Link) String() string {
	return fmt.Sprintf("%s <-> %s: round trip %s, jitter %s", l.Center, l.Peer, l.RoundTrip, l.Jitter)
}
