// Package crontab parses the schedules of backups, drills and CronJobs.
package crontab

import (
	"errors"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
)

// Schedule computes the next time after a given one. That time is zero if there is none.
type Schedule = cron.Schedule

// Parse reads a crontab line or a descriptor such as @daily. Callers pass times in UTC to the result.
func Parse(text string) (Schedule, error) {
	text = strings.ToLower(strings.TrimSpace(text))
	switch {
	case strings.Contains(text, "="):
		return nil, errors.New("schedules are in UTC and cannot set a time zone")
	case strings.HasPrefix(text, "@every"):
		return nil, errors.New("@every is not supported, because it has no fixed times")
	}
	return cron.ParseStandard(text)
}

// ParseCronJob reads a CronJob's schedule as Kubernetes does, including @every and a prefix such as "TZ=Asia/Shanghai ".
func ParseCronJob(text string) (Schedule, error) {
	if !strings.Contains(text, " ") && strings.Contains(text, "=") { // The library would panic.
		return nil, errors.New("the schedule has a time zone but no times")
	}
	return cron.ParseStandard(text)
}

// Interval is the period of an @every schedule, and zero for a schedule with fixed times.
func Interval(schedule Schedule) time.Duration {
	every, _ := schedule.(cron.ConstantDelaySchedule)
	return every.Delay
}

// ParseHourly is Parse for a schedule that must occur, and at most once an hour.
func ParseHourly(text string) (Schedule, error) {
	schedule, err := Parse(text)
	if err != nil {
		return nil, err
	}
	// Any start would do; this one has a leap day ahead.
	first := schedule.Next(time.Date(2023, time.December, 31, 23, 59, 59, 0, time.UTC))
	if first.IsZero() {
		return nil, errors.New("the schedule names a date that does not exist")
	}
	if second := schedule.Next(first); !second.IsZero() && second.Sub(first) < time.Hour {
		return nil, errors.New("the schedule runs more than once an hour, which is not allowed")
	}
	return schedule, nil
}
