package automatic

import (
	"time"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	purposeSlowDisk = "slow-disk"
	// slowDiskPauseSeconds replaces the default pause limit, which a shutdown on a slow disk exceeds. A rollback would
	// wait for the same shutdown, and then leave the primary on that disk.
	slowDiskPauseSeconds = 60
)

// policySwitchover returns the run that spec.failover.switchover asks for, or nil. The cause may follow the primary, as a
// heavy workload does, so one move must be a hold time in the past before the next begins.
func policySwitchover(s *snapshot.Snapshot, det detection.Detection, app *v1alpha1.Application) *v1alpha1.RecoveryRun {
	if app.Spec.Failover.Switchover == (v1alpha1.SwitchoverPolicy{}) {
		return nil
	}
	if last := outages.LastRun(s, app); last != nil && s.Now.Sub(last.CreationTimestamp.Time) < replicas.HoldTime(app) {
		return nil
	}
	for _, d := range s.DatasetsOf(app) {
		from := d.Status.Primary
		purpose := poorService(s, app, d)
		if purpose == "" || replicas.PrimaryFaulty(s, d) {
			continue
		}
		if to, _ := RolloutTarget(s, det, app, from); to != "" {
			run := newSwitchover(s, app, purpose, from, to)
			if purpose == purposeSlowDisk {
				run.Spec.PauseLimitSeconds = slowDiskPauseSeconds
			}
			return run
		}
	}
	return nil
}

// poorService names the limit of the policy that a primary exceeds, or is empty.
func poorService(s *snapshot.Snapshot, app *v1alpha1.Application, d *v1alpha1.Dataset) string {
	cutOffFor, _ := outages.CutOff(s, app, d.Status.Primary)
	switch policy := app.Spec.Failover.Switchover; {
	case policy.ClientsCutOffSeconds > 0 && cutOffFor >= time.Duration(policy.ClientsCutOffSeconds)*time.Second:
		return "cut-off"
	case policy.DiskLatencyMilliseconds > 0 && replicas.DiskSlowerThan(s, d, d.Status.Primary, policy.DiskLatencyMilliseconds):
		return purposeSlowDisk
	}
	return ""
}

func cutOffFromClients(s *snapshot.Snapshot, app *v1alpha1.Application, cluster string) bool {
	_, cutOff := outages.CutOff(s, app, cluster)
	return cutOff
}
