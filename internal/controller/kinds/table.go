// Package kinds is the table of Tripod's API kinds. The scheme, the REST mapping, the built-in
// roles, the access review and `tripodctl list` derive from it. Tests compare it with the CRDs,
// the access rules, the audit policy and the console. See docs/checklists/new-kind.md.
package kinds

import (
	"reflect"

	"k8s.io/apimachinery/pkg/runtime"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Table has a row for each kind. It must not change after the program's initialization.
var Table = []Kind{
	{Resource: "clusters", Object: &v1alpha1.Cluster{}, List: &v1alpha1.ClusterList{},
		Writers: Operators, Access: Reviewed},
	{Resource: "placements", Object: &v1alpha1.Placement{}, List: &v1alpha1.PlacementList{},
		Namespaced: true, Writers: Teams, Access: Reviewed},
	{Resource: "placementslices", Object: &v1alpha1.PlacementSlice{}, List: &v1alpha1.PlacementSliceList{},
		Namespaced: true, Writers: Hub},
	{Resource: "fleetquotas", Object: &v1alpha1.FleetQuota{}, List: &v1alpha1.FleetQuotaList{},
		Namespaced: true, Writers: Administrators, AuditBody: true},
	{Resource: "tombstones", Object: &v1alpha1.Tombstone{}, List: &v1alpha1.TombstoneList{},
		Namespaced: true, Writers: Hub},
	{Resource: "datasets", Object: &v1alpha1.Dataset{}, List: &v1alpha1.DatasetList{},
		Namespaced: true, Writers: Teams, Access: Reviewed},
	{Resource: "applications", Object: &v1alpha1.Application{}, List: &v1alpha1.ApplicationList{},
		Namespaced: true, Writers: Teams, Access: Reviewed},
	{Resource: "applicationhistories", Object: &v1alpha1.ApplicationHistory{}, List: &v1alpha1.ApplicationHistoryList{},
		Namespaced: true, Writers: Hub},
	{Resource: "cronjobhistories", Object: &v1alpha1.CronJobHistory{}, List: &v1alpha1.CronJobHistoryList{},
		Namespaced: true, Writers: Hub},
	{Resource: "globalservices", Object: &v1alpha1.GlobalService{}, List: &v1alpha1.GlobalServiceList{},
		Namespaced: true, Writers: Teams, Access: Reviewed},
	{Resource: "keyspaces", Object: &v1alpha1.KeySpace{}, List: &v1alpha1.KeySpaceList{},
		Namespaced: true, Writers: Teams, Access: Reviewed},
	{Resource: "backuppolicies", Object: &v1alpha1.BackupPolicy{}, List: &v1alpha1.BackupPolicyList{},
		Namespaced: true, Writers: Teams, Access: Reviewed},
	{Resource: "releaseorders", Object: &v1alpha1.ReleaseOrder{}, List: &v1alpha1.ReleaseOrderList{},
		Namespaced: true, Writers: Teams, Access: OnCreate, AuditBody: true},
	{Resource: "isolations", Object: &v1alpha1.Isolation{}, List: &v1alpha1.IsolationList{},
		Namespaced: true, Writers: Teams, Access: Reviewed, AuditBody: true},
	{Resource: "freezewindows", Object: &v1alpha1.FreezeWindow{}, List: &v1alpha1.FreezeWindowList{},
		Writers: Operators, AuditBody: true},
	{Resource: "inspectionpolicies", Object: &v1alpha1.InspectionPolicy{}, List: &v1alpha1.InspectionPolicyList{},
		Writers: Administrators, AuditBody: true},
	{Resource: "recoveryplans", Object: &v1alpha1.RecoveryPlan{}, List: &v1alpha1.RecoveryPlanList{},
		Writers: Operators, Access: Reviewed, AuditBody: true},
	{Resource: "recoveryruns", Object: &v1alpha1.RecoveryRun{}, List: &v1alpha1.RecoveryRunList{},
		Writers: Requesters, Access: OnCreate, AuditBody: true},
	{Resource: "approvals", Object: &v1alpha1.Approval{}, List: &v1alpha1.ApprovalList{},
		Writers: Requesters, Access: OnCreate, AuditBody: true},
	{Resource: "imagepolicies", Object: &v1alpha1.ImagePolicy{}, List: &v1alpha1.ImagePolicyList{},
		Writers: Administrators, AuditBody: true},
	{Resource: "terminalpolicies", Object: &v1alpha1.TerminalPolicy{}, List: &v1alpha1.TerminalPolicyList{},
		Writers: Administrators, AuditBody: true},
	{Resource: "terminalsessions", Object: &v1alpha1.TerminalSession{}, List: &v1alpha1.TerminalSessionList{},
		Writers: Hub, Confidential: true},
}

// Kind is a row of Table. Every kind belongs to v1alpha1.GroupVersion.
type Kind struct {
	// Resource is the plural in lower case.
	Resource     string
	Object, List runtime.Object
	Namespaced   bool
	Writers      Writers
	// Confidential keeps the kind out of the role tripod:viewer.
	Confidential bool
	Access       Access
	// AuditBody is true if the default audit policy records the body of each write.
	AuditBody bool
	// CRD is the manifest of a kind whose types are not in hub/api/v1alpha1.
	CRD []byte
}

// Writers says which built-in role may write a kind.
type Writers int

// Writers. An administrator may write every kind.
const (
	// Administrators means that no built-in role writes the kind.
	Administrators Writers = iota
	// Hub means that the hub's own controllers write the kind.
	Hub
	Teams
	Operators
	// Requesters means that the roles grant single verbs, because each object is a user's request.
	Requesters
)

// Access says when hub/access authorizes what an object refers to.
type Access int

// Access checks.
const (
	// RBACOnly is for a kind that refers to nothing for which its author needs a permission.
	RBACOnly Access = iota
	// OnCreate checks the user who creates the object.
	OnCreate
	// Reviewed checks each write, and `tripodctl access review` checks the stored objects.
	Reviewed
)

// Name is the kind's name in manifests.
func (k Kind) Name() string { return reflect.TypeOf(k.Object).Elem().Name() }

// Resources returns the resources of the kinds that match, in the table's order.
func Resources(match func(Kind) bool) (resources []string) {
	for _, k := range Table {
		if match(k) {
			resources = append(resources, k.Resource)
		}
	}
	return resources
}

// WrittenBy returns the resources with these writers.
func WrittenBy(writers Writers) []string {
	return Resources(func(k Kind) bool { return k.Writers == writers })
}
