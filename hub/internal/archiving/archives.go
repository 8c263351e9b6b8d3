package archiving

import (
	"cmp"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive"
)

// database is a Dataset that a policy archives.
type database struct {
	*v1alpha1.Dataset
	replicas []replica
}

// primary returns the zero value while the Dataset has no primary.
func (d database) primary() replica {
	for _, r := range d.replicas {
		if r.cluster == d.Status.Primary {
			return r
		}
	}
	return replica{}
}

// assessment is the state of one Dataset's archive in one store.
type assessment struct {
	v1alpha1.Archive
	// lag is how long the oldest commit that the store may lack has been missing.
	lag time.Duration
	// The problems that concern the conditions Fresh, Restorable and BackedUp.
	shipping, restoring, backingUp problem
}

// assess combines the replicas' reports about a store with the previous status, which stays in force for what no replica reports.
func assess(policy *v1alpha1.BackupPolicy, d database, store string, now time.Time) assessment {
	a := assessment{Archive: *cmp.Or(policy.Status.Archive(d.Name, store).DeepCopy(), &v1alpha1.Archive{Dataset: d.Name, Store: store})}
	where := "the archive of dataset " + d.Name + " in store " + store
	var newest *archive.StoreStatus
	var unreadable, exceeded problem
	readable := false
	a.RetainedBytes = 0
	for _, r := range d.replicas {
		report := r.store(store)
		if report == nil {
			continue
		}
		a.RetainedBytes = max(a.RetainedBytes, report.RetainedBytes)
		if report.BudgetExceeded {
			exceeded = problemf(reasonBudgetExceeded, "the replica in cluster %s has discarded WAL or binlogs that %s lacks. Repair the store, "+
				"after which a new base backup starts a new interval", r.cluster, where)
		}
		if readable = readable || report.ListError == ""; report.ListError != "" {
			unreadable = problemf(reasonUnreadable, "no replica can read %s: %s%s", where, report.ListError, r.egressHint())
		}
		if !report.ListedAt.IsZero() && (newest == nil || report.ListedAt.After(newest.ListedAt)) {
			newest = report
		}
	}
	if newest != nil && (a.ListedAt == nil || !newest.ListedAt.Before(a.ListedAt.Time) || a.ListedAt.After(now)) {
		a.setCatalog(newest)
	}
	if readable {
		unreadable = problem{}
	}
	a.shipping = cmp.Or(exceeded, a.measureLag(policy, d.primary(), where, now))
	a.restoring, a.backingUp = cmp.Or(unreadable, a.intervalProblem(where)), a.backupProblem(policy, d.primary().store(store), where, now)
	worst := cmp.Or(exceeded, d.primary().problem(d.Dataset), a.shipping, a.gapProblem(where), unreadable, a.backingUp, a.restoring)
	a.Reason, a.Message = cmp.Or(worst.reason, reasonArchiving), worst.message
	return a
}

func (r replica) egressHint() string {
	if !r.egressRestricted {
		return ""
	}
	return ". NetworkPolicies restrict the pod's egress in cluster " + r.cluster + ". If they block the store, set spec.continuous.egressCIDRs"
}

// seconds rounds down to the precision of the API.
func seconds(t time.Time) metav1.Time { return metav1.NewTime(t.Truncate(time.Second)) }

func (a *assessment) setCatalog(report *archive.StoreStatus) {
	a.ListedAt, a.LockedDays, a.Intervals, a.LastBackup = new(seconds(report.ListedAt)), report.LockedDays, nil, nil
	for _, interval := range report.Catalog.Intervals {
		from, to := seconds(interval.From.Add(time.Second-1)), seconds(interval.To)
		if !to.Before(&from) {
			a.Intervals = append(a.Intervals, v1alpha1.ArchiveInterval{From: from, To: to, Gap: interval.Gap})
		}
	}
	for _, backup := range report.Catalog.Backups {
		if !backup.FinishedAt.IsZero() {
			a.LastBackup = &v1alpha1.BaseBackup{Name: backup.Name, FinishedAt: seconds(backup.FinishedAt), Bytes: backup.Bytes}
		}
	}
}

// measureLag uses the primary's own clock while it reports, so that the clocks of hub and cluster need not agree.
func (a *assessment) measureLag(policy *v1alpha1.BackupPolicy, primary replica, where string, now time.Time) problem {
	cause := ". See the condition Fresh and the Dataset's state"
	if report := primary.store(a.Store); report != nil {
		if !report.ArchivedThrough.IsZero() {
			a.ArchivedThrough, now = new(seconds(report.ArchivedThrough)), primary.status.ObservedAt
		}
		if cause = ". The upload may be slower than the database writes"; report.ShipError != "" {
			cause = ": " + report.ShipError + primary.egressHint()
		}
	}
	if a.ArchivedThrough == nil {
		a.lag = max(0, now.Sub(policy.CreationTimestamp.Time))
		return problemf(reasonLagging, "%s has received nothing yet%s", where, cause)
	}
	if a.lag = max(0, now.Sub(a.ArchivedThrough.Time)); a.lag > policy.Spec.Continuous.MaxLag() {
		return problemf(reasonLagging, "%s lacks the commits after %s%s", where, a.ArchivedThrough.UTC().Format(time.RFC3339), cause)
	}
	return problem{}
}

func (a *assessment) gapProblem(where string) problem {
	if len(a.Intervals) == 0 || a.Intervals[len(a.Intervals)-1].Gap == "" {
		return problem{}
	}
	last := a.Intervals[len(a.Intervals)-1]
	return problemf(reasonGap, "%s cannot restore the commits after %s (%s). The primary takes a new base backup automatically",
		where, last.To.UTC().Format(time.RFC3339), last.Gap)
}

func (a *assessment) intervalProblem(where string) problem {
	if len(a.Intervals) == 0 {
		return problemf(reasonNoBackup, "%s cannot be restored yet, because it has no complete base backup with its WAL or binlogs", where)
	}
	return a.gapProblem(where)
}

// backupProblem takes the primary's report, which may be nil.
func (a *assessment) backupProblem(policy *v1alpha1.BackupPolicy, report *archive.StoreStatus, where string, now time.Time) problem {
	report = cmp.Or(report, &archive.StoreStatus{})
	switch {
	case report.BackupError != "":
		return problemf(reasonBackupFailed, "%s has a failed base backup or expiry, which the primary retries: %s", where, report.BackupError)
	case a.LastBackup == nil && !report.BackupStartedAt.IsZero():
		return problemf(reasonNoBackup, "the first base backup of %s has been running since %s", where, report.BackupStartedAt.UTC().Format(time.RFC3339))
	case a.LastBackup == nil:
		return problemf(reasonNoBackup, "%s has no base backup yet. The primary takes one as soon as it can archive", where)
	case policy.Spec.MaxAgeSeconds > 0 && now.Sub(a.LastBackup.FinishedAt.Time) > policy.Spec.MaxAge():
		return problemf(reasonBackupTooOld, "the newest base backup of %s is from %s. Check spec.schedules, or run tripodctl backup %s/%s",
			where, a.LastBackup.FinishedAt.UTC().Format(time.RFC3339), policy.Namespace, policy.Spec.Application)
	}
	return problem{}
}
