package readiness

import (
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targetchecks"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// hubOutageCheck is the preflight check of whether a primary keeps accepting writes while the hub
// is down. It only warns, because it says nothing about whether a failover would succeed.
const hubOutageCheck = "HubOutage"

// outageRisk is why a primary would stop without the hub (False), or might (Unknown).
type outageRisk struct {
	status          metav1.ConditionStatus
	reason, message string
}

// assessHubOutage adds a check for each guarded primary, and sets the condition SurvivesHubOutage.
func assessHubOutage(s *snapshot.Snapshot, det detection.Detection, app *v1alpha1.Application, datasets []*v1alpha1.Dataset) {
	worst := outageRisk{metav1.ConditionTrue, "PledgersReachable",
		"if the hub went down, every primary would keep running, because its cluster's agent can reach the agents in its standbys' clusters"}
	guarded := false
	for _, d := range datasets {
		if !s.Config.Pledges || !replicas.IsGuarded(s, d, d.Status.Primary) {
			continue
		}
		guarded = true
		c := targetchecks.NewCheck(hubOutageCheck, d.Status.Primary)
		if risk := hubOutageRisk(s, det, d); risk != nil {
			c.Result, c.Message = v1alpha1.PreflightWarning, risk.message
			if worst.status != metav1.ConditionFalse {
				worst = *risk
			}
		}
		app.Status.Preflight = append(app.Status.Preflight, c)
	}
	const kind = v1alpha1.ConditionSurvivesHubOutage
	if !guarded {
		meta.RemoveStatusCondition(&app.Status.Conditions, kind)
		return
	}
	meta.SetStatusCondition(&app.Status.Conditions, metav1.Condition{Type: kind, Status: worst.status, Reason: worst.reason, Message: worst.message,
		ObservedGeneration: app.Generation, LastTransitionTime: transitionTime(app.Status.Conditions, kind, worst.status, s)})
}

// hubOutageRisk returns nil if pledges would keep the primary of d. The messages hold no addresses
// or errors, so that a change of those does not rewrite the status of every application.
func hubOutageRisk(s *snapshot.Snapshot, det detection.Detection, d *v1alpha1.Dataset) *outageRisk {
	stops := func(reason, why string) *outageRisk {
		return &outageRisk{metav1.ConditionFalse, reason, fmt.Sprintf(
			"if the hub went down, the primary of dataset %s would stop to prevent a split brain, because %s", d.Name, why)}
	}
	f := s.Fleet
	primary, pledgers := d.Status.Primary, replicas.Pledgers(f, d)
	if len(pledgers) == 0 {
		return stops("NoPledger", "the dataset has no replica in another cluster. Add a replica to spec.members")
	}
	var unverified *outageRisk
	for _, name := range pledgers {
		cluster, _ := f.Cluster(name)
		fault, _ := replicas.CurrentFault(s, d, name)
		switch reached, probed := f.AgentProbes[detection.AgentPair{From: primary, To: name}]; {
		case det.Classes[name] == detection.Lost || det.Classes[name] == "":
			return stops("PledgerDisconnected", fmt.Sprintf(
				"its standby's cluster %s is disconnected. See tripodctl clusters", name))
		case det.Classes[name] == detection.Unobservable:
			return stops("PledgerDisconnected", fmt.Sprintf(
				"the agent in its standby's cluster %s is down or cannot reach its API server. See tripodctl clusters", name))
		case fault.Reason == v1alpha1.FaultPodMissing || fault.Reason == v1alpha1.FaultUnreachable:
			return stops("PledgerDisconnected", fmt.Sprintf("its standby's pod in cluster %s is down. Check that pod", name))
		case !cluster.HasAgentAddress:
			return stops("NoAgentAddress", fmt.Sprintf("the agent of cluster %s has no address for other agents. "+
				"Upgrade that agent, or set the address: tripodctl agent-manifest %s --upgrade --agent-address HOST:PORT", name, name))
		case !probed:
			unverified = &outageRisk{metav1.ConditionUnknown, "NotVerified",
				fmt.Sprintf("if the hub went down, dataset %s would need a connection from the agent of cluster %s to the agent of cluster %s. "+
					"That connection has not been tested yet. "+
					"If this persists, upgrade the agent: tripodctl agent-manifest %s --upgrade",
					d.Name, primary, name, primary)}
		case !reached:
			return stops("AgentUnreachable", fmt.Sprintf(
				"the agent of cluster %s cannot reach the agent of cluster %s. See tripodctl clusters", primary, name))
		}
	}
	if unverified == nil && !d.Status.Failsafe {
		return stops("PledgesNotEnabled",
			"running without the hub is not enabled yet. If this persists, upgrade all hub members and agents (see tripodctl hub members)")
	}
	return unverified
}
