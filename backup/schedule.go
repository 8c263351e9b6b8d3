package backup

import (
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/crontab"
	"tripod.dev/tripod/internal/retry/backoff"
)

const (
	// MostKept bounds the backups that a policy keeps at one time: each is an entry of its status.
	MostKept = 1000

	// A failed backup is made up after firstRetry, and after twice as long with each
	// failure in a row, up to lastRetry.
	firstRetry, lastRetry = 15 * time.Second, time.Hour
)

const minLogBudget = 64 << 20

// Validate names the first thing in a spec that the schema cannot refuse.
func Validate(spec *v1alpha1.BackupPolicySpec) error {
	kept := 0
	for i, s := range spec.Schedules {
		times, err := crontab.Parse(s.Cron)
		if err != nil {
			return fmt.Errorf(
				"spec.schedules[%d].cron %q is invalid (%w). Write the five fields of a crontab line, such as \"0 */4 * * *\", or @hourly, @daily, "+
					"@weekly or @monthly", i, s.Cron, err)
		}
		// Any start would do; this one has a leap day ahead.
		first := times.Next(time.Date(2024, time.January, 1, 0, 0, 0, 0, time.UTC))
		if first.IsZero() {
			return fmt.Errorf("spec.schedules[%d].cron %q names a day that never comes, so no backup would ever run", i, s.Cron)
		}
		for at := first; !at.IsZero() && at.Sub(first) < s.Keep() && kept <= MostKept; at = times.Next(at) {
			kept += len(spec.Stores)
		}
	}
	if kept > MostKept {
		return fmt.Errorf("spec.schedules would keep more than %d backups in all stores together, which is the limit. "+
			"Keep the frequent backups for fewer hours, and add a less frequent schedule for the long term", MostKept)
	}
	if spec.Continuous != nil {
		return validateContinuous(spec.Continuous)
	}
	return nil
}

func validateContinuous(c *v1alpha1.ContinuousArchiving) error {
	if c.LogBudget != nil && c.LogBudget.Value() < minLogBudget {
		return fmt.Errorf("spec.continuous.logBudget %s is too small for a few WAL segments or binlogs. Set at least 64Mi", c.LogBudget)
	}
	if c.CheckCron != "" {
		if _, err := crontab.Parse(c.CheckCron); err != nil {
			return fmt.Errorf("spec.continuous.checkCron %q is invalid (%w). Write the five fields of a crontab line, or @daily", c.CheckCron, err)
		}
	}
	return nil
}

// due is for how long a backup is kept that a store should get now; 0 if it should get none.
// Times that have passed without a backup count once.
func (t turn) due(store *v1alpha1.BackupStore) (keep time.Duration) {
	last := t.newest(store.Name)
	anew := store.LastStartedAt == nil || last != nil && t.moved(last)
	for _, s := range t.spec.Schedules {
		if anew || passed(s, store.LastStartedAt.Time, t.Now) {
			keep = max(keep, s.Keep())
		}
	}
	if t.Policy.Annotations[v1alpha1.AnnotationBackupRequest] != store.Request && len(t.status.Backups) < MostKept {
		keep = max(keep, t.spec.Schedules[0].Keep())
	}
	if owed, failed := t.owed(store.Name); keep > 0 || t.Now.Sub(failed) >= retryAfter(store.Failures) {
		keep = max(keep, owed)
	}
	return keep
}

// owed is the longest time of the store's failed backups that no later one makes up, and when the
// last of them has failed. An hourly backup does not make up a daily one that is kept for longer.
func (t turn) owed(store string) (keep time.Duration, failed time.Time) {
	var madeUp time.Duration
	for _, b := range slices.Backward(t.status.Backups) {
		switch kept := b.ExpiresAt.Sub(b.StartedAt.Time); {
		case b.Store != store:
		case b.Phase != v1alpha1.BackupFailed:
			madeUp = max(madeUp, kept)
		case kept > madeUp:
			if keep = max(keep, kept); b.ChangedAt.After(failed) {
				failed = b.ChangedAt.Time
			}
		}
	}
	return keep, failed
}

// passed is true when a schedule has a time after since, up to now.
func passed(s v1alpha1.BackupSchedule, since, now time.Time) bool {
	times, err := crontab.Parse(s.Cron)
	if err != nil {
		return false
	}
	next := times.Next(since.UTC())
	return !next.IsZero() && !next.After(now)
}

func retryAfter(failures int32) time.Duration {
	return backoff.Exponential{Initial: firstRetry, Max: lastRetry}.After(int(failures))
}
