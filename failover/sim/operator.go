package sim

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// operator stands for the people who respond to a disaster. They know nothing about the engine: they read the hub's
// messages, and run a command that those offer. They attest only what is true.
type operator struct {
	w *world
	// commands counts the commands so far. After breakAfter of them, the operators take one break.
	commands, breakAfter int
	// signed is a statement that the hub has yet to carry out.
	signed *v1alpha1.RegionLoss
}

var (
	offeredApproval    = regexp.MustCompile("`tripodctl approve (\\S+?)(?: (resume))?(?: --accept-loss (\\w+))?`")
	offeredAttestation = regexp.MustCompile("`tripodctl attest (\\S+)`")
	offeredAbort       = regexp.MustCompile("\\(NoTarget\\).*`tripodctl run abort (\\S+)`")
	offeredWaiver      = regexp.MustCompile(`tripodctl approve (commit-alone[\w.-]*\w)`)
	offeredFailover    = regexp.MustCompile(`tripodctl failover pay/app(?: --to ([\w-]+))?(?: --instead-of ([\w.-]*\w))?`)
)

func (o *operator) work() {
	w := o.w
	_, stated := w.disaster.statedLoss()
	switch survivor := w.survivingMember(); {
	case survivor != nil && w.disaster.lost[0] && w.disaster.lost[1] && w.chance(0.5):
		o.declareNorthLost(survivor)
	case survivor != nil:
		w.recoverHub(survivor)
	case w.leader < 0:
	case o.signed != nil:
		o.carryOutStatement()
	case w.writesAreBack() && w.first().dataset.Status.Phase == v1alpha1.DatasetSteady:
		w.result.Survived, w.until = true, w.now
		return
	case stated: // the statement must be enough
	case o.commands == o.breakAfter:
		o.breakAfter = -1
		w.after(70*time.Second, o.returnFromBreak)
		return
	case o.runOffered(strings.Join(w.messages(), "\n")):
		o.commands++
	}
	w.after(w.between(time.Second, 4*time.Second), o.work)
}

// returnFromBreak checks that the runs have stopped writing while nothing changed.
func (o *operator) returnFromBreak() {
	if quiet := o.w.now - o.w.disaster.runWritten; quiet < 5*time.Second && o.w.busy() {
		o.w.violate("quiet", "a run was written %v ago, although nothing changes: %q", quiet, o.w.messages())
	}
	o.work()
}

// messages returns what `tripodctl runs` and `tripodctl apps` show.
func (w *world) messages() (all []string) {
	for _, name := range sorted(w.truth.runs) {
		if r := w.truth.runs[name]; !r.Status.Phase.Finished() {
			all = append(all, fmt.Sprintf("%s is %s (%s): %s%s", name, r.Status.Phase, r.Status.Reason, r.BareMessage(), r.Signpost()))
		}
	}
	for _, c := range slices.Concat(w.first().app.Status.Conditions, w.first().dataset.Status.Conditions) {
		if c.Status != metav1.ConditionTrue {
			all = append(all, c.Message)
		}
	}
	return all
}

// runOffered runs one of the commands in a text, and returns false if the hub accepts none.
func (o *operator) runOffered(text string) bool {
	return slices.ContainsFunc(offeredApproval.FindAllStringSubmatch(text, -1), o.approve) ||
		slices.ContainsFunc(offeredAttestation.FindAllStringSubmatch(text, -1), o.attest) ||
		slices.ContainsFunc(offeredWaiver.FindAllStringSubmatch(text, -1), o.waiveStandby) ||
		slices.ContainsFunc(offeredFailover.FindAllStringSubmatch(text, -1), o.failOver) ||
		slices.ContainsFunc(offeredAbort.FindAllStringSubmatch(text, -1), o.abort)
}

func (o *operator) approve(command []string) bool {
	spec := v1alpha1.ApprovalSpec{Run: command[1], Step: command[2]}
	if seconds, err := strconv.ParseInt(command[3], 10, 64); err == nil {
		spec.AcceptLoss = &v1alpha1.AcceptedLoss{Seconds: seconds}
	} else if command[3] == "unknown" {
		spec.AcceptLoss = &v1alpha1.AcceptedLoss{Seconds: v1alpha1.UnknownLossSeconds, Extent: v1alpha1.LossUnknown}
	}
	return o.answer(spec, "alice")
}

// abort ends a run that has no target.
func (o *operator) abort(command []string) bool {
	o.w.abort(command[1])
	return true
}

func (o *operator) attest(command []string) bool {
	cluster, why := o.w.truth.runs[command[1]].ToAttest("")
	spec := v1alpha1.ApprovalSpec{Run: command[1], Step: v1alpha1.StepAttest, PoweredOff: cluster}
	return why == "" && o.w.disaster.lost[siteOf(cluster)] && o.answer(spec, "alice") && o.answer(spec, "carol")
}

// answer creates an Approval for an open question, unless the hub's admission would refuse it.
func (o *operator) answer(spec v1alpha1.ApprovalSpec, by string) bool {
	spec.Decision, spec.Approver = v1alpha1.DecisionApprove, by
	run := o.w.truth.runs[spec.Run]
	if q, _ := run.Question(cmp.Or(spec.Step, v1alpha1.StepApprove)); !q.Unanswered() || run.Refuses(&spec) != "" {
		return false
	}
	o.w.say(spec.Run, spec.Step, spec.Decision, by, func(s *v1alpha1.ApprovalSpec) { *s = spec })
	return true
}

// waiveStandby lets the primary commit alone, unless the hub's admission would refuse it.
func (o *operator) waiveStandby(command []string) bool {
	if d := o.w.first().dataset; d.Spec.Protection != v1alpha1.ZeroLoss || command[1] != d.WaiverSubject() {
		return false
	}
	o.w.say(command[1], "", v1alpha1.DecisionApprove, "alice", nil)
	return true
}

// failOver requests a failover away from a destroyed center, unless the hub's admission would refuse it.
func (o *operator) failOver(command []string) bool {
	w, from := o.w, o.w.first().dataset.Status.Primary
	spec := v1alpha1.RecoveryRunSpec{Application: reference(0), Action: v1alpha1.ActionFailover, Requester: "bob",
		From: v1alpha1.Place{Cluster: from}, To: v1alpha1.Place{Cluster: command[1]}, InsteadOf: command[2]}
	for _, r := range w.truth.runs {
		if !r.Status.Phase.Finished() && !r.Spec.ForPlan() && r.Name != spec.InsteadOf && (r.Changed() || !spec.Displaces(&r.Spec)) {
			return false
		}
	}
	if !w.disaster.lost[siteOf(from)] {
		return false
	}
	w.create(fmt.Sprintf("requested-%d", len(w.truth.runs)), spec)
	return true
}
