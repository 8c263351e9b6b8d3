package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// far is the other side of the hooks. It has an effect once for each idempotency key,
// however often it is asked.
type far struct {
	calls map[string]*call // by key
	// open is the key of each hook, UID/hook.NAME, to which it has not said no.
	open map[string]string
	// through are the hooks that it has done.
	through map[string]bool
	// failed are the attempts of a hook that a leader has taken for failed.
	failed map[string]map[string]bool
}

// call is what the other side does for one key.
type call struct {
	hook    string
	ends    time.Duration
	refuses bool
}

func newFar() far {
	return far{calls: map[string]*call{}, open: map[string]string{}, through: map[string]bool{}, failed: map[string]map[string]bool{}}
}

var hookPoints = []v1alpha1.HookPoint{"BeforeRun", "BeforeClose", "AfterClose", "BeforeFence", "AfterFence", "BeforePromote", "AfterPromote",
	"BeforeRoute", "AfterRoute", "BeforeVerify", "AfterVerify", "AfterRun"}

// planPoints are around a whole plan and its waves.
var planPoints = []v1alpha1.HookPoint{"BeforePlan", "AfterPlan", "BeforeWave", "AfterWave"}

func (w *world) seedHooks() []v1alpha1.PlanHook {
	var out []v1alpha1.PlanHook
	for i := range w.fourth.IntN(4) {
		out = append(out, w.newHook(fmt.Sprintf("hook-%d", i)))
	}
	return out
}

func (w *world) newHook(name string) v1alpha1.PlanHook {
	h := v1alpha1.PlanHook{Name: name, At: hookPoints[w.fourth.IntN(len(hookPoints))], HTTP: &v1alpha1.HTTPHook{URL: "http://far"},
		TimeoutSeconds: int32(1 + w.fourth.IntN(3)), Attempts: int32(1 + w.fourth.IntN(2)),
		OnFailure: []v1alpha1.HookFailure{v1alpha1.HookPause, v1alpha1.HookContinue, v1alpha1.HookAbort}[w.fourth.IntN(3)]}
	if w.fourth.IntN(4) == 0 {
		h.Applications = &v1alpha1.ApplicationSelector{Names: []v1alpha1.ApplicationReference{reference(w.fourth.IntN(len(w.lanes)))}}
	}
	if w.fourth.IntN(4) == 0 {
		h.At = planPoints[w.fourth.IntN(len(planPoints))]
	}
	if w.opt.People && w.fourth.IntN(3) == 0 {
		h.TimeoutSeconds = 20
	}
	if h.Attempts > 1 { // half of them, without a draw that would change every schedule
		h.Drills = v1alpha1.DrillsAlso
	}
	return h
}

// hook is the runner of hooks of a leader.
func (m *member) hook(c failover.HookCall) {
	if _, answered := m.results[c.ID]; answered || m.inWork[c.ID] {
		return
	}
	if c.Run.Spec.Action == v1alpha1.ActionDrill && c.Hook.Drills == "" {
		m.w.violate("drill", "%s is called, and does not belong to drills", c.ID)
	}
	m.inWork[c.ID] = true
	m.w.trace("%s calls hook %s at %s", places[m.id], c.ID, c.Hook.At)
	answer := m.answers(c.ID)
	ended := func(r failover.Result) {
		m.local(func() {
			if r.Outcome != failover.Done {
				m.w.far.fail(c)
				if m.w.opt.Bug == HookFailureIgnored {
					r.Outcome = failover.Done
				}
			}
			answer(r)
		})
	}
	m.w.after(m.clock.in(c.Bound), func() { ended(failover.Result{Outcome: failover.Unreachable, Message: "not done in time"}) })
	m.w.after(m.w.between(2*time.Millisecond, 40*time.Millisecond), func() {
		m.w.far.call(m.w, c, func(ok bool) {
			r := failover.Result{Outcome: failover.Done, Message: "204"}
			if !ok {
				r = failover.Result{Outcome: failover.Failed, Message: "503"}
			}
			ended(r)
		})
	})
}

func hookKey(run *v1alpha1.RecoveryRun, hook string) string { return string(run.UID) + "/hook." + hook }

// keyOf is the hook of an attempt, whichever it is.
func keyOf(c failover.HookCall) string { return string(c.Run.UID) + "/" + strings.Split(c.ID, "/")[1] }

func (f *far) fail(c failover.HookCall) {
	name := keyOf(c)
	if f.failed[name] == nil {
		f.failed[name] = map[string]bool{}
	}
	f.failed[name][c.ID] = true
}

// call does what a key stands for, or refuses. Its answer may be late, come twice, or never.
// Everything goes well once the world has healed.
func (f *far) call(w *world, c failover.HookCall, answer func(ok bool)) {
	badly := func(odds int) bool { return w.now <= w.healed && w.fourth.IntN(odds) == 0 }
	hook, work := keyOf(c), f.calls[c.Key]
	if work == nil {
		if other := f.open[hook]; other != "" {
			w.violate("key", "%s is asked for with key %s, and may have had its effect with key %s", hook, c.Key, other)
		}
		work = &call{hook: hook, ends: w.now + w.between(20*time.Millisecond, 2500*time.Millisecond), refuses: badly(w.crowd.goodwill)}
		if badly(8) {
			work.ends += w.between(0, c.Bound)
		}
		if f.calls[c.Key] = work; !work.refuses {
			f.open[hook] = c.Key
			w.after(work.ends-w.now, func() { f.through[hook] = true; w.result.Hooks++ })
		}
	}
	if work.hook != hook {
		w.violate("key", "%s is asked for with key %s, which is that of %s", hook, c.Key, work.hook)
	}
	if badly(8) {
		return
	}
	w.after(work.ends-w.now, func() { answer(!work.refuses) })
	if badly(8) {
		w.after(work.ends-w.now+w.between(0, 10*time.Second), func() { answer(!work.refuses) })
	}
}

// passed is true when nothing speaks against going past a hook. One behind which nothing
// comes may fail, whatever the plan says.
func (f *far) passed(name string, h *v1alpha1.PlanHook) bool {
	told := h.OnFailure == v1alpha1.HookContinue || slices.Contains([]v1alpha1.HookPoint{"AfterVerify", "AfterRun", "AfterPlan"}, h.At)
	return f.through[name] || told && len(f.failed[name]) >= int(h.Attempts)
}

// routed judges that names lead to a new primary only when the hooks before that are through.
func (c *checker) routed(o, n *v1alpha1.GlobalService) {
	if slices.Equal(o.Status.Active, n.Status.Active) || len(c.unit().app.Spec.Services) == 0 {
		return
	}
	for _, r := range c.w.truth.runs {
		moves := c.moves(r) && r.Status.Phase == v1alpha1.RunPromoting && len(r.Status.Datasets) > 0
		if moves && slices.Equal(n.Status.Active, []string{r.Status.Datasets[0].Target}) {
			c.gate(r.Name, fmt.Sprintf("names lead to %v", n.Status.Active), "AfterPromote", "BeforeRoute")
		}
	}
}

// gate judges that a run has passed the hooks of points before it does something.
func (c *checker) gate(run, what string, points ...v1alpha1.HookPoint) {
	r, plan := c.w.truth.runs[run], c.w.truth.plan
	if r == nil || plan == nil || r.Spec.Plan != plan.Name {
		return
	}
	for i := range plan.Spec.Hooks {
		h := &plan.Spec.Hooks[i]
		concerned := h.Applications == nil || slices.Contains(h.Applications.Names, reference(c.lane.id))
		if concerned && slices.Contains(points, h.At) && c.w.crowd.binds(h, r) && !c.w.far.passed(hookKey(r, h.Name), h) {
			c.violate("hook", "%s: %s, and its hook %s at %s is not through", run, what, h.Name, h.At)
		}
	}
}

// gates judges a committed change of the role against the hooks of its run.
func (c *checker) gates(a, b v1alpha1.DatasetStatus) {
	r := c.w.truth.runs[b.Run]
	if b.Phase == v1alpha1.DatasetSteady {
		r = c.w.truth.runs[a.Run]
	}
	if r == nil {
		return
	}
	change := fmt.Sprintf("%q becomes %q", a.Phase, b.Phase)
	switch [2]v1alpha1.DatasetPhase{a.Phase, b.Phase} {
	case [2]v1alpha1.DatasetPhase{v1alpha1.DatasetSteady, v1alpha1.DatasetFencing}:
		c.gate(r.Name, change, "BeforeRun", "BeforeFence")
	case [2]v1alpha1.DatasetPhase{v1alpha1.DatasetSteady, v1alpha1.DatasetClosing}:
		c.gate(r.Name, change, "BeforeRun", "BeforeClose")
	case [2]v1alpha1.DatasetPhase{v1alpha1.DatasetClosing, v1alpha1.DatasetFencing}:
		c.gate(r.Name, change, "AfterClose", "BeforeFence")
	case [2]v1alpha1.DatasetPhase{v1alpha1.DatasetPromoting, v1alpha1.DatasetSteady}:
		// A failover is committed before the hooks that follow its promotion.
		if r.Spec.Action.Planned() && b.Primary != r.Spec.From.Cluster && (len(r.Status.Datasets) == 0 || b.Primary == r.Status.Datasets[0].Target) {
			c.gate(r.Name, change, "AfterPromote", "BeforeRoute")
		}
	}
}

// stoppedByHook: a hook ends a run only where nothing was changed.
func (c *checker) stoppedByHook(n *v1alpha1.RecoveryRun) {
	if n.Status.Reason == failover.ReasonHookFailed && !n.Spec.Action.Planned() && c.took[n.Name] {
		c.violate("hook", "run %s is aborted by a hook after it has changed the role: %s", n.Name, n.Status.Message)
	}
}
