package failover

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A database can fail while its cluster is healthy. The agent reports the fault and how long it
// has lasted; the application's policy says when that is a failure. A failed primary is then
// handled as a lost one is. No safety rule rests on a fault: the fence does not change.

// Fault is why a database does not work.
type Fault struct {
	Reason  v1alpha1.FaultReason
	Message string
	// Lasted is how long the agent has seen a fault without a break, at Epoch.
	Lasted time.Duration
	Epoch  int64
}

// Defaults of v1alpha1.PrimaryFailurePolicy.
const (
	defaultErrorTimeout        = 2 * time.Second
	defaultUnresponsiveTimeout = 5 * time.Second
	defaultRestartTimeout      = 20 * time.Second
	defaultStorageTimeout      = 30 * time.Second
	defaultCrashLimit          = 3
)

// gone is true when neither the guard nor the database answers.
func (f Fault) gone() bool {
	return f.Reason == v1alpha1.FaultUnreachable || f.Reason == v1alpha1.FaultPodMissing
}

// defeatsFence is true when the guard cannot acknowledge a fence: it is gone, or cannot store the epoch.
func (f Fault) defeatsFence() bool {
	return f.gone() || f.Reason == v1alpha1.FaultStorageError || f.Reason == v1alpha1.FaultDiskFull
}

func (f Fault) describe() string { return fmt.Sprintf("%s: %s", f.Reason, f.Message) }

// failures says which databases have failed.
type failures struct{ *Snapshot }

func (s *Snapshot) failures() failures { return failures{s} }

func (s failures) policy(d *v1alpha1.Dataset) v1alpha1.PrimaryFailurePolicy {
	if app := s.applicationOf(d); app != nil {
		return app.Spec.Failover.PrimaryFailure
	}
	return v1alpha1.PrimaryFailurePolicy{}
}

// fault is the present fault of a copy, however short. The observation may be older than Fresh,
// because a database that hangs delays it.
func (s failures) fault(d *v1alpha1.Dataset, cluster string) (Fault, bool) {
	o := s.Observed[Copy{key(d), cluster}]
	switch {
	case o.Fault.Reason == "" && o.Crashes == 0 || o.Age > 2*s.Config.Fresh:
		return Fault{}, false
	case o.Fault.Reason != "" && o.Fault.Epoch == d.Status.Epoch:
		return o.Fault, true
	case cluster == d.Status.Primary && o.Epoch == d.Status.Epoch && o.Crashes >= cmp.Or(s.policy(d).CrashLimit, defaultCrashLimit):
		return Fault{Reason: v1alpha1.FaultCrashLoop, Message: "the database crashes again and again; see its log", Epoch: o.Epoch}, true
	}
	return Fault{}, false
}

// failed is a fault that has reached its threshold.
func (s failures) failed(d *v1alpha1.Dataset, cluster string) (Fault, bool) {
	f, faulty := s.fault(d, cluster)
	if !faulty {
		return f, false
	}
	threshold := func(field int32, otherwise time.Duration) bool {
		return f.Lasted >= cmp.Or(time.Duration(field)*time.Second, otherwise)
	}
	switch policy := s.policy(d); f.Reason {
	case v1alpha1.FaultCrashLoop:
		return f, true
	case v1alpha1.FaultCannotStart, v1alpha1.FaultDiskFull, v1alpha1.FaultStorageError:
		return f, threshold(policy.ErrorSeconds, defaultErrorTimeout)
	case v1alpha1.FaultStorageTimeout:
		return f, threshold(policy.StorageTimeoutSeconds, defaultStorageTimeout)
	case v1alpha1.FaultUnresponsive:
		return f, threshold(policy.UnresponsiveSeconds, defaultUnresponsiveTimeout)
	case v1alpha1.FaultUnreachable:
		return f, threshold(policy.UnreachableSeconds, s.Config.transit())
	case v1alpha1.FaultPodMissing:
		return f, threshold(policy.RestartSeconds, defaultRestartTimeout) && (cluster != d.Status.Primary || !s.feedsReplica(d))
	}
	return f, false // the reason is newer than this hub
}

// feedsReplica is true when a replica still receives the primary's WAL. The primary runs then,
// even if its own agent cannot reach it.
func (s failures) feedsReplica(d *v1alpha1.Dataset) bool {
	return slices.ContainsFunc(d.Spec.Members, func(m v1alpha1.DatasetMember) bool {
		o, ok := s.copies().fresh(d, m.Cluster)
		return ok && o.Epoch == d.Status.Epoch && o.State == v1alpha1.StateStreaming
	})
}

// primaryFailed is true for a primary that has failed in a healthy cluster.
func (s failures) primaryFailed(det Detection, d *v1alpha1.Dataset) bool {
	if d.Status.Phase != v1alpha1.DatasetSteady || det.Classes[d.Status.Primary] != Healthy {
		return false
	}
	_, failed := s.failed(d, d.Status.Primary)
	return failed
}

// primaryDown is true for a primary that has failed, or whose cluster is lost.
func (s failures) primaryDown(det Detection, d *v1alpha1.Dataset) bool {
	return det.Classes[d.Status.Primary] == Lost || s.primaryFailed(det, d)
}

// primaryFaulty is true while a primary has a fault, however short. An outage lasts for that long.
func (s failures) primaryFaulty(d *v1alpha1.Dataset) bool {
	_, faulty := s.fault(d, d.Status.Primary)
	return faulty
}

// outage describes why the primaries of datasets in one cluster must move.
func (s failures) outage(det Detection, datasets []*v1alpha1.Dataset) string {
	for _, d := range datasets {
		if f, _ := s.fault(d, d.Status.Primary); s.primaryFailed(det, d) {
			return fmt.Sprintf("the primary of dataset %s in %s has failed (%s)", d.Name, d.Status.Primary, f.describe())
		}
	}
	return datasets[0].Status.Primary + " is lost"
}

// followed says why a failed primary stays where it is, or is empty. A fault that begins within
// the hold time after a failover for a fault has probably come with the workload or the data, and
// another failover would only break another replica.
func (s failures) followed(det Detection, app *v1alpha1.Application, datasets []*v1alpha1.Dataset) string {
	for _, d := range datasets {
		last := d.Status.LastFailure
		if last == nil || last.Epoch != d.Status.Epoch || !s.primaryFailed(det, d) {
			continue
		}
		if f, _ := s.fault(d, d.Status.Primary); s.Now.Add(-f.Lasted).Sub(last.At.Time) < max(holdTime(app), s.Config.BreakerWindow) {
			return fmt.Sprintf("the fault has followed the role from %s (%s), so the engine does not move it again. Fix the cause, or move it: tripodctl failover %s",
				last.Cluster, last.Reason, key(app))
		}
	}
	return ""
}

// recordFailure journals the fault of a primary whose role the run is about to take.
func (j *journal) recordFailure(d *v1alpha1.Dataset) {
	f, faulty := j.of.failures().fault(d, d.Status.Primary)
	if !faulty || j.of.planned() || j.of.det.Classes[d.Status.Primary] != Healthy {
		return
	}
	j.note(NoteObservation, key(d).String(), fmt.Sprintf("the primary in %s has been failing for %v: %s", d.Status.Primary, f.Lasted, f.describe()), 0)
	d.Status.LastFailure = &v1alpha1.PrimaryFailure{Cluster: d.Status.Primary, Reason: f.Reason, Epoch: d.Status.Epoch + 1,
		At: metav1.NewTime(j.of.Now.Truncate(time.Second))}
}
