package readiness

import (
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targetchecks"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// groupsWithoutUsers lists the groups that contain no user who could approve.
var groupsWithoutUsers = []string{"system:unauthenticated", "system:nodes", "tripod:agents"}

// approversCheck checks whether a plan's approvals could be given, as far as the hub knows: it knows the permitted
// users and groups, but not the groups' members. Administrators (system:masters) have every permission,
// and are not counted.
func approversCheck(s *snapshot.Snapshot, plan *v1alpha1.RecoveryPlan) v1alpha1.PreflightCheck {
	c, policy := targetchecks.NewCheck("Approvals", ""), plan.Spec.Approvals
	need := int(max(1, policy.Required))
	machines := slices.DeleteFunc(slices.Clone(policy.Groups), func(g string) bool { return !slices.Contains(groupsWithoutUsers, g) })
	who := s.Approvers
	switch {
	case len(policy.Groups) > 0 && len(machines) == len(policy.Groups):
		targetchecks.Fail(&c, fmt.Sprintf("no person could approve a run of this plan, because its approver groups (%s) contain no human users. "+
			"List groups of people in spec.approvals.groups", strings.Join(machines, ", ")))
	case who == nil:
	case len(who.People) == 0 && len(who.Groups) == 0:
		targetchecks.Fail(&c, "no user has permission to approve runs: bind the ClusterRole tripod:approver to a group or to users")
	case len(who.Groups) == 0 && len(who.People) < need:
		targetchecks.Fail(&c, fmt.Sprintf(
			"a run could never be approved, because %d users must approve it and the permission is granted to only %d (%s). "+
				"To fix that, bind the ClusterRole tripod:approver to more users",
			need, len(who.People), snapshot.JoinFirst(who.People)))
	case len(who.Groups) == 0 && len(who.People) == need:
		c.Result = v1alpha1.PreflightWarning
		c.Message = fmt.Sprintf(
			"every approver (%d in total) must approve a run, but nobody may approve their own request. If an approver requests a run, it can never be approved. "+
				"Bind the ClusterRole tripod:approver to one more user", need)
	}
	return c
}
