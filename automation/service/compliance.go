package service

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

type audit struct {
	hubv1.UnimplementedAuditServer
	Config
}

// history holds what was measured of each application from start until end.
type history struct {
	start, end time.Time
	// moves and drills are in the order in which they ended.
	moves, drills map[v1alpha1.ApplicationReference][]*v1alpha1.RecoveryRun
	lastBackup    map[v1alpha1.ApplicationReference]time.Time
	intervals     map[v1alpha1.ApplicationReference][]*hubv1.Compliance_Interval
	records       map[v1alpha1.ApplicationReference]v1alpha1.ApplicationHistorySpec
}

func (a *audit) ListCompliance(ctx context.Context, asked *hubv1.ListComplianceRequest) (*hubv1.ListComplianceResponse, error) {
	h := &history{end: time.Now()}
	if asked.GetStartTime() != nil {
		h.start = asked.GetStartTime().AsTime()
	}
	if at := asked.GetEndTime(); at != nil && at.AsTime().Before(h.end) {
		h.end = at.AsTime()
	}
	if !h.start.Before(h.end) {
		return nil, invalid("start_time", "the start time (%s) must be earlier than the end time (%s)",
			h.start.UTC().Format(time.RFC3339), h.end.UTC().Format(time.RFC3339))
	}
	if err := h.read(ctx, a.Objects, asked.GetNamespace()); err != nil {
		return nil, err
	}
	return page(asked.GetPageSize(), func(limit int64) (*hubv1.ListComplianceResponse, error) {
		return a.page(ctx, asked, h, int(limit))
	})
}

func (h *history) read(ctx context.Context, hub client.Reader, namespace string) error {
	var policies v1alpha1.BackupPolicyList
	if err := hub.List(ctx, &policies, client.InNamespace(namespace)); err != nil {
		return fmt.Errorf("cannot list backup policies: %w", err)
	}
	h.addBackups(policies.Items)
	var options []client.ListOption
	if namespace != "" {
		options = append(options, client.MatchingFields{v1alpha1.FieldRunNamespace: namespace})
	}
	var runs v1alpha1.RecoveryRunList
	if err := hub.List(ctx, &runs, options...); err != nil {
		return fmt.Errorf("cannot list runs: %w", err)
	}
	h.addRuns(runs.Items)
	var records v1alpha1.ApplicationHistoryList
	err := hub.List(ctx, &records, client.InNamespace(namespace))
	if olderHub := meta.IsNoMatchError(err) || apierrors.IsNotFound(err); err != nil && !olderHub {
		return fmt.Errorf("cannot list application histories: %w", err)
	}
	h.records = map[v1alpha1.ApplicationReference]v1alpha1.ApplicationHistorySpec{}
	for _, r := range records.Items {
		h.records[v1alpha1.ApplicationReference{Namespace: r.Namespace, Name: r.Name}] = r.Spec
	}
	return nil
}

func (h *history) addBackups(policies []v1alpha1.BackupPolicy) {
	h.lastBackup, h.intervals = map[v1alpha1.ApplicationReference]time.Time{}, map[v1alpha1.ApplicationReference][]*hubv1.Compliance_Interval{}
	for _, p := range policies {
		app := v1alpha1.ApplicationReference{Namespace: p.Namespace, Name: p.Spec.Application}
		for _, b := range p.Status.Backups {
			if at := b.StartedAt.Time; b.Phase == v1alpha1.BackupGood && at.Before(h.end) && at.After(h.lastBackup[app]) {
				h.lastBackup[app] = at
			}
		}
		if at := h.addArchives(app, p.Status.Archives); at.After(h.lastBackup[app]) {
			h.lastBackup[app] = at
		}
	}
}

// addArchives returns the latest time of the range to which every Dataset can be restored. It is zero if there is none.
func (h *history) addArchives(app v1alpha1.ApplicationReference, archives []v1alpha1.Archive) time.Time {
	latest := map[string]time.Time{}
	for _, a := range archives {
		at := latest[a.Dataset]
		for _, interval := range a.Intervals {
			h.intervals[app] = append(h.intervals[app], &hubv1.Compliance_Interval{Dataset: a.Dataset, Store: a.Store,
				StartTime: timestamppb.New(interval.From.Time), EndTime: timestamppb.New(interval.To.Time)})
			if end := slices.MinFunc([]time.Time{interval.To.Time, h.end}, time.Time.Compare); !end.Before(interval.From.Time) && end.After(at) {
				at = end
			}
		}
		latest[a.Dataset] = at
	}
	if len(latest) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(slices.Collect(maps.Values(latest)), time.Time.Compare)
}

// endOf is when a move restored the service, or else when the run ended. It is zero before that.
func endOf(run *v1alpha1.RecoveryRun) time.Time {
	switch timeline := run.Status.Timeline; {
	case timeline.RoutedAt != nil:
		return timeline.RoutedAt.Time
	case timeline.FinishedAt != nil:
		return timeline.FinishedAt.Time
	}
	return time.Time{}
}

func (h *history) addRuns(runs []v1alpha1.RecoveryRun) {
	h.moves, h.drills = map[v1alpha1.ApplicationReference][]*v1alpha1.RecoveryRun{}, map[v1alpha1.ApplicationReference][]*v1alpha1.RecoveryRun{}
	slices.SortFunc(runs, func(a, b v1alpha1.RecoveryRun) int { return endOf(&a).Compare(endOf(&b)) })
	for i := range runs {
		run := &runs[i]
		switch app, at := run.Spec.Application, endOf(run); {
		case at.IsZero() || at.Before(h.start) || !at.Before(h.end):
		case run.Spec.Action == v1alpha1.ActionMoveSlots: // Its pause is not an outage of the application.
		case run.Spec.Action == v1alpha1.ActionDrill && run.Spec.Backup == "":
			h.drills[app] = append(h.drills[app], run)
		case run.Status.Measured.RTO() != "":
			h.moves[app] = append(h.moves[app], run)
		}
	}
}

func (h *history) compliance(app *v1alpha1.Application, _ hubv1.View) *hubv1.Compliance {
	key, objectives := v1alpha1.ApplicationReference{Namespace: app.Namespace, Name: app.Name}, app.Spec.Objectives
	row := &hubv1.Compliance{Application: ApplicationName(app.Namespace, app.Name), Health: string(app.CurrentHealth().State),
		DrillOverdue: meta.IsStatusConditionFalse(app.Status.Conditions, v1alpha1.ConditionDrillOnSchedule), RestorableIntervals: h.intervals[key]}
	if app.Spec.Drills != nil {
		row.DrillSchedule = app.Spec.Drills.Schedule
	}
	if objectives.RTOSeconds > 0 {
		row.RtoObjective = &durationpb.Duration{Seconds: int64(objectives.RTOSeconds)}
	}
	if objectives.RPOSeconds != nil {
		row.RpoObjective = &durationpb.Duration{Seconds: int64(*objectives.RPOSeconds)}
	}
	if at, found := h.lastBackup[key]; found {
		row.BackupAge = durationpb.New(h.end.Sub(at).Truncate(time.Second))
	}
	for _, run := range h.drills[key] {
		row.LastDrill = &hubv1.Compliance_Drill{Run: named(runs, run.Name), EndTime: showTime(run.Status.Timeline.FinishedAt),
			Succeeded: run.Status.Phase == v1alpha1.RunCompleted, EstimatedRto: estimatedRTO(run)}
	}
	probed, missed := h.addOutages(row, v1alpha1.MergeOutages(h.records[key].Outages, app.Status.Outages)), false
	for _, run := range h.moves[key] {
		addMove(row, run)
		probed, missed = probed || run.Status.Serving == v1alpha1.ResultServing, missed || applicationMissed(row, run)
	}
	row.Result = verdict(row.MissedCount+row.MissedOutageCount > 0, objectives != v1alpha1.Objectives{}, row.MoveCount > 0)
	row.ApplicationResult = verdict(missed || row.MissedOutageCount > 0, row.RtoObjective != nil, probed)
	return row
}

func verdict(missed, hasObjective, measured bool) string {
	switch {
	case missed:
		return "Missed"
	case !hasObjective:
		return "NoObjectives"
	case !measured:
		return "NotMeasured"
	}
	return "Met"
}

// addOutages counts the outages that overlap the time range. It returns true if a probe has measured one of them.
func (h *history) addOutages(row *hubv1.Compliance, outages []v1alpha1.Outage) (probed bool) {
	for _, o := range outages {
		if !o.StartedAt.Time.Before(h.end) || o.EndedAt != nil && o.EndedAt.Time.Before(h.start) {
			continue
		}
		lasted := o.Duration(h.end).Truncate(time.Millisecond)
		row.OutageCount, row.LongestOutage = row.OutageCount+1, durationpb.New(max(lasted, row.LongestOutage.AsDuration()))
		if exceedsRTO(row, lasted) {
			row.MissedOutageCount++
		}
		probed = probed || o.Source == v1alpha1.OutageOfProbe
	}
	return probed
}

func exceedsRTO(row *hubv1.Compliance, outage time.Duration) bool {
	return row.RtoObjective != nil && outage > row.RtoObjective.AsDuration()
}

// applicationMissed is true if the application did not serve after a move, or served later than its objective allows.
func applicationMissed(row *hubv1.Compliance, run *v1alpha1.RecoveryRun) bool {
	return run.Status.Serving == v1alpha1.ResultNotServing || exceedsRTO(row, showSeconds(run.Status.Measured.ApplicationRTO()).AsDuration())
}

func addMove(row *hubv1.Compliance, run *v1alpha1.RecoveryRun) {
	move := &hubv1.Compliance_Move{Run: named(runs, run.Name), Action: actionOf(run), EndTime: showTime(run.Status.Timeline.RoutedAt),
		Rto: showSeconds(run.Status.Measured.RTO()), ChangeNumber: run.Spec.ChangeNumber,
		Serving: string(cmp.Or(run.Status.Serving, v1alpha1.ResultNotMeasured)), ApplicationRto: showSeconds(run.Status.Measured.ApplicationRTO())}
	if lost, bounded := run.Status.LossBound(); bounded {
		move.Rpo = &durationpb.Duration{Seconds: lost}
	}
	row.LastMove, row.MoveCount = move, row.MoveCount+1
	if row.LongestRto == nil || move.Rto.AsDuration() > row.LongestRto.AsDuration() {
		row.LongestRto = move.Rto
	}
	if exceedsRTO(row, move.Rto.AsDuration()) || applicationMissed(row, run) ||
		row.RpoObjective != nil && run.Status.LostMoreThan(row.RpoObjective.Seconds) {
		row.MissedCount++
	}
}
