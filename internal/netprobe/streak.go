package netprobe

// The thresholds count consecutive results. The manual publishes them in routes-and-dns.md and gateway-api.md.
const (
	FailureThreshold = 3
	SuccessThreshold = 2
)

// Streak is the latest run of equal results of one target. The zero value has no result.
type Streak struct {
	Passed bool
	Length int
}

// After returns the streak that includes one more result.
func (s Streak) After(passed bool) Streak {
	if passed != s.Passed {
		return Streak{Passed: passed, Length: 1}
	}
	return Streak{Passed: passed, Length: s.Length + 1}
}

// Decisive is true if the streak is long enough to change a target's state.
func (s Streak) Decisive() bool {
	if s.Passed {
		return s.Length >= SuccessThreshold
	}
	return s.Length >= FailureThreshold
}
