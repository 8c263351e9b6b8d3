// Package forecast says how long the parts of a plan take, from the runs that the hub still has.
package forecast

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// lastRuns is how many runs of a part and an action count.
const lastRuns = 10

// Estimate is what one part took in runs of one action.
type Estimate struct {
	Part string
	// Action is empty, and Runs 0, for a part that has never run.
	Action          v1alpha1.Action
	Runs            int
	Median, Longest time.Duration
}

// Of returns the estimates of a plan, its waves, its applications and its hooks. Only completed
// runs count, each from its approval on. A run that was paused counts only for its hooks.
func Of(plan *v1alpha1.RecoveryPlan, apps []v1alpha1.Application, runs []v1alpha1.RecoveryRun) []Estimate {
	took, parts := measure(plan.Name, runs), []string{"plan"}
	for _, w := range plan.Spec.Waves {
		parts = append(parts, "wave "+w.Name)
	}
	if took["wave rest"] != nil {
		parts = append(parts, "wave rest")
	}
	for i := range apps {
		if plan.Spec.Applications.Selects(&apps[i]) && len(apps[i].DatasetNames()) > 0 {
			parts = append(parts, "application "+apps[i].Namespace+"/"+apps[i].Name)
		}
	}
	for _, h := range plan.Spec.Hooks {
		parts = append(parts, "hook "+h.Name)
	}
	var all []Estimate
	for _, part := range parts {
		if took[part] == nil {
			all = append(all, Estimate{Part: part})
		}
		for _, action := range slices.Sorted(maps.Keys(took[part])) {
			all = append(all, estimate(part, action, took[part][action]))
		}
	}
	return all
}

func estimate(part string, action v1alpha1.Action, spans []span) Estimate {
	slices.SortFunc(spans, func(a, b span) int { return b.end.Compare(a.end) })
	var times []time.Duration
	for _, s := range spans[:min(len(spans), lastRuns)] {
		times = append(times, s.end.Sub(s.begin))
	}
	slices.Sort(times)
	return Estimate{part, action, len(times), times[len(times)/2], times[len(times)-1]}
}

// span is a stretch of time; the zero one is unknown.
type span struct{ begin, end time.Time }

// history has the spans of each part and action.
type history map[string]map[v1alpha1.Action][]span

func (h history) add(part string, action v1alpha1.Action, s span) {
	if s.begin.IsZero() || s.end.Before(s.begin) {
		return
	}
	if h[part] == nil {
		h[part] = map[v1alpha1.Action][]span{}
	}
	h[part][action] = append(h[part][action], s)
}

func measure(plan string, runs []v1alpha1.RecoveryRun) history {
	took, spans := history{}, map[string]span{}
	for i := range runs {
		spans[runs[i].Name] = spanOf(&runs[i].Status)
	}
	for _, run := range runs {
		action, app := run.Spec.Action, run.Spec.Application
		if !run.Spec.ForPlan() && action != v1alpha1.ActionMoveSlots && (run.Spec.Plan == plan || run.Spec.Plan == "") {
			took.add("application "+app.Namespace+"/"+app.Name, action, spans[run.Name])
		}
		if run.Spec.Plan != plan || run.Status.Phase != v1alpha1.RunCompleted {
			continue
		}
		for _, s := range run.Status.Steps {
			if s.IsHook() && s.State == v1alpha1.StepSucceeded && s.Attempt == 1 && s.FinishedAt != nil {
				took.add("hook "+s.HookName(), action, span{s.StartedAt.Time, s.FinishedAt.Time})
			}
		}
		if run.Spec.ForPlan() && run.Status.Timeline.PausedAt == nil {
			took.add("plan", action, spans[run.Name])
			for i, w := range run.Status.Waves {
				took.add("wave "+w.Name, action, waveSpan(&run.Status, int32(i), spans))
			}
		}
	}
	return took
}

func spanOf(st *v1alpha1.RecoveryRunStatus) span {
	line := st.Timeline
	begin := line.DetectedAt
	if len(st.Steps) > 0 && (begin == nil || st.Steps[0].StartedAt.Before(begin)) {
		begin = &st.Steps[0].StartedAt
	}
	if st.Phase != v1alpha1.RunCompleted || line.PausedAt != nil || line.FinishedAt == nil || begin == nil {
		return span{}
	}
	return span{cmp.Or(line.ApprovedAt, begin).Time, line.FinishedAt.Time}
}

// waveSpan is unknown if the span of one of the wave's applications is.
func waveSpan(st *v1alpha1.RecoveryRunStatus, wave int32, spans map[string]span) span {
	var begins, ends []time.Time
	for _, a := range st.Applications {
		if a.Wave == wave {
			begins, ends = append(begins, spans[a.Run].begin), append(ends, spans[a.Run].end)
		}
	}
	if len(begins) == 0 {
		return span{}
	}
	return span{slices.MinFunc(begins, time.Time.Compare), slices.MaxFunc(ends, time.Time.Compare)}
}
