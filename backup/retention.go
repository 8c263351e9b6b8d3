package backup

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	// supersedeDelay is how long a backup must have been good before it replaces an older one. The
	// failover engine reads policies from a cache, and may still choose the older one meanwhile.
	supersedeDelay = time.Minute

	reasonRetentionNotEnforced = "RetentionNotEnforced"
)

// Restores are the runs and datasets of one namespace, which may depend on its backups.
type Restores struct {
	Runs     []v1alpha1.RecoveryRun
	Datasets []v1alpha1.Dataset
}

// userOf names a run or a dataset that is going to restore the backup, or returns "".
func (r Restores) userOf(name string) string {
	for i := range r.Runs {
		if run := &r.Runs[i]; run.Spec.Backup == name && !run.Status.Phase.Finished() {
			return "run " + run.Name
		}
	}
	for i := range r.Datasets {
		d := &r.Datasets[i]
		if chosen := d.Status.Restoring(); chosen != nil && chosen.Name == name && d.Status.Phase != v1alpha1.DatasetSteady {
			return "the restore of dataset " + d.Name
		}
	}
	return ""
}

// rolledBack is true for a backup of the history that a restore has discarded. A failover does
// not choose such a backup, so it cannot replace one that a failover would choose.
func (r Restores) rolledBack(b v1alpha1.Backup) bool {
	return slices.ContainsFunc(r.Datasets, func(d v1alpha1.Dataset) bool {
		restored := d.Status.Restored
		return restored != nil && b.Epoch < restored.Epoch && restored.StartedAt.Before(&b.StartedAt)
	})
}

// successors returns the good backups that can replace the one that began in store at started.
// Those of any store count if the store has left the spec, because it gets no newer backup.
func successors(policy *v1alpha1.BackupPolicy, store string, started, now time.Time) (newer []v1alpha1.Backup) {
	removed := !slices.Contains(policy.Spec.Stores, store)
	for _, b := range policy.Status.Backups {
		sameStore := b.Store == store || removed && slices.Contains(policy.Spec.Stores, b.Store)
		if sameStore && b.Phase == v1alpha1.BackupGood && b.StartedAt.After(started) && now.Sub(b.ChangedAt.Time) >= supersedeDelay {
			newer = append(newer, b)
		}
	}
	return newer
}

// retainedBecause says why a good backup stays after its expiry, or returns "" if it does not.
func (t turn) retainedBecause(b v1alpha1.Backup) string {
	if user := t.Restores.userOf(b.Name); user != "" {
		return fmt.Sprintf("the backup is retained after its expiry, because %s needs it", user)
	}
	newer := successors(t.Policy, b.Store, b.StartedAt.Time, t.Now)
	if !t.Restores.rolledBack(b) {
		newer = slices.DeleteFunc(newer, t.Restores.rolledBack)
	}
	if len(newer) == 0 {
		return fmt.Sprintf("the backup is retained after its expiry, because store %s has no newer verified backup to replace it", b.Store)
	}
	return ""
}

// retentionFault keeps what the previous leader has reported until this one has looked.
func (t turn) retentionFault() string {
	if t.RetentionFault != nil {
		return *t.RetentionFault
	}
	if c := meta.FindStatusCondition(t.status.Conditions, v1alpha1.ConditionStored); c != nil && c.Reason == reasonRetentionNotEnforced {
		return c.Message
	}
	return ""
}

// Stored is a backup of a policy as one cluster's Velero knows it.
type Stored struct {
	Name, Namespace, Store string
	// ExpiresAt is when the backup's keepHours are over.
	ExpiresAt time.Time
	// Expendable is true if the backup is known to have failed or to have a newer good one.
	// Neither can change back, so the mark stays valid when the policy is deleted.
	Expendable bool
	// Released is true if Velero's garbage collection deletes the backup after ExpiresAt.
	Released bool
}

var nameEnd = regexp.MustCompile(`-(\d{8}-\d{6})-[0-9a-f]{8}$`)

// StartOf returns when a backup began, and false for a name that no policy has generated.
func StartOf(name string) (time.Time, bool) {
	match := nameEnd.FindStringSubmatch(name)
	if match == nil {
		return time.Time{}, false
	}
	started, err := time.Parse(nameTimeLayout, match[1])
	return started, err == nil
}

// Owner returns the policy that has taken the backup, or nil if that policy no longer exists.
func (s Stored) Owner(policies []v1alpha1.BackupPolicy) *v1alpha1.BackupPolicy {
	for i := range policies {
		if p := &policies[i]; p.Namespace == s.Namespace && strings.HasSuffix(s.Name, "-"+nameSuffix(p, s.Store)) {
			return p
		}
	}
	return nil
}

// Retain returns s as it should be. owner is nil for a deleted policy, and must be read after s.
//
// A backup is released only on evidence that it is expendable. That no policy lists it is not
// enough: the hub may have been restored to an earlier state, or the store may be shared with
// another hub. restores is called only for a backup that would otherwise be released.
func Retain(s Stored, owner *v1alpha1.BackupPolicy, now time.Time, restores func() Restores) Stored {
	listed := false
	if started, generated := StartOf(s.Name); generated && owner != nil {
		i := slices.IndexFunc(owner.Status.Backups, func(b v1alpha1.Backup) bool { return b.Name == s.Name })
		listed = i >= 0
		failed := listed && owner.Status.Backups[i].Phase == v1alpha1.BackupFailed
		s.Expendable = cmp.Or(s.Expendable, failed, len(successors(owner, s.Store, started, now)) > 0)
	}
	s.Released = s.Expendable && !listed && !now.Before(s.ExpiresAt) && restores().userOf(s.Name) == ""
	return s
}
