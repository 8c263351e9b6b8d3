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
		targetchecks.Fail(&c, fmt.Sprintf("nobody who could approve is in %s: name groups of people", strings.Join(machines, ", ")))
	case who == nil:
	case len(who.People) == 0 && len(who.Groups) == 0:
		targetchecks.Fail(&c, "the hub gives nobody the right to approve runs: bind the ClusterRole tripod:approver to a group or to people")
	case len(who.Groups) == 0 && len(who.People) < need:
		targetchecks.Fail(&c, fmt.Sprintf("%d people must agree, and the hub gives the right to %d: %s", need, len(who.People), snapshot.JoinFirst(who.People)))
	case len(who.Groups) == 0 && len(who.People) == need:
		c.Result = v1alpha1.PreflightWarning
		c.Message = fmt.Sprintf("all %d people who may approve must agree, and who orders a run does not count: give the right to one more", need)
	}
	return c
}
