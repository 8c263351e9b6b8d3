package v1alpha1

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// This file defines which approvals and actions a run accepts. The run's message, tripodctl, the API and the hub's
// admission all use these rules, so that a command is offered exactly when it would have an effect.

// CauseWordRefused is the cause in the 409 response to an Approval that would have no effect.
const CauseWordRefused = "WordRefused"

// Way is one action that a user can currently take on a run.
// +kubebuilder:object:generate=false
type Way struct {
	// Step is that of the Approval; empty where Command makes none for this run.
	Step         string
	Who, Command string
}

// Ways returns the answers to the run's approval gates, followed by the actions that control the run.
func (r *RecoveryRun) Ways() []Way {
	var ways []Way
	for _, q := range r.Questions() {
		ways = append(ways, r.WayToAnswer(q))
	}
	steerers := "an approver"
	if r.Spec.Requester != "" {
		steerers = r.Spec.Requester + " or an approver"
	}
	if r.whyNotEnd() == "" {
		ways = append(ways, Way{StepEnd, "an operator", r.EndCommand()})
	}
	for _, step := range []string{StepResume, StepRetry, StepPause, StepAbort} {
		if r.unsteerable(step) == "" {
			ways = append(ways, Way{step, steerers, "tripodctl run " + step + " " + r.Name})
		}
	}
	for _, name := range r.Status.WaitingRuns {
		ways = append(ways, Way{"", "the approvers listed by run " + name, "tripodctl run " + name})
	}
	const movers = "an operator or the application's team"
	switch st, app := &r.Status, r.Spec.Application; {
	case st.Phase == RunAborted && r.Spec.ForPlan():
		ways = append(ways, Way{"", "an operator", "tripodctl run retry " + r.Name})
	case st.Phase == RunAborted:
		ways = append(ways, Way{"", movers, "tripodctl run retry " + r.Name})
	case st.Phase == RunPaused && st.Reason == ReasonTargetLost:
		ways = append(ways, Way{"", movers, fmt.Sprintf("tripodctl failover %s/%s --instead-of %s", app.Namespace, app.Name, r.Name)})
	}
	return ways
}

// WayToAnswer says who can approve a question, and how many approvals it has.
func (r *RecoveryRun) WayToAnswer(q Question) Way {
	way := Way{q.Step, "approvers", "tripodctl approve " + r.Name}
	if groups := r.ApprovalPolicy(nil).Groups; len(groups) > 0 {
		way.Who += " in " + strings.Join(groups, " or ")
	}
	if r.Spec.Requester != "" {
		way.Who += " other than " + r.Spec.Requester
	}
	count := strings.TrimSuffix(fmt.Sprintf("%d of %d agreed: %s", len(q.Agreed), q.Required, strings.Join(q.Agreed, ", ")), ": ")
	way.Who += " (" + strings.Join(append([]string{count}, q.Remarks...), "; ") + ")"
	switch q.Step {
	case StepApprove:
	case StepAttest:
		way.Command = "tripodctl attest " + r.Name
	default:
		way.Command += " " + q.Step
	}
	if !q.Loss.AcceptedBy(nil) {
		way.Command += " " + acceptFlag(q.Loss)
	}
	return way
}

func acceptFlag(loss *LossEstimate) string {
	if loss.Extent == LossUnknown {
		return "--accept-loss unknown"
	}
	return fmt.Sprint("--accept-loss ", loss.Seconds)
}

// Signpost is the ways as the end of a message; empty if there are none.
func (r *RecoveryRun) Signpost() string {
	var texts []string
	for _, way := range r.Ways() {
		texts = append(texts, fmt.Sprintf("`%s` by %s", way.Command, way.Who))
	}
	if len(texts) == 0 {
		return ""
	}
	return ". Next: " + strings.Join(texts, "; ")
}

// BareMessage is the run's message without its Signpost.
func (r *RecoveryRun) BareMessage() string {
	if r.Status.Message == "" {
		return ""
	}
	return strings.TrimSuffix(r.Status.Message, r.Signpost())
}

// Refuses explains why an Approval would have no effect now, and what would. It is empty if the Approval counts. The
// approver is checked only if the server has set it, and RBAC is not checked.
func (r *RecoveryRun) Refuses(word *ApprovalSpec) string {
	step := cmp.Or(word.Step, StepApprove)
	q, asked := r.Question(step)
	var why string
	switch stops := step == StepPause || step == StepAbort; {
	case step == StepAttest:
		_, why = r.ToAttest(word.PoweredOff)
		why = cmp.Or(why, r.discounts(q, word))
	case asked:
		why = r.discounts(q, word)
	case step == StepEnd && word.Decision == DecisionApprove:
		why = r.whyNotEnd()
	case !stops && step != StepResume && step != StepRetry:
		why = fmt.Sprintf("is not waiting for an approval of step %q. The run is in phase %s", step, r.phaseText())
	case stops != (word.Decision == DecisionReject):
		why = fmt.Sprintf("does not accept an Approval that combines the step %q with the decision %q. "+
			"Use Reject to pause or abort, and Approve to resume or retry", step, word.Decision)
	default:
		why = r.unsteerable(step)
	}
	if why == "" {
		return ""
	}
	return "the run " + r.Name + " " + why + r.Signpost()
}

// discounts explains why an Approval does not count for an open question.
func (r *RecoveryRun) discounts(q Question, word *ApprovalSpec) string {
	groups, yes := r.ApprovalPolicy(nil).Groups, word.Decision == DecisionApprove
	member := len(groups) == 0 || slices.ContainsFunc(groups, func(g string) bool { return slices.Contains(word.ApproverGroups, g) })
	switch ordered := r.Spec.OrderedBy(word.Approver); {
	case ordered && yes:
		return fmt.Sprintf("was requested by %s, so another user must approve it", word.Approver)
	case !ordered && !member && word.Approver != "":
		return fmt.Sprintf("requires an approver from one of the groups %s, and user %s is in none of them", strings.Join(groups, ", "), word.Approver)
	case yes && !q.Loss.AcceptedBy(word.AcceptLoss):
		return fmt.Sprintf("may lose writes (%s). To accept that loss, repeat the command with %s", q.Loss.Message, acceptFlag(q.Loss))
	}
	return ""
}

// ToAttest is the cluster for whose stop the run waits: the named one, or the first. why
// continues "the run NAME" if there is none. The failover of a whole site accepts attestations for that site, which
// count for all of its applications.
func (r *RecoveryRun) ToAttest(named string) (cluster, why string) {
	if site := r.Spec.From.Name(); r.failsOverSite() {
		if named != "" && named != site {
			return "", fmt.Sprintf("fails over all of %s, so the attestation must name that site and not %q", site, named)
		}
		return site, ""
	}
	var clusters []string
	if awaited := r.AwaitedAttestation(); awaited != "" {
		clusters = append(clusters, awaited)
	}
	stands := r.Status.Stands()
	for _, d := range r.Status.Datasets {
		if stands == RunReturning {
			clusters = append(clusters, d.Target)
		} else if stands == RunFencing && d.FenceProof == FenceNone {
			clusters = append(clusters, d.PreviousPrimary)
		}
	}
	switch {
	case len(clusters) == 0:
		return "", "is in phase " + r.phaseText() + " and is not waiting for a confirmation that a database primary has stopped"
	// A run instead of another one may also wait for an earlier primary, which only the Dataset names.
	case named != "" && !slices.Contains(clusters, named) && r.Spec.InsteadOf == "":
		return "", fmt.Sprintf("is waiting for the primary to stop in cluster %s, not in cluster %q", strings.Join(slices.Compact(clusters), " and "), named)
	}
	return cmp.Or(named, clusters[0]), ""
}

// AwaitedAttestation names a cluster whose stop only an attestation can prove now, or is empty.
func (r *RecoveryRun) AwaitedAttestation() string {
	for _, d := range r.Status.Datasets {
		if d.AwaitsAttestation != "" && !r.Status.Phase.Finished() {
			return d.AwaitsAttestation
		}
	}
	return ""
}

// failsOverSite is true during the failover of a whole cluster, center or region.
func (r *RecoveryRun) failsOverSite() bool {
	return r.Spec.ForPlan() && r.Spec.Action == ActionFailover && r.Spec.From.Name() != "" && !r.Status.Phase.Finished()
}

// unsteerable explains why a pause, resume, retry or abort would have no effect.
func (r *RecoveryRun) unsteerable(step string) string {
	st := &r.Status
	failed := func(a RunApplication) bool { return a.State == ApplicationFailed }
	switch {
	case step == StepAbort:
		return r.unabortable()
	case st.Phase.Finished():
		return "has already ended (phase " + r.phaseText() + "), so there is nothing to " + step
	case step == StepPause:
		return r.unpausable()
	case step == StepRetry && (st.Stands() != RunWaves || !slices.ContainsFunc(st.Applications, failed)):
		return "is in phase " + r.phaseText() + " and has no failed application that can be retried now"
	case step == StepResume && st.Phase != RunPaused:
		return "cannot be resumed, because it is in phase " + r.phaseText() + ", not paused"
	case step == StepResume && !r.OneWordResumes():
		return "cannot be resumed manually. The run resumes automatically when the cause of its pause (" + st.Reason + ") is resolved"
	}
	return ""
}

func (r *RecoveryRun) unpausable() string {
	switch st := &r.Status; {
	case st.Phase == RunPaused && st.Reason != ReasonFenceUnproven && st.Reason != ReasonTargetLost:
		return "is paused already"
	case r.Spec.Action.Drains():
		return "is a maintenance run, which cannot be paused. Pause the switchover run that it started instead"
	case r.Spec.Action == ActionMoveSlots:
		return "moves data between cells and cannot be paused. You can abort the run instead, and the completed moves stay in effect"
	case r.Spec.ForPlan():
	case r.Spec.Action == ActionDrill:
		return "is a failover drill of a single application, and such drills cannot be paused"
	case r.Spec.Action.Planned() && r.Changed(), st.Phase == RunRouting:
		return "cannot be paused in phase " + r.phaseText() + ", because a pause would prolong the downtime. The run completes or rolls back automatically"
	}
	return ""
}

func (r *RecoveryRun) unabortable() string {
	st, app, from := &r.Status, r.Spec.Application, r.Spec.From.Cluster
	if len(st.Datasets) > 0 {
		from = st.Datasets[0].PreviousPrimary
	}
	back := "move the application back with: tripodctl switchover " + app.Namespace + "/" + app.Name + " --to " + from
	switch moves := !r.Spec.ForPlan() && r.Spec.Action != ActionDrill && r.Spec.Action != ActionMoveSlots; {
	case st.Phase == RunCompleted && moves:
		return "is completed and can no longer be aborted. You can " + back
	case st.Phase.Finished():
		return "is " + strings.ToLower(string(st.Phase)) + " already"
	case !moves || !r.Changed():
	case st.Stands() == RunRouting || st.Stands() == RunVerifying:
		return "cannot be aborted, because the primary has already moved. After the run completes, you can " + back
	case !r.Spec.Action.Planned():
		return "is a failover in progress, which cannot be undone. After the run completes, you can " + back
	}
	return ""
}

func (r *RecoveryRun) phaseText() string { return cmp.Or(string(r.Status.Phase), "Pending") }
