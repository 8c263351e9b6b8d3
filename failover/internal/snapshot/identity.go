package snapshot

import (
	"crypto/sha256"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Names are reused after objects are deleted, so approvals, results and runs refer to an object by its
// UID.

// refersTo is true if a record that names an object refers to this one. A record without a UID, from an
// older hub, does so unless it is older than the object.
func refersTo(record metav1.Object, uid types.UID, to metav1.Object) bool {
	if uid != "" {
		return uid == to.GetUID()
	}
	return !record.GetCreationTimestamp().Time.Before(to.GetCreationTimestamp().Time)
}

// WithUID adds the object's UID to the ID of a command or hook, because the leader, the agents and a hook's
// receiver all cache results by that ID.
func WithUID(id string, of metav1.Object) string {
	if of.GetUID() == "" {
		return id
	}
	return id + "/" + string(of.GetUID())
}

// ParentOf returns the plan run that created a run, or nil.
func (ix *index) ParentOf(run *v1alpha1.RecoveryRun) *v1alpha1.RecoveryRun {
	if p := ix.runs[run.Spec.Parent]; p != nil && refersTo(run, run.Spec.ParentUID, p) {
		return p
	}
	return nil
}

// UnknownUID stands for the UID of a deleted run.
const UnknownUID types.UID = "deleted"

// ReturnedBy is true if a run has rolled a dataset back to its primary in this epoch.
func ReturnedBy(d *v1alpha1.Dataset, run *v1alpha1.RecoveryRun) bool {
	if d.Status.ReturnedRun != run.Name {
		return false
	}
	return d.Status.ReturnedUID == run.UID || d.Status.ReturnedUID == "" && run.Changed()
}

// FitName shortens a name that is too long for an object, and ends it with a digest.
func FitName(name string) string {
	if len(name) <= 253 {
		return name
	}
	return fmt.Sprintf("%s.%x", strings.TrimRight(name[:210], ".-"), sha256.Sum256([]byte(name)))[:230]
}

// ContinuationSuffix ends the name of a run that continues the work of one that has ended.
const ContinuationSuffix = ".rest"

// ActionFollow names the command that makes a member a replica of the current primary.
const ActionFollow = "follow"

// CommandNames returns the Run and the Step of a command that is sent outside of a run.
func CommandNames(d *v1alpha1.Dataset, action, cluster string) (run, step string) {
	return "protect." + d.Namespace + "." + d.Name, fmt.Sprintf("%s.%s.%d", action, cluster, d.Status.Epoch)
}

// CommandID identifies such a command and its result.
func CommandID(d *v1alpha1.Dataset, action, cluster string) string {
	run, step := CommandNames(d, action, cluster)
	return WithUID(run+"/"+step, d)
}
