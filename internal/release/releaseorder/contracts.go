package releaseorder

import (
	"context"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Analyzer runs checks and migrations in the clusters. It keeps no state between calls, and is safe for concurrent use.
//
// All methods block until they have a result, and apply the timeouts of the spec. Failed is always a statement about
// the application. An unreachable cluster, a missing permission and the end of ctx give NoData. A message has at most
// 512 bytes, and contains neither a response body of the application nor a log.
//
// Calls with equal Tasks and the same check or migration share one Job, also across hub leaders. The end of ctx does
// not stop that Job.
type Analyzer interface {
	// Measure takes one measurement and compares it with the check's limits. If stable has no selectors, the
	// comparisons with stable pods are omitted.
	Measure(ctx context.Context, task Task, check v1alpha1.ReleaseCheck, updated, stable Pods) v1alpha1.Measurement
	// Migrate runs a migration's Job. After NoData the Job may be running, so the caller repeats the same call.
	Migrate(ctx context.Context, task Task, migration v1alpha1.ReleaseMigration) v1alpha1.Measurement
	// Cancel makes sure that a migration's Job does not start any more. It does not stop a running one. Passed means
	// that the Job never ran, and Failed that it may have. After NoData, the caller repeats the call.
	Cancel(ctx context.Context, task Task, migration v1alpha1.ReleaseMigration) v1alpha1.Measurement
}

// Task says for which committed step of an order a check or migration runs.
type Task struct {
	// Order must not be modified. Its UID identifies it.
	Order       *v1alpha1.ReleaseOrder
	Application v1alpha1.ReleaseApplication
	Step        string
	Cluster     string
	// Attempt is that of a migration step, and 0 for a check.
	Attempt int32
	// OnRunning, if set, is called at most once during a call, when the Job's container is running.
	OnRunning func()
	// HasRun is true if OnRunning was called for this attempt of a migration. A missing Job is then not created again.
	HasRun bool
	// HadData is true if the previous measurement of a check had a result, which shows that the pods were reachable.
	HadData bool
}

// Pods selects pods in the namespace of the task's Placement.
type Pods struct {
	Cluster string
	// Selectors has one label selector for each workload.
	Selectors []string
}

// Journal keeps the signed, hash-chained report of each order. Its methods change only status.evidence of their
// argument, and the caller writes that status. Calls for different orders may run concurrently.
type Journal interface {
	// Append adds entries and signs the new head, without I/O. The caller commits them in the same status write as the
	// change that they describe, and discards the object if that write fails.
	Append(order *v1alpha1.ReleaseOrder, at time.Time, entries ...Entry) error
	// Archive moves records to storage that outlives the order, if the order has finished or its records are large.
	// The status must be a committed one. Archive is idempotent, and reports whether it has changed the status.
	Archive(ctx context.Context, order *v1alpha1.ReleaseOrder) (changed bool, err error)
}

// Entry is one fact in a report.
type Entry struct {
	Kind EntryKind
	// Subject is defined by Kind.
	Subject string
	// Text consists of whole sentences, and quotes what users have written.
	Text string
}

// EntryKind classifies an Entry.
type EntryKind string

// Kinds of entries.
const (
	// EntryOrder is the first entry. Its subject is status.digest, and its text is the spec as JSON.
	EntryOrder EntryKind = "Order"
	// EntryStep records a new phase of the step in its subject. Its text begins with that phase and a period.
	EntryStep EntryKind = "Step"
	// EntryApproval records an approval or rejection, with its stage and digest. Its subject is the user.
	EntryApproval EntryKind = "Approval"
	// EntryControl records a change of spec.control. Its subject is the user.
	EntryControl EntryKind = "Control"
	// EntryMeasurement records a measurement that decided something. Its subject is CHECK/APPLICATION/CLUSTER.
	EntryMeasurement EntryKind = "Measurement"
	// EntryPhase records a new phase or reason of the order. Its subject is the phase. A complete report ends with one.
	EntryPhase EntryKind = "Phase"
)
