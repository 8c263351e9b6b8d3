package restorejob

import (
	"fmt"
	"time"

	"tripod.dev/tripod/internal/archive"
)

// recent is how far a listing of a store, or the hub's status, may be behind the store.
const recent = 5 * time.Minute

// OutsideError refuses a time that no interval contains.
type OutsideError struct {
	Time time.Time
	// Before and After are the nearest restorable times. Each is zero if there is none on its side.
	Before, After time.Time
}

func (e *OutsideError) Error() string {
	refusal := "the archive cannot restore " + FormatTime(e.Time)
	switch {
	case e.Before.IsZero() && e.After.IsZero():
		return refusal + ", because it has no complete base backup. Run `tripodctl backups` to see why"
	case e.After.IsZero():
		return fmt.Sprintf("%s. The latest restorable time is %s", refusal, FormatTime(e.Before))
	case e.Before.IsZero():
		return fmt.Sprintf("%s. The earliest restorable time is %s", refusal, FormatTime(e.After))
	}
	return fmt.Sprintf("%s, which lies in a gap. The nearest restorable times are %s and %s", refusal, FormatTime(e.Before), FormatTime(e.After))
}

// FormatTime prints a time in the form that the CLI accepts, without losing precision.
func FormatTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// CheckTime returns an *OutsideError unless an interval contains t. The intervals may overlap, and have any order.
func CheckTime(intervals []archive.Interval, t time.Time) error {
	outside := &OutsideError{Time: t}
	for _, interval := range intervals {
		switch {
		case interval.Contains(t):
			return nil
		case interval.To.Before(t) && interval.To.After(outside.Before):
			outside.Before = interval.To
		case interval.From.After(t) && (outside.After.IsZero() || interval.From.Before(outside.After)):
			outside.After = interval.From
		}
	}
	return outside
}

// IsImminent reports whether t has passed, and lies just after the last of a store's intervals, which is still growing.
func IsImminent(intervals []archive.Interval, t, now time.Time) bool {
	if len(intervals) == 0 {
		return false
	}
	last := intervals[len(intervals)-1]
	return last.Gap == "" && t.After(last.To) && !t.After(now) && now.Sub(last.To) < recent
}
