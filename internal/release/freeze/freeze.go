// Package freeze evaluates FreezeWindows.
package freeze

import (
	"fmt"
	"slices"
	"time"
	_ "time/tzdata" // A hub's machine or image may have no time zone database.

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/crontab"
)

// Validate checks the schedule and the time zone, which the schema cannot do.
func Validate(spec v1alpha1.FreezeWindowSpec) error {
	if spec.Recurring == nil {
		return nil
	}
	_, _, err := parse(spec.Recurring)
	return err
}

// Active reports whether a window freezes a namespace now. until is the end of the current period, or zero if it has
// none. Another period may follow immediately. An invalid schedule freezes the whole time between start and end.
func Active(spec v1alpha1.FreezeWindowSpec, namespace string, now time.Time) (active bool, until time.Time) {
	if len(spec.Namespaces) > 0 && !slices.Contains(spec.Namespaces, namespace) ||
		spec.Start != nil && now.Before(spec.Start.Time) || spec.End != nil && !now.Before(spec.End.Time) {
		return false, time.Time{}
	}
	if spec.End != nil {
		until = spec.End.Time
	}
	if spec.Recurring == nil {
		return true, until
	}
	schedule, zone, err := parse(spec.Recurring)
	if err != nil {
		return true, until
	}
	duration := time.Duration(spec.Recurring.DurationMinutes) * time.Minute
	start := schedule.Next(now.Add(-duration).In(zone))
	if start.IsZero() || start.After(now) {
		return false, time.Time{}
	}
	if end := start.Add(duration); until.IsZero() || end.Before(until) {
		until = end
	}
	return true, until
}

func parse(r *v1alpha1.RecurringFreeze) (crontab.Schedule, *time.Location, error) {
	zone, err := time.LoadLocation(r.TimeZone)
	if err != nil || zone == time.Local {
		return nil, nil, fmt.Errorf("spec.recurring.timeZone %q is unknown. Use an IANA name such as Asia/Shanghai", r.TimeZone)
	}
	schedule, err := crontab.ParseHourly(r.Schedule)
	if err != nil {
		return nil, nil, fmt.Errorf("spec.recurring.schedule is invalid: %w", err)
	}
	return schedule, zone, nil
}
