package archiver

import (
	"slices"
	"time"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/crontab"
)

// backupDue reports whether a store needs a base backup. It reads only the catalog, so a new primary continues the
// schedule of the old one, and a missed occurrence causes one backup.
func backupDue(config archive.Config, catalog archive.Catalog, now time.Time) bool {
	if catalog.NeedsBackup() || len(catalog.Backups) == 0 {
		return true
	}
	newest := catalog.Backups[len(catalog.Backups)-1].StartedAt
	// A backup's start has whole seconds.
	if newest.Before(config.RequestedAt.Truncate(time.Second)) && !config.RequestedAt.After(now) {
		return true
	}
	return slices.ContainsFunc(config.Schedules, func(s archive.Schedule) bool { return occurs(s, newest, now) })
}

// occurs reports whether a schedule has an occurrence after from, and not after to.
func occurs(schedule archive.Schedule, from, to time.Time) bool {
	parsed, err := crontab.Parse(schedule.Cron)
	if err != nil { // The hub refuses such a schedule.
		return false
	}
	next := parsed.Next(from.UTC())
	return !next.IsZero() && !next.After(to)
}

// expiredBackups returns the base backups that neither the window nor a schedule needs. A restore to the start of the
// window needs the last usable backup before it, so a store never loses its newest usable backup.
func expiredBackups(config archive.Config, catalog archive.Catalog, now time.Time) (names []string) {
	needed := -1
	for i, backup := range catalog.Backups {
		usable := slices.ContainsFunc(catalog.Intervals, func(in archive.Interval) bool { return in.Contains(backup.FinishedAt) })
		if usable && !backup.FinishedAt.After(now.Add(-config.Window)) {
			needed = i
		}
	}
	for i, backup := range catalog.Backups[:max(needed, 0)] {
		if now.Sub(backup.StartedAt) > retention(config.Schedules, catalog.Backups[:i], backup) {
			names = append(names, backup.Name)
		}
	}
	return names
}

// retention is the longest period of the schedules for which a backup was taken. The oldest backup counts for all of them.
func retention(schedules []archive.Schedule, earlier []archive.Backup, backup archive.Backup) (keep time.Duration) {
	for _, schedule := range schedules {
		if len(earlier) == 0 || occurs(schedule, earlier[len(earlier)-1].StartedAt, backup.StartedAt) {
			keep = max(keep, schedule.Keep)
		}
	}
	return keep
}
