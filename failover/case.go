package failover

import (
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// State is one application's run with everything that it changes.
type State struct {
	Run      *v1alpha1.RecoveryRun
	App      *v1alpha1.Application
	Datasets []*v1alpha1.Dataset // all datasets of the application
	Services []*v1alpha1.GlobalService
}

func (st State) copy() State {
	out := State{Run: st.Run.DeepCopy(), App: st.App}
	for _, d := range st.Datasets {
		out.Datasets = append(out.Datasets, d.DeepCopy())
	}
	for _, g := range st.Services {
		out.Services = append(out.Services, g.DeepCopy())
	}
	return out
}

func (st State) dataset(name string) *v1alpha1.Dataset {
	for _, d := range st.Datasets {
		if d.Name == name {
			return d
		}
	}
	return nil
}

// Case is what the next step of one run is decided from: the fleet as this turn sees it,
// and the run with everything that it may change, as they are committed. Its methods
// ask. They change nothing, and know nothing of what this step has decided.
type Case struct {
	*Snapshot
	det Detection
	was State

	// Each of these answers one kind of question about the same case.
	proofs    prover
	instead   succession
	obstacles lookout
	closed    writePause
	course    course
	claim     claim
}

func newCase(s *Snapshot, det Detection, was State) *Case {
	c := &Case{Snapshot: s, det: det, was: was}
	c.proofs, c.instead, c.obstacles, c.closed, c.course, c.claim = prover{c}, succession{c}, lookout{c}, writePause{c}, course{c}, claim{c}
	return c
}

// planned is true for a run that moves the role away from a healthy primary.
func (c *Case) planned() bool { return c.was.Run.Spec.Action.Planned() }

// unasked is true for a failover that the engine decided upon by itself, for a
// loss. What the loss was must still be so when anything is changed.
func (c *Case) unasked() bool { return byEngine(c.was.Run) }

// parent is the plan's run that ordered this one, or nil.
func (c *Case) parent() *v1alpha1.RecoveryRun { return c.indexed().parentOf(c.was.Run) }

// begun is true when a dataset carries this run's mark.
func (c *Case) begun() bool {
	return slices.ContainsFunc(c.was.Datasets, func(d *v1alpha1.Dataset) bool { return d.Status.Run == c.was.Run.Name })
}

func (c *Case) anyDown(datasets []*v1alpha1.Dataset) bool {
	return slices.ContainsFunc(datasets, func(d *v1alpha1.Dataset) bool { return c.failures().primaryDown(c.det, d) })
}

// journalled returns the committed record of a step, or nil.
func journalled(st *v1alpha1.RecoveryRunStatus, name, dataset string) *v1alpha1.RunStep {
	for i := range st.Steps {
		if st.Steps[i].Name == name && st.Steps[i].Dataset == dataset {
			return &st.Steps[i]
		}
	}
	return nil
}

// succeeded is true for a step whose end is committed.
func (c *Case) succeeded(name, dataset string) bool {
	j := journalled(&c.was.Run.Status, name, dataset)
	return j != nil && j.State == v1alpha1.StepSucceeded
}

// answer is what an agent has said to the committed attempt of a step, if it has.
func (c *Case) answer(name, dataset string) (Result, bool) {
	j := journalled(&c.was.Run.Status, name, dataset)
	if j == nil || j.State == v1alpha1.StepFailed {
		return Result{}, false
	}
	r, done := c.Results[c.attemptID(name, j)]
	return r, done
}

// attemptID is RUN/STEP.DATASET/ATTEMPT/UID.
func (c *Case) attemptID(name string, j *v1alpha1.RunStep) string {
	return unique(fmt.Sprintf("%s/%s.%s/%d", c.was.Run.Name, name, j.Dataset, j.Attempt), c.was.Run)
}

// A fence that fails is asked again at once this many times, and then less and less
// often, up to slowFence times the usual pause.
const (
	quickFences = 10
	slowFence   = 20
)

// pace is the pause before a failed step is tried again. A fence may fail until a
// person has stopped the copy, and each attempt stays in the evidence.
func (c *Case) pace(failed *v1alpha1.RunStep) time.Duration {
	if failed.Name != stepFence && failed.Name != stepFenceBack {
		return c.Config.Retry
	}
	return c.Config.Retry * time.Duration(min(max(1, failed.Attempt-quickFences), slowFence))
}

func (c *Case) resumeHint() string {
	return fmt.Sprintf(". Go on with: tripodctl approve %s %s", c.was.Run.Name, stepResume)
}

// abortedBy is who asked for the abort of this run, or of the plan's run that
// ordered it, or empty. Whoever may make
// an approval may abort, the requester included.
func (c *Case) abortedBy() string {
	ix := c.indexed()
	for _, run := range c.lineage() {
		for _, a := range ix.approvals[run.Name] {
			if a.Spec.Step == v1alpha1.StepAbort && a.Spec.Decision == v1alpha1.DecisionReject && a.Spec.Approver != "" {
				return a.Spec.Approver
			}
		}
		if by := ix.drainEndedBy(run); by != "" {
			return by
		}
	}
	return ""
}

func shown(t Target) *v1alpha1.LossEstimate {
	l := t.Loss
	return &l
}

func orNone(s string) string {
	if s == "" {
		return "not needed"
	}
	return s
}

// failure is why the last attempt of a step came to nothing, as far as one did, or empty.
func (c *Case) failure(name, dataset string) string {
	j := journalled(&c.was.Run.Status, name, dataset)
	if j == nil || j.State == v1alpha1.StepSucceeded {
		return ""
	}
	if r, done := c.answer(name, dataset); done && (r.Outcome == Failed || r.Outcome == Unreachable) {
		return string(r.Outcome) + ": " + r.Message
	}
	return j.Message
}
