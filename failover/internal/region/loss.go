// Package region estimates what the loss of a whole region costs, before and after it happens.
package region

import (
	"fmt"
	"math"
	"slices"
	"time"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targets"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Outage describes a lost region as the surviving hub member sees it.
type Outage struct {
	Region string
	// StoppedAt is the time by which the region had stopped.
	StoppedAt time.Time
	// CurrentAt is the last time at which the member's copy of the hub's state was current. It is zero if that is unknown.
	CurrentAt time.Time
	// HeartbeatDelay is how long the region's last heartbeats may have been in flight.
	HeartbeatDelay time.Duration
}

// maxProblemLength is the limit of the schema.
const maxProblemLength = 256

// Losses returns the target and the possible data loss of each dataset with a replica in the region.
func Losses(s *snapshot.Snapshot, o Outage) (losses []v1alpha1.DatasetLoss) {
	f := without(s, o.Region)
	for _, d := range s.Datasets {
		st := &d.Status
		if st.Primary == "" || !slices.ContainsFunc(d.Spec.Members, func(m v1alpha1.DatasetMember) bool { return f.inside(m.Cluster) }) {
			continue
		}
		loss := v1alpha1.DatasetLoss{Namespace: d.Namespace, Name: d.Name, Primary: st.Primary, Target: st.Primary}
		if app := f.ApplicationOf(d); app != nil {
			loss.Application = app.Name
		}
		if f.inside(st.Primary) {
			target, why := f.target(d)
			loss.Target, loss.Problem = target, fmt.Sprintf("%.*s", maxProblemLength, why)
		} else if snapshot.RoleInTransit(d) && f.inside(st.PreviousPrimary) {
			loss.Primary = st.PreviousPrimary
		}
		if until, known := f.completeUntil(d, loss, o); known {
			loss.Seconds = new(max(0, int64(math.Ceil(o.StoppedAt.Sub(until).Seconds()))))
		}
		losses = append(losses, loss)
	}
	return losses
}

// completeUntil returns the time up to which the target certainly has every acknowledged write.
func (f fleet) completeUntil(d *v1alpha1.Dataset, loss v1alpha1.DatasetLoss, o Outage) (time.Time, bool) {
	observed, committed := f.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: loss.Target}], snapshot.MemberStatus(d, loss.Target)
	switch {
	case loss.Target == "":
		return time.Time{}, false
	case d.Spec.Driver == v1alpha1.DriverPlace, d.Spec.Stateless:
		return o.StoppedAt, true
	case loss.Target == loss.Primary:
		// The lost members may have moved this primary into their region, but only after its lease had expired.
		if o.CurrentAt.IsZero() && committed != nil {
			o.CurrentAt = committed.ObservedAt.Time
		}
		lastRenewal, shortestLease := o.CurrentAt.Add(-o.HeartbeatDelay), 2*f.Config.Suspect
		return lastRenewal.Add(shortestLease), !o.CurrentAt.IsZero()
	case f.TraitsOf(d).FromBackup:
		return targets.BackupTime(f.Snapshot, d, loss.Target)
	case observed.Held != nil:
		return f.Now.Add(-*observed.Held - o.HeartbeatDelay), true
	case committed != nil && committed.LagSeconds != nil && committed.State == v1alpha1.StateStreaming: // the member has restarted
		return committed.ObservedAt.Add(-time.Duration(*committed.LagSeconds)*time.Second - f.Config.Transit()), true
	}
	return time.Time{}, false
}

// fleet is a snapshot in which one region is lost, and every other cluster is healthy.
type fleet struct {
	*snapshot.Snapshot
	site      v1alpha1.Place
	detection detection.Detection
}

func without(s *snapshot.Snapshot, region string) fleet {
	indexed := *s
	indexed.CachedIndex = s.Index()
	f := fleet{&indexed, v1alpha1.Place{Region: region}, detection.Detection{Classes: map[string]detection.Class{}}}
	for _, c := range s.Fleet.Clusters {
		f.detection.Classes[c.Name] = detection.Healthy
		if c.Region == region {
			f.detection.Classes[c.Name] = detection.Lost
		}
	}
	return f
}

func (f fleet) inside(cluster string) bool { return f.detection.Classes[cluster] == detection.Lost }

// target returns the cluster that would take over a primary in the region, or why there is none.
func (f fleet) target(d *v1alpha1.Dataset) (cluster, why string) {
	app := f.ApplicationOf(d)
	switch {
	case !slices.ContainsFunc(d.Spec.Members, func(m v1alpha1.DatasetMember) bool { return !f.inside(m.Cluster) }):
		return "", "all of its replicas are in the region"
	case app == nil:
		return "", "no Application lists the Dataset"
	}
	moving := planning.LeavingDatasets(f.Snapshot, f.DatasetsOf(app), f.site, v1alpha1.Place{})
	best, why := targets.ChooseBetween(f.Snapshot, f.detection, app, moving, f.site, v1alpha1.Place{})
	return best.Cluster, why
}
