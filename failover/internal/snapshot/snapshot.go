// Package snapshot holds the input and output values of a turn, the index of its objects, and the names of
// steps and reasons.
package snapshot

import (
	"reflect"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Snapshot is the whole input of one turn. Its objects are committed state, and Turn does not change them.
type Snapshot struct {
	Config detection.Config
	// Traits are those of each dataset driver, by its name.
	Traits map[string]traits.Set
	// Now is wall time, for timestamps, the expiry of approvals and retry delays. No safety rule uses it.
	Now time.Time
	// Uptime is the leader's monotonic clock.
	Uptime time.Duration
	Fleet  detection.Fleet
	// Incarnation is the hub's recovery counter.
	Incarnation int64
	// Previous is the Detection of the turn before.
	Previous detection.Detection
	// Brief skips the work that can wait and that dominates in a large fleet: reconciling datasets that no
	// run moves, and assessing applications and plans. The next full turn does that work.
	Brief bool

	Applications []*v1alpha1.Application
	Datasets     []*v1alpha1.Dataset
	Services     []*v1alpha1.GlobalService
	Runs         []*v1alpha1.RecoveryRun
	Plans        []*v1alpha1.RecoveryPlan
	Approvals    []*v1alpha1.Approval
	Placements   []*v1alpha1.Placement
	Policies     []*v1alpha1.BackupPolicy
	KeySpaces    []*v1alpha1.KeySpace
	// Orders are the ReleaseOrders, whose migrations exclude moves of slots. They are read only if there is a KeySpace.
	Orders []*v1alpha1.ReleaseOrder
	// Kubernetes holds each cluster's last reported status.
	Kubernetes map[string]*v1alpha1.KubernetesStatus
	// Capacity holds the capacity verdicts by an Application's NAMESPACE/NAME and by cluster. No decision may depend on them.
	Capacity map[string]map[string]v1alpha1.CapacityResult
	// LossCapacity holds each cluster's verdicts for whole outages. No decision may depend on them.
	LossCapacity map[string][]v1alpha1.LossCapacity
	// StorageClasses is each cluster's mapping of the fleet's classes.
	StorageClasses map[string]v1alpha1.StorageClasses

	Observed map[Copy]Observed
	// Probes has the results of the applications' probes, as far as this leader has any.
	Probes map[types.NamespacedName]ProbeResult
	// HookFaults explains why hooks could not run, as far as that was tested. Approvers is nil if it is
	// unknown.
	HookFaults map[HookRef]string
	Approvers  *Approvers
	// Fence reports whether all leases of cluster that were renewed below revision (all, if it is 0) have
	// certainly expired, and the age of the last one.
	Fence func(cluster string, revision int64) (over bool, age time.Duration)
	// ProofsOver is true if one replica's guard certainly holds no proof of a role that ended at revision,
	// although its cluster's lease may still be valid. It may be nil.
	ProofsOver func(c Copy, revision int64) bool
	// Results of commands by their ID.
	Results map[string]Result

	CachedIndex *index // the index of this turn
}

func (s *Snapshot) TraitsOf(d *v1alpha1.Dataset) traits.Set { return s.Traits[d.Spec.Driver] }

// Key returns the namespace and name of an object.
func Key(o metav1.Object) types.NamespacedName {
	return types.NamespacedName{Namespace: o.GetNamespace(), Name: o.GetName()}
}

// SinceRenewal is the age of the last renewal that could have named the role. For an expired lease it may be
// too high by a second or by 1/32, but it is never too low.
func (s *Snapshot) SinceRenewal(cluster string, revision int64) time.Duration {
	_, age := s.Fence(cluster, revision)
	return age
}

// Revision is the store's revision at which an object was last written.
func Revision(o metav1.Object) int64 {
	n, err := strconv.ParseInt(o.GetResourceVersion(), 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// Finished is true in a run's final phases.
func Finished(p v1alpha1.RunPhase) bool { return p.Finished() }

func (s *Snapshot) CenterOf(cluster string) string {
	c, _ := s.Fleet.Cluster(cluster)
	return c.Center
}

func (s *Snapshot) SameRegion(a, b string) bool {
	ca, oka := s.Fleet.Cluster(a)
	cb, okb := s.Fleet.Cluster(b)
	return oka && okb && ca.Region == cb.Region
}

func FalseCondition(conditions []metav1.Condition, kind string) *metav1.Condition {
	if c := meta.FindStatusCondition(conditions, kind); c != nil && c.Status == metav1.ConditionFalse {
		return c
	}
	return nil
}

// HookRef identifies a hook in one generation of a plan.
type HookRef struct {
	Plan       string
	Generation int64
	Hook       string
}

// Approvers lists the users and groups that the hub's RBAC permits to approve runs. Only the identity
// provider knows the members of a group.
type Approvers struct {
	People []string
	Groups []string
}

// Differ compares two statuses. They are nearly always equal copies, which reflect.DeepEqual detects
// without allocating. Only the semantic comparison treats empty and nil as equal.
func Differ[T any](a, b *T) bool {
	return !reflect.DeepEqual(a, b) && !equality.Semantic.DeepEqual(a, b)
}
