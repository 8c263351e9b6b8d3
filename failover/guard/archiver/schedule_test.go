package archiver

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"tripod.dev/tripod/internal/archive"
)

const day = 24 * time.Hour

var newYear = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func backupAt(start time.Time) archive.Backup {
	return archive.Backup{Name: start.Format(time.RFC3339), StartedAt: start, FinishedAt: start.Add(time.Minute)}
}

func TestBackupDue(t *testing.T) {
	taken := newYear.Add(2 * time.Hour)
	for name, c := range map[string]struct {
		after     time.Duration
		gap       string
		requested time.Time
		want      bool
	}{
		"before the next occurrence":    {after: 23 * time.Hour},
		"at the next occurrence":        {after: day, want: true},
		"after a gap":                   {after: time.Hour, gap: "a file is missing", want: true},
		"requested after the backup":    {after: time.Hour, requested: taken.Add(time.Second), want: true},
		"requested in the same second":  {after: time.Hour, requested: taken.Add(time.Second / 2)},
		"requested by a clock that ran": {after: time.Hour, requested: taken.Add(2 * time.Hour)},
	} {
		config := archive.Config{Schedules: []archive.Schedule{{Cron: "0 2 * * *"}}, RequestedAt: c.requested}
		catalog := archive.Catalog{Backups: []archive.Backup{backupAt(taken)}, Intervals: []archive.Interval{{From: taken, To: taken, Gap: c.gap}}}
		if got := backupDue(config, catalog, taken.Add(c.after).In(time.FixedZone("Shanghai", 8*3600))); got != c.want {
			t.Errorf("%s: due is %v", name, got)
		}
	}
}

// The test runs the schedule and the expiry for a year, with outages in which the store gets nothing.
func TestExpiryKeepsTheWindowAndEachSchedule(t *testing.T) {
	for seed := range uint64(10) {
		random := rand.New(rand.NewPCG(seed, 0))
		config := archive.Config{Window: time.Duration(1+random.IntN(20)) * day,
			Schedules: []archive.Schedule{{Cron: "0 2 * * *", Keep: 3 * day}, {Cron: "@monthly", Keep: 100 * day}}}
		var catalog archive.Catalog
		var monthly []archive.Backup
		for now := newYear; now.Year() == 2026; now = now.Add(6 * time.Hour) {
			if random.IntN(200) == 0 {
				now = now.Add(time.Duration(random.IntN(30)) * day)
			}
			if backupDue(config, catalog, now) {
				if len(monthly) == 0 || monthly[len(monthly)-1].StartedAt.Month() != now.Month() {
					monthly = append(monthly, backupAt(now))
				}
				catalog.Backups = append(catalog.Backups, backupAt(now))
			}
			catalog.Intervals = []archive.Interval{{From: catalog.Backups[0].FinishedAt, To: now.Add(time.Minute)}}
			expired := expiredBackups(config, catalog, now)
			catalog.Backups = slices.DeleteFunc(catalog.Backups, func(b archive.Backup) bool { return slices.Contains(expired, b.Name) })
			if first := catalog.Backups[0]; first != backupAt(newYear) && first.FinishedAt.After(now.Add(-config.Window)) {
				t.Fatalf("seed %d at %v: the oldest backup %s does not cover the window of %v", seed, now, first.Name, config.Window)
			}
			for _, b := range monthly {
				if now.Sub(b.StartedAt) <= 100*day && !slices.Contains(catalog.Backups, b) {
					t.Fatalf("seed %d at %v: the monthly backup %s has expired", seed, now, b.Name)
				}
			}
			if len(catalog.Backups) > 32 {
				t.Fatalf("seed %d at %v: %d backups are kept", seed, now, len(catalog.Backups))
			}
		}
	}
}

func TestAnUnusableBackupDoesNotReplaceAUsableOne(t *testing.T) {
	usable, broken := backupAt(newYear), backupAt(newYear.Add(day))
	catalog := archive.Catalog{Backups: []archive.Backup{usable, broken}, Intervals: []archive.Interval{{From: usable.FinishedAt, To: newYear.Add(time.Hour)}}}
	if expired := expiredBackups(archive.Config{Window: day}, catalog, newYear.Add(30*day)); len(expired) > 0 {
		t.Errorf("%v expired", expired)
	}
}
