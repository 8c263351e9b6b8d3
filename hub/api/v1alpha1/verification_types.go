package v1alpha1

import (
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// AnnotationVerify on a Dataset requests a verification whenever its value changes. A value
	// that starts with VerifyCancelPrefix cancels the running verification instead.
	AnnotationVerify   = "tripod.dev/verify"
	VerifyCancelPrefix = "cancel/"
	// AnnotationAllowDifferent on a Dataset names a cluster whose replica may be promoted, after an
	// approval, although it differs from the primary.
	AnnotationAllowDifferent = "tripod.dev/allow-different-replica"

	// ConditionReplicasEqual is the result of the last verification of a Dataset, or of an
	// Application's datasets. It is absent before the first verification.
	ConditionReplicasEqual = "ReplicasEqual"
)

// DefaultVerificationSchedule is 03:00 UTC every Sunday.
const DefaultVerificationSchedule = "0 3 * * 0"

// VerificationPolicy configures the comparison of table contents between the primary and its replicas.
type VerificationPolicy struct {
	// Schedule is a five-field cron expression, or @hourly, @daily, @weekly or @monthly. Times are in UTC. Without a
	// schedule, only `tripodctl verify` starts a verification.
	// +kubebuilder:validation:MaxLength=128
	Schedule string `json:"schedule,omitempty"`
	// DutyPercent is the share of the time during which a verification reads the databases. The
	// default is 5. A higher value finishes sooner and slows clients down more.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	DutyPercent int32 `json:"dutyPercent,omitempty"`
}

// VerificationPhase is Pending, Running or Completed.
type VerificationPhase string

// Phases of a verification.
const (
	// VerificationPending means that the hub is running its maximum number of verifications.
	VerificationPending   VerificationPhase = "Pending"
	VerificationRunning   VerificationPhase = "Running"
	VerificationCompleted VerificationPhase = "Completed"
)

// VerificationResult is Equal, Different or Incomplete.
type VerificationResult string

// Results of a verification.
const (
	VerificationEqual     VerificationResult = "Equal"
	VerificationDifferent VerificationResult = "Different"
	// VerificationIncomplete means that no difference was found and that some data was not compared.
	VerificationIncomplete VerificationResult = "Incomplete"
)

// VerificationStatus describes the current or last verification, and the last result for each replica.
type VerificationStatus struct {
	// Request is the last value of the annotation tripod.dev/verify that the hub has accepted.
	// +kubebuilder:validation:MaxLength=128
	Request string `json:"request,omitempty"`
	// Phase is Pending, Running or Completed.
	Phase VerificationPhase `json:"phase,omitempty"`
	// StartedAt is when the hub accepted the request or the schedule was due.
	StartedAt metav1.Time `json:"startedAt,omitempty,omitzero"`
	// Progress is set while the phase is Running.
	Progress *VerificationProgress `json:"progress,omitempty"`
	// Replicas holds the last result for each replica that was verified.
	// +kubebuilder:validation:MaxItems=16
	// +listType=map
	// +listMapKey=cluster
	Replicas []ReplicaVerification `json:"replicas,omitempty"`
}

// VerificationProgress is the progress of the comparison with one replica.
type VerificationProgress struct {
	// Cluster is the cluster whose replica is being compared.
	// +kubebuilder:validation:MaxLength=63
	Cluster string `json:"cluster"`
	// Table is the table that is being compared.
	// +kubebuilder:validation:MaxLength=512
	Table string `json:"table,omitempty"`
	// Percent estimates how much of the replica's data has been compared.
	Percent int32 `json:"percent"`
}

// ReplicaVerification is the result of comparing one replica with the primary.
type ReplicaVerification struct {
	// Cluster is the cluster that runs the replica.
	// +kubebuilder:validation:MaxLength=63
	Cluster string `json:"cluster"`
	// Result is Equal, Different or Incomplete. A Different replica is not promoted. It stays
	// Different until it is re-cloned or a later verification finds it Equal.
	Result VerificationResult `json:"result"`
	// CheckedAt is when the result was recorded.
	CheckedAt metav1.Time `json:"checkedAt"`
	// CopyID identifies the data directory that was compared. A re-clone changes it.
	// +kubebuilder:validation:MaxLength=64
	CopyID string `json:"copyID,omitempty"`
	// EqualTables counts the tables that were found equal.
	EqualTables int64 `json:"equalTables,omitempty"`
	// EqualRows counts the rows of those tables.
	EqualRows int64 `json:"equalRows,omitempty"`
	// DifferentTables counts the tables that differ.
	DifferentTables int64 `json:"differentTables,omitempty"`
	// SkippedTables counts the tables that could not be compared.
	SkippedTables int64 `json:"skippedTables,omitempty"`
	// Differences lists the first tables that differ.
	// +kubebuilder:validation:MaxItems=10
	// +listType=atomic
	Differences []TableFinding `json:"differences,omitempty"`
	// Skipped lists the first tables that could not be compared.
	// +kubebuilder:validation:MaxItems=10
	// +listType=atomic
	Skipped []TableFinding `json:"skipped,omitempty"`
	// Message says why the last verification ended early.
	// +kubebuilder:validation:MaxLength=512
	Message string `json:"message,omitempty"`
	// RecloneApprovedAt is set once the re-cloning of a Different replica has been approved.
	RecloneApprovedAt *metav1.Time `json:"recloneApprovedAt,omitempty"`
}

// TableFinding describes a table that differs or could not be compared.
type TableFinding struct {
	// Table is DATABASE.TABLE for MariaDB and DATABASE.SCHEMA.TABLE for PostgreSQL.
	// +kubebuilder:validation:MaxLength=512
	Table string `json:"table"`
	// KeyRange locates the first difference in the table by primary key values.
	// +kubebuilder:validation:MaxLength=512
	KeyRange string `json:"keyRange,omitempty"`
	// Message describes the difference, or says why the table was not compared.
	// +kubebuilder:validation:MaxLength=512
	Message string `json:"message,omitempty"`
}

// String describes the finding in one line.
func (f TableFinding) String() string {
	if f.Table == "" { // a key-value store has no tables
		return fmt.Sprintf("%s: %s", f.KeyRange, f.Message)
	}
	if f.KeyRange == "" {
		return fmt.Sprintf("table %s: %s", f.Table, f.Message)
	}
	return fmt.Sprintf("table %s, %s: %s", f.Table, f.KeyRange, f.Message)
}

// Summary describes the result in one line, with its first finding.
func (r *ReplicaVerification) Summary() string {
	first := func(findings []TableFinding, tables int64) string {
		if tables > 1 {
			return fmt.Sprintf("%s (and %d more)", findings[0], tables-1)
		}
		return findings[0].String()
	}
	switch {
	case len(r.Differences) > 0:
		return first(r.Differences, r.DifferentTables)
	case r.Message != "":
		return r.Message
	case len(r.Skipped) > 0:
		return first(r.Skipped, r.SkippedTables)
	case r.EqualTables == 0 && r.EqualRows > 0:
		return fmt.Sprintf("%d keys match the primary", r.EqualRows)
	}
	return fmt.Sprintf("%d rows in %d tables match the primary", r.EqualRows, r.EqualTables)
}

// Verifiable is true if the dataset's driver can compare a replica's contents with the primary.
func (d *Dataset) Verifiable() bool {
	return d.Spec.Driver == "postgresql" || d.Spec.Driver == "mariadb" || d.Spec.Driver == "mysql" || d.HoldsKeys()
}

// HoldsKeys is true if the dataset consists of keys and values instead of tables.
func (d *Dataset) HoldsKeys() bool { return d.Spec.Driver == "etcd" }

// RecloneSubject is what an Approval names in spec.run to re-clone the replica in a cluster.
func (d *Dataset) RecloneSubject(cluster string) string {
	return Discard{Namespace: d.Namespace, Dataset: d.Name, Cluster: cluster, Epoch: d.Status.Epoch}.Subject()
}

// Replica returns the last result for a cluster, or nil. s may be nil.
func (s *VerificationStatus) Replica(cluster string) *ReplicaVerification {
	if s == nil {
		return nil
	}
	if i := slices.IndexFunc(s.Replicas, func(r ReplicaVerification) bool { return r.Cluster == cluster }); i >= 0 {
		return &s.Replicas[i]
	}
	return nil
}
