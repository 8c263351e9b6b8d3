package restores

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive/restorejob"
)

// clockMargin keeps a migration out of a restore if the database's clock is slightly behind the hub's.
const clockMargin = time.Second

// timePattern has the groups date, hours and minutes, seconds, and zone.
var timePattern = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(:\d\d(?:\.\d+)?)?)? ?(\S*)$`)

// ambiguousError refuses a time that could mean several moments.
type ambiguousError struct {
	text, reason string
	candidates   []string
}

func (e *ambiguousError) Error() string {
	return fmt.Sprintf("the time %q is ambiguous, because %s. Write it with an offset, for example %s", e.text, e.reason, strings.Join(e.candidates, " or "))
}

// parseTime accepts RFC 3339 and the formats that the databases print. It never assumes a time zone.
func parseTime(text string, local *time.Location) (time.Time, error) {
	invalid := fmt.Errorf("%q is not a time. Write it like 2027-03-01T14:05:00Z or \"2027-03-01 22:05:00+08\"", text)
	parts := timePattern.FindStringSubmatch(strings.ToUpper(strings.TrimSpace(text)))
	if parts == nil {
		return time.Time{}, invalid
	}
	clock, zone := parts[1]+"T"+cmp.Or(parts[2], "00:00")+cmp.Or(parts[3], ":00"), parts[4]
	asUTC, err := time.Parse(time.RFC3339, clock+"Z")
	switch {
	case err != nil:
		return time.Time{}, invalid
	case parts[2] == "":
		return time.Time{}, &ambiguousError{text, "it has no time of day", candidates(asUTC, local)}
	case zone == "":
		return time.Time{}, &ambiguousError{text, "it has no time zone", candidates(asUTC, local)}
	case zone == "Z" || zone == "UTC" || zone == "GMT":
		return asUTC, nil
	case zone[0] != '+' && zone[0] != '-':
		return time.Time{}, &ambiguousError{text, "the name of a time zone does not determine one offset", candidates(asUTC, local)}
	}
	for _, layout := range []string{"-07:00", "-0700", "-07"} {
		if t, err := time.Parse("2006-01-02T15:04:05"+layout, clock+zone); err == nil {
			return t.UTC(), nil
		}
	}
	return time.Time{}, invalid
}

// candidates reads a clock time as UTC and as local time. The latter occurs twice when daylight saving time ends.
func candidates(asUTC time.Time, local *time.Location) []string {
	found := []string{restorejob.FormatTime(asUTC)}
	for _, days := range []int{-1, 1} {
		_, offset := asUTC.AddDate(0, 0, days).In(local).Zone()
		t := asUTC.Add(-time.Duration(offset) * time.Second).In(local)
		if _, actual := t.Zone(); actual == offset {
			found = append(found, t.Format(time.RFC3339Nano))
		}
	}
	return slices.Compact(found)
}

// parseOptionalTime returns zero for an empty flag.
func parseOptionalTime(flag, text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	t, err := parseTime(text, time.Local)
	if err != nil {
		return t, fmt.Errorf("--%s: %w", flag, err)
	}
	return t, nil
}

// errNoMigration refuses a release order that has not changed a database.
var errNoMigration = errors.New("has started no migration")

func beforeRelease(ctx context.Context, hub client.Reader, name client.ObjectKey) (time.Time, error) {
	var order v1alpha1.ReleaseOrder
	if err := hub.Get(ctx, name, &order); err != nil {
		return time.Time{}, fmt.Errorf("cannot get ReleaseOrder %s: %w", name, err)
	}
	return beforeMigration(&order)
}

// beforeMigration returns a time before the first attempt of an order's first migration.
func beforeMigration(order *v1alpha1.ReleaseOrder) (time.Time, error) {
	if order.Status.StartedAt == nil {
		return time.Time{}, fmt.Errorf("ReleaseOrder %s %w, because it is still pending", order.Name, errNoMigration)
	}
	previous := order.Status.StartedAt
	for _, step := range order.Status.Steps {
		switch {
		case step.Type != v1alpha1.ReleaseStepMigration || step.StartedAt == nil:
			previous = cmp.Or(step.FinishedAt, previous)
		case step.Attempt > 1: // A retry has replaced the step's start time.
			return previous.Add(-clockMargin).UTC(), nil
		default:
			return step.StartedAt.Add(-clockMargin).UTC(), nil
		}
	}
	return time.Time{}, fmt.Errorf("ReleaseOrder %s %w. To restore to the start of that order, use --at %s",
		order.Name, errNoMigration, restorejob.FormatTime(order.Status.StartedAt.Time))
}
