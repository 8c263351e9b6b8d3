package order

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
)

// defaultNoDataSeconds is not in the schema, where it would change the digests of existing orders.
const defaultNoDataSeconds = 300

// series is one check of one application in one cluster.
type series struct {
	*v1alpha1.ReleaseCheckStatus
	check   *v1alpha1.ReleaseCheck
	app     *application
	cluster *Cluster
}

// measurableSeries omits the series of clusters that are unavailable or scaled to zero.
func measurableSeries(o *v1alpha1.ReleaseOrder, apps applications) (all []series) {
	for i := range o.Status.Checks {
		status := &o.Status.Checks[i]
		a := apps.named(status.Application)
		c := a.cluster(status.Cluster)
		if c == nil || c.Unavailable != "" || !c.Unreported && len(c.Base.Selectors) > 0 && c.Replicas == 0 {
			continue
		}
		all = append(all, series{status, find(o.Spec.Checks, func(check v1alpha1.ReleaseCheck) bool { return check.Name == status.Name }), a, c})
	}
	return all
}

func (s series) key() TaskKey { return TaskKey{Step: s.Step, Check: s.Name, Cluster: s.Cluster} }

func (s series) String() string {
	return fmt.Sprintf("check %s of application %s in cluster %s", s.Name, s.Application, s.Cluster)
}

func (s series) threshold(configured int32) int32 {
	if s.check.Job != nil {
		return 1
	}
	return max(1, configured)
}

func (s series) passed() bool { return s.Successes >= s.threshold(s.check.SuccessThreshold) }

func (s series) failed() bool { return s.Failures >= s.threshold(s.check.FailureThreshold) }

// superseded is true while a later update replaces the measured pods.
func (s series) superseded() bool {
	last := s.app.lastUpdate(s.Cluster, started)
	return last == nil || last.Name != s.Step
}

func (s series) lacksData() bool {
	return s.Last != nil && s.Last.Result == v1alpha1.MeasurementNoData && !s.superseded()
}

func (s series) add(m v1alpha1.Measurement) {
	switch {
	case s.Last != nil && !m.At.After(s.Last.At.Time), s.failed() && s.app.order.Status.PointOfNoReturn == "":
		return
	case m.Result == v1alpha1.MeasurementPassed:
		s.Successes, s.Failures = min(s.Successes+1, s.threshold(s.check.SuccessThreshold)), 0
	case m.Result == v1alpha1.MeasurementFailed:
		s.Successes, s.Failures = 0, min(s.Failures+1, s.threshold(s.check.FailureThreshold))
	case s.superseded():
		return
	default:
		s.Successes = 0
	}
	if s.Last = &m; m.Result == v1alpha1.MeasurementNoData {
		s.NoDataSince = cmp.Or(s.NoDataSince, &m.At)
	} else {
		s.NoDataSince = nil
	}
}

func (s series) noDataSeconds() int32 { return cmp.Or(s.check.NoDataSeconds, defaultNoDataSeconds) }

// exposesUnmeasuredCanary reports whether a canary has received ordinary requests for too long without a measurement.
// A canary that gets only requests with a header, or none, can wait for its testers.
func (s series) exposesUnmeasuredCanary() bool {
	canary := stageOf(s.app.order, stepNamed(s.app.order, s.Step)).Canary
	if canary == nil || !s.lacksData() || s.NoDataSince == nil {
		return false
	}
	exposed := ptr.Deref(canary.TrafficPercent, 0) > 0 || canary.TrafficPercent == nil && canary.Header == nil
	return exposed && s.Last.At.Sub(s.NoDataSince.Time) >= time.Duration(s.noDataSeconds())*time.Second
}

// analysis evaluates status.checks.
type analysis struct {
	*recorder
	apps applications
}

func (x analysis) apply(results []Result) {
	for _, s := range measurableSeries(x.order, x.apps) {
		for _, result := range results {
			if result.Key == s.key() {
				s.add(result.Measurement)
			}
		}
	}
}

// syncSeries gives each cluster the series of its last update that has been ready. A cluster that joins or returns
// gets them when it is ready itself.
func (x analysis) syncSeries() {
	existing := map[TaskKey]v1alpha1.ReleaseCheckStatus{}
	for _, status := range x.status.Checks {
		existing[series{ReleaseCheckStatus: &status}.key()] = status
	}
	x.status.Checks = nil
	for _, a := range x.apps {
		for _, c := range a.Clusters {
			step := a.lastUpdate(c.Name, func(step *v1alpha1.ReleaseStep) bool { return step.ReadyAt != nil })
			for _, check := range x.order.Spec.Checks {
				if step == nil || !allows(check.Applications, a.spec.Name) || !allows(check.Stages, step.Stage) {
					continue
				}
				status, exists := existing[TaskKey{Step: step.Name, Check: check.Name, Cluster: c.Name}]
				if c.Unavailable != "" { // Nothing is measured during an outage.
					status.NoDataSince = nil
				}
				if exists || c.Unavailable == "" && a.health(c).Unhealthy == "" {
					status.Name, status.Application, status.Cluster, status.Step = check.Name, a.spec.Name, c.Name, step.Name
					x.status.Checks = append(x.status.Checks, status)
				}
			}
		}
	}
}

// blocking returns the series that meet a condition and are not waived.
func (x analysis) blocking(condition func(series) bool) []series {
	return slices.DeleteFunc(measurableSeries(x.order, x.apps), func(s series) bool { return s.WaivedBy != "" || !condition(s) })
}

// failure includes waived series as long as the order can roll back.
func (x analysis) failure() *cause {
	for _, s := range measurableSeries(x.order, x.apps) {
		if s.failed() && (s.WaivedBy == "" || x.status.PointOfNoReturn == "") {
			c := because(v1alpha1.ReasonAnalysisFailed, "%s has failed%s", s, detail(s.Last.Message))
			c.measured = s.ReleaseCheckStatus
			return c
		}
	}
	if all := x.blocking(series.exposesUnmeasuredCanary); len(all) > 0 && x.status.PointOfNoReturn == "" {
		c := because(v1alpha1.ReasonAnalysisNoData, "%s has had no data for %d seconds while the canary received requests%s",
			all[0], all[0].noDataSeconds(), detail(all[0].Last.Message))
		c.measured = all[0].ReleaseCheckStatus
		return c
	}
	return nil
}

func (x analysis) missingData() *cause {
	all := x.blocking(series.lacksData)
	if len(all) == 0 {
		return nil
	}
	c := resumable(v1alpha1.ReasonAnalysisNoData, "%s has no data%s. The order resumes when data arrives, or with %s",
		all[0], detail(all[0].Last.Message), command(x.order, "resume", "--waive-checks"))
	c.measured = all[0].ReleaseCheckStatus
	return c
}

// unconfirmedFailure keeps the order from going further while a check is on its way to the failure threshold.
func (x analysis) unconfirmedFailure() *cause {
	if all := x.blocking(func(s series) bool { return s.Failures > 0 && !s.superseded() }); len(all) > 0 {
		return working("the last measurement of %s has failed, so the order waits for the next one", all[0])
	}
	return nil
}

// complete records the measurements that complete a step, or returns which check has not passed yet.
func (x analysis) complete(step *v1alpha1.ReleaseStep) *cause {
	all := x.blocking(func(s series) bool { return s.Step == step.Name })
	if s := find(all, func(s series) bool { return !s.passed() }); s != nil {
		return working("%s has passed %d of %d measurements", s, s.Successes, s.threshold(s.check.SuccessThreshold))
	}
	for _, s := range all {
		x.recordMeasurement(s.ReleaseCheckStatus)
	}
	return nil
}

func (x analysis) waive(condition func(series) bool, user string) {
	for _, s := range x.blocking(condition) {
		s.WaivedBy = cmp.Or(user, "(unknown)")
		x.record(releaseorder.EntryControl, user, "User %q waived %s for step %s.", user, s, s.Step)
	}
}
