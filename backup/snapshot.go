// Package backup decides what a BackupPolicy does next: which backups are begun, where
// they are checked, which are good, and what people are told. It is pure.
//
// The policy's status is the only journal. Whatever is done in a cluster is justified by
// an entry that was committed before, and doing it twice has the effect of once. So a
// leader may die between any two steps.
package backup

import (
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Snapshot is everything that Next decides from.
type Snapshot struct {
	Now    time.Time
	Policy *v1alpha1.BackupPolicy
	// Source must be read after Reports: a backup counts only if the application had not
	// begun to move when the backup ended.
	Source Source
	// Locations are the stores by cluster and name. A cluster that does not answer is absent.
	Locations map[string]map[string]Location
	// Reports are about the backups that Policy has as Taking or Checking, by name.
	Reports map[string]Report
	// Restores says which backups the namespace's runs and datasets depend on.
	Restores Restores
	// RetentionFault says why a cluster's Velero may still delete a backup that must be retained.
	// It is empty if there is no such cluster, and nil until the leader has looked.
	RetentionFault *string
}

// Source is where the application is active.
type Source struct {
	// Cluster is empty while no single cluster is known.
	Cluster string
	// Centers hold the application or one of its primaries.
	Centers []string
	// Epoch grows with every role change of one of the application's datasets.
	Epoch int64
	// Obstacle says why no backup can be begun now, or is empty.
	Obstacle string
}

// Location is a store as one cluster sees it.
type Location struct {
	// Center is empty if the store has no label that names one.
	Center string
	// LockedDays is 0 for a store that locks nothing, or is not known to.
	LockedDays int32
	// LockNote says how LockedDays is known.
	LockNote string
	// Fault says why the cluster's Velero cannot read the store, or is empty.
	Fault    string
	ReadOnly bool
}

// Outcome of the work that a backup's phase stands for.
type Outcome int

// Outcomes.
const (
	Pending Outcome = iota
	Succeeded
	Failed
)

// Report is how far the taking or the check of a backup has come. Its message has no number
// that jitters: each new one is a write of the hub.
type Report struct {
	Outcome Outcome
	Message string
}

// UnderWay is true for a backup for which a cluster has work to do.
func UnderWay(b v1alpha1.Backup) bool {
	return b.Phase == v1alpha1.BackupTaking || b.Phase == v1alpha1.BackupChecking
}
