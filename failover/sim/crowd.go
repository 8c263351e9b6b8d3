package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// crowd are the people of an ordinary day on which the primary's center is lost twice. They
// order, steer, delete and edit at any moment, and look at nothing first. No admission
// refuses their orders: each may have passed another hub member in the same instant as its rival.
type crowd struct {
	w *world
	// attention is the chance that a question is answered within half a second.
	attention float64
	// One question in consent is rejected, and one hook in goodwill refuses.
	consent, goodwill int
	// circle: the second and the third application depend on each other.
	circle bool
	// added is when a hook came into the plan; acted is when a person last did anything.
	added map[string]time.Duration
	acted time.Duration
	gone  map[string]bool // names of deleted runs
}

func newCrowd(w *world) crowd {
	c := crowd{w: w, attention: 0.3, consent: 12, goodwill: 5}
	if w.opt.People {
		c.attention, c.consent, c.goodwill = pick(w, 0, 0.05, 0.3), pick(w, 1, 2, 12), pick(w, 1, 3, 12)
		c.circle, c.added, c.gone = w.opt.lanes() == 3 && w.chance(0.3), map[string]time.Duration{}, map[string]bool{}
	}
	return c
}

func pick[T any](w *world, among ...T) T { return among[w.rng.IntN(len(among))] }

// breakerWindow is short among people, so that a second loss is answered within a schedule.
func (w *world) breakerWindow() time.Duration {
	if w.opt.People {
		return 15 * time.Second
	}
	return time.Minute
}

func (c *crowd) schedule() {
	w := c.w
	first := w.between(faultsFrom, 16*time.Second)
	back := first + w.between(4*time.Second, 22*time.Second)
	second := back + w.between(2*time.Second, 18*time.Second)
	w.healed = second + 24*time.Second
	w.until = w.healed + 3*givenUp
	w.after(first, func() { c.blackout(back) })
	w.after(second, func() { c.blackout(w.healed) })
	w.after(w.healed, w.heal)
	w.after(w.healed+8*time.Second, c.goHome)
	for range w.rng.IntN(12) {
		w.after(w.between(faultsFrom/2, second+12*time.Second), c.act)
	}
	if w.chance(0.3) {
		w.after(w.between(faultsFrom, second+8*time.Second), c.loseLeader)
	}
	if w.chance(0.15) {
		w.after(w.between(faultsFrom, second), w.fault)
	}
	if w.chance(0.15) {
		w.after(faultsFrom/2, func() { c.script(3) })
	}
	w.people()
	w.losses.watch()
}

func (c *crowd) blackout(until time.Duration) {
	w := c.w
	if primary := w.first().dataset.Status.Primary; primary != "" {
		w.trace("FAULT %s loses power", primary)
		w.powerOff(siteOf(primary))
		w.after(until-w.now, func() { w.powerOn(siteOf(primary)) })
	}
}

// loseLeader restarts the leader, or freezes it so that it acts later on what it knew.
func (c *crowd) loseLeader() {
	w := c.w
	if w.leader < 0 {
		return
	}
	m := w.members[w.leader]
	if w.chance(0.5) {
		w.trace("FAULT the leader, %s, freezes", places[m.id])
		m.paused = true
		w.after(w.between(300*time.Millisecond, 4*time.Second), m.resume)
		return
	}
	w.trace("FAULT the leader, %s, dies", places[m.id])
	m.stop()
	w.after(w.between(0, 2*time.Second), func() { w.restartMember(m.id) })
}

// goHome ends the schedule as soon as no run is left and every application takes writes.
func (c *crowd) goHome() {
	w := c.w
	if w.busy() || slices.ContainsFunc(w.lanes, func(l *lane) bool { return w.now-l.check.lastAck > time.Second }) {
		w.after(time.Second, c.goHome)
		return
	}
	w.until = min(w.until, w.now+time.Second)
}

// act is one thing that a person does; often another one follows at once.
func (c *crowd) act() {
	w := c.w
	if w.leader < 0 || w.now > w.healed {
		return
	}
	c.acted = w.now
	pick(w, c.order, c.order, c.order, c.steer, c.steer, c.tidy, c.tidy, c.edit)()
	if w.chance(0.5) {
		w.after(w.between(0, pick(w, 50*time.Millisecond, 2*time.Second)), c.act)
	}
}

func (c *crowd) order() {
	w := c.w
	lane := w.rng.IntN(len(w.lanes))
	from := w.truth.units[lane].dataset.Status.Primary
	if from == "" || w.chance(0.1) {
		from = pick(w, places[:]...)
	}
	spec := v1alpha1.RecoveryRunSpec{Application: reference(lane), Plan: pick(w, "", planName), Requester: "bob", PauseLimitSeconds: 6,
		Action: pick(w, v1alpha1.ActionSwitchover, v1alpha1.ActionSwitchover, v1alpha1.ActionFailover, v1alpha1.ActionFailover, v1alpha1.ActionDrill),
		From:   v1alpha1.Place{Cluster: from}}
	if to := pick(w, "", "", places[0], places[1], places[2], "misspelt"); to != from {
		spec.To.Cluster = to
	}
	switch other := c.anyRun(); {
	case w.chance(0.3):
		spec.Application, spec.Plan, spec.From, spec.To = v1alpha1.ApplicationReference{}, planName, v1alpha1.Place{Center: from}, v1alpha1.Place{}
	case other != nil && spec.Action == v1alpha1.ActionFailover && w.chance(0.3):
		spec.InsteadOf = other.Name
	}
	c.give(spec)
	if w.chance(0.25) { // a script that is started twice
		w.after(w.between(0, time.Second), func() { c.give(spec) })
	}
}

// give orders a run under the first name that is free, as a script does.
func (c *crowd) give(spec v1alpha1.RecoveryRunSpec) {
	name := "move"
	for n := 2; c.w.truth.runs[name] != nil; n++ {
		name = fmt.Sprintf("move-%d", n)
	}
	if c.w.leader >= 0 {
		c.acted = c.w.now
		c.w.create(name, spec)
	}
}

// anyRun is an unfinished run, or nil.
func (c *crowd) anyRun() *v1alpha1.RecoveryRun {
	if runs := c.w.unfinished(); len(runs) > 0 {
		return pick(c.w, runs...)
	}
	return nil
}

func (w *world) unfinished() []*v1alpha1.RecoveryRun {
	var runs []*v1alpha1.RecoveryRun
	for _, r := range w.truth.runs {
		if !r.Status.Phase.Finished() {
			runs = append(runs, r)
		}
	}
	slices.SortFunc(runs, func(a, b *v1alpha1.RecoveryRun) int { return strings.Compare(a.Name, b.Name) })
	return runs
}

func (c *crowd) steer() {
	r := c.anyRun()
	switch {
	case r == nil:
	case c.w.chance(0.7):
		c.w.say(r.Name, pick(c.w, v1alpha1.StepPause, v1alpha1.StepPause, v1alpha1.StepAbort, ""), v1alpha1.DecisionReject, "erin", nil)
	default:
		c.w.say(r.Name, pick(c.w, v1alpha1.StepResume, v1alpha1.StepRetry), v1alpha1.DecisionApprove, "erin", nil)
	}
}

// tidy deletes most of the runs that the hub's admission lets go.
func (c *crowd) tidy() {
	w := c.w
	for _, name := range sorted(w.truth.runs) {
		r := w.truth.runs[name]
		named := slices.ContainsFunc(w.truth.units, func(u unit) bool { return u.dataset.Status.Run == name })
		part := w.busyWith(func(p *v1alpha1.RecoveryRun) bool { return p.UID == r.Spec.ParentUID })
		kept := r.UnderWay() || named && !r.Status.Phase.Finished() || part
		if (!kept || w.opt.Bug == BegunRunDeleted) && w.chance(0.8) {
			c.delete(name)
		}
	}
}

func (c *crowd) delete(run string) {
	c.w.trace("ORDER bob deletes %s", run)
	c.gone[run] = true
	c.w.result.Deleted++
	c.w.remove(run)
}

// script moves the first application several times by a run of one name, which it deletes in between.
func (c *crowd) script(times int) {
	w := c.w
	if times == 0 || w.now > w.healed {
		return
	}
	switch r, from := w.truth.runs["nightly"], w.first().dataset.Status.Primary; {
	case w.leader < 0 || from == "":
	case r == nil:
		w.create("nightly",
			v1alpha1.RecoveryRunSpec{Application: reference(0), Action: v1alpha1.ActionSwitchover, From: v1alpha1.Place{Cluster: from}, Requester: "bob"})
		times--
	case r.Status.Phase.Finished():
		c.delete(r.Name)
	}
	w.after(time.Second, func() { c.script(times) })
}

func (c *crowd) policy() v1alpha1.FailoverMode {
	return pick(c.w, v1alpha1.FailoverAutomatic, v1alpha1.FailoverAutomatic, v1alpha1.FailoverAutomatic, v1alpha1.FailoverAutomatic,
		v1alpha1.FailoverApproval, v1alpha1.FailoverManual)
}

// edit changes an application's policy, or the plan.
func (c *crowd) edit() {
	w := c.w
	w.result.Edits++
	if w.chance(0.25) {
		app := pick(w, w.truth.units...).app.DeepCopy()
		app.Spec.Failover.WithinRegion = c.policy()
		w.trace("ORDER the policy of %s becomes %s", app.Name, app.Spec.Failover.WithinRegion)
		_, _ = w.commit(entry{write: app}) // of what was read in this instant
		return
	}
	plan := w.truth.plan.DeepCopy()
	plan.Generation++
	switch hooks := plan.Spec.Hooks; w.rng.IntN(3) {
	case 0:
		plan.Spec.Use = pick(w, v1alpha1.PlanOrdered, v1alpha1.PlanAutomatic)
	case 1:
		plan.Spec.Hooks = hooks[min(1, len(hooks)):]
	default:
		h := w.newHook(fmt.Sprintf("added-%d", plan.Generation))
		plan.Spec.Hooks, c.added[h.Name] = append(plan.Spec.Hooks, h), w.now
	}
	w.trace("ORDER the plan becomes %s with %d hooks", plan.Spec.Use, len(plan.Spec.Hooks))
	_, _ = w.commit(entry{write: plan})
}

// binds is true for a hook that was in the plan before a run, or the parent whose copy it follows, was made.
func (c *crowd) binds(h *v1alpha1.PlanHook, r *v1alpha1.RecoveryRun) bool {
	if parent := c.w.truth.runs[r.Spec.Parent]; parent != nil && born(parent) < born(r) {
		r = parent
	}
	return c.added[h.Name] < born(r)
}
