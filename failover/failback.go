package failover

import (
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A failback is a switchover to the datasets' home, behind a gate: the home must
// be a caught-up copy, a synchronous one if it is declared so, and held by nobody.
// A gate that is shut ends the run before anything is changed.

// astray are the datasets whose primary is not at home.
func astray(datasets []*v1alpha1.Dataset) []*v1alpha1.Dataset {
	var out []*v1alpha1.Dataset
	for _, d := range datasets {
		if d.Status.Phase == v1alpha1.DatasetSteady && d.Status.Primary != d.Home() {
			out = append(out, d)
		}
	}
	return out
}

// shut says why datasets may not go home now, or is empty.
func (s responder) shut(det Detection, app *v1alpha1.Application, away []*v1alpha1.Dataset, to string) (reason, message string) {
	home := away[0].Home()
	for _, d := range away[1:] {
		if d.Home() != home {
			return ReasonNoHome, fmt.Sprintf("the home of dataset %s is %s, that of %s is %s: move each application's datasets to one home, or use tripodctl switchover --to",
				away[0].Name, home, d.Name, d.Home())
		}
	}
	if to != "" && to != home {
		return ReasonNoHome, fmt.Sprintf("the home of dataset %s is %s, not %s: use tripodctl switchover %s/%s --to %s", away[0].Name, home, to, app.Namespace, app.Name, to)
	}
	if s.underMaintenance(home) {
		return ReasonHeld, maintenanceHold(home)
	}
	if class := det.Classes[home]; class != Healthy {
		return ReasonHomeAway, fmt.Sprintf("%s is %s: %s", home, orUnknown(class), det.Reasons[home])
	}
	if why := s.copies().held(app, away, home); why != "" {
		return ReasonHeld, why
	}
	// A loss in the time in which no leader watched has left no mark.
	if stable, hold := s.Fleet.Sightings[home].Stable, holdTime(app); stable < hold {
		return ReasonHeld, fmt.Sprintf("the hub's present leader has heard %s without a gap for %v, and not for the hold time of %v yet", home, stable.Round(time.Second), hold)
	}
	for _, d := range away {
		m := member(d, home)
		if m.Link == v1alpha1.LinkAsynchronous || d.Spec.Protection == v1alpha1.Asynchronous {
			continue // the proof of the switchover is enough
		}
		if !synchronous(d, home) {
			return ReasonNotCaughtUp, fmt.Sprintf("%s is not in the committed sync set of dataset %s, which is %v: wait until it has caught up", home, key(d), d.Status.SyncSet)
		}
	}
	return "", ""
}

// gated ends a failback whose gate is shut. Nothing gates any other run.
func (c lookout) gated(moving []*v1alpha1.Dataset) *obstacle {
	run := c.was.Run
	if run.Spec.Action != v1alpha1.ActionFailback || len(moving) == 0 {
		return nil
	}
	reason, message := c.response().shut(c.det, c.was.App, moving, run.Spec.To.Cluster)
	if reason == "" {
		return nil
	}
	return &obstacle{ends, reason, message + ": nothing was changed"}
}

// homecoming is the failback that the policy asks the engine for, or nil.
func homecoming(s *Snapshot, det Detection, app *v1alpha1.Application) *v1alpha1.RecoveryRun {
	datasets := s.datasetsOf(app)
	away := astray(datasets)
	if app.Spec.Failover.Failback != v1alpha1.FailbackAutomatic || len(away) == 0 || !det.Automatic() || s.response().discouraged(app) {
		return nil
	}
	if s.planning().mandatoryPlan(app) != nil {
		return nil // a person requests the failback, with the plan
	}
	for _, d := range datasets {
		if d.Status.Phase != v1alpha1.DatasetSteady || det.Classes[d.Status.Primary] != Healthy {
			return nil
		}
	}
	home := away[0].Home()
	if reason, _ := s.response().shut(det, app, away, ""); reason != "" {
		return nil
	}
	for _, d := range away {
		if s.copies().unready(det, d, home, new(v1alpha1.RecoveryRunSpec).PauseLimit()) != "" {
			return nil
		}
	}
	name := s.response().freeName(fmt.Sprintf("%s.%s.failback-%d", app.Namespace, app.Name, nextEpoch(away)))
	return s.response().newRun(name, app, v1alpha1.ActionFailback, away[0].Status.Primary, home)
}

// discouraged is true where the engine should not go home by itself now. Only a
// failover is undone: who moved the role as planned has meant it. And the last
// attempt may speak against another one: a person has ended it, or it failed less
// than a hold time ago.
func (s responder) discouraged(app *v1alpha1.Application) bool {
	var moved, failed *v1alpha1.RecoveryRun
	for _, r := range s.indexed().runsOf[key(app)] {
		switch {
		case r.Status.Phase == v1alpha1.RunCompleted && r.Spec.Action != v1alpha1.ActionDrill:
			moved = later(moved, r)
		case r.Status.Phase == v1alpha1.RunAborted && r.Spec.Action == v1alpha1.ActionFailback:
			failed = later(failed, r)
		}
	}
	if moved == nil || moved.Spec.Action != v1alpha1.ActionFailover {
		return true
	}
	if failed == nil || later(moved, failed) == moved {
		return false
	}
	if slices.Contains([]string{ReasonAborted, ReasonRejected}, failed.Status.Reason) {
		return true
	}
	at := failed.Status.Timeline.FinishedAt
	return at == nil || s.Now.Sub(at.Time) < holdTime(app)
}

// later is the one of two runs that was made later.
func later(a, b *v1alpha1.RecoveryRun) *v1alpha1.RecoveryRun {
	if a == nil || a.CreationTimestamp.Before(&b.CreationTimestamp) {
		return b
	}
	return a
}
