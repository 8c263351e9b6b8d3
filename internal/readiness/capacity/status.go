package capacity

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// These limits keep a Cluster small. Only the first maxMessages Applications keep their messages.
const maxLosses, maxApplications, maxMessages, maxMessageBytes = 64, 2048, 64, 1024

// lossReport keeps the worst verdicts for one outage.
type lossReport struct {
	total         v1alpha1.LossCapacity
	byApplication map[string]v1alpha1.CapacityResult
}

func newLossReport(loss string) *lossReport {
	return &lossReport{total: v1alpha1.LossCapacity{CapacityResult: v1alpha1.CapacityResult{Loss: loss}}, byApplication: map[string]v1alpha1.CapacityResult{}}
}

func (r *lossReport) record(applications []string, verdict v1alpha1.CapacityVerdict, message string) {
	result := v1alpha1.CapacityResult{Loss: r.total.Loss, Verdict: verdict, Message: strings.ToValidUTF8(message[:min(len(message), maxMessageBytes)], "")}
	r.total.CapacityResult = worse(r.total.CapacityResult, result)
	for _, name := range applications {
		r.byApplication[name] = worse(r.byApplication[name], result)
	}
}

func worstFirst(a, b v1alpha1.CapacityResult) int {
	return cmp.Or(b.Verdict.Severity()-a.Verdict.Severity(), cmp.Compare(a.Loss, b.Loss))
}

func worse(a, b v1alpha1.CapacityResult) v1alpha1.CapacityResult {
	if worstFirst(a, b) <= 0 {
		return a
	}
	return b
}

// unknown returns the reports of a cluster that cannot be read.
func (all demands) unknown(message string) (reports []*lossReport) {
	for loss, d := range all {
		report := newLossReport(loss)
		for _, arrival := range d.placed {
			report.record(arrival.applications, v1alpha1.CapacityUnknown, message)
		}
		for _, t := range d.takeovers {
			report.record(t.emptyArrival().applications, v1alpha1.CapacityUnknown, message)
		}
		reports = append(reports, report)
	}
	return reports
}

// statusOf returns nil if no outage would bring any pods.
func statusOf(reports []*lossReport) *v1alpha1.CapacityStatus {
	var status v1alpha1.CapacityStatus
	applications := map[string]v1alpha1.CapacityResult{}
	for _, report := range reports {
		if report.total.Verdict != "" {
			status.Losses = append(status.Losses, report.total)
		}
		for name, result := range report.byApplication {
			applications[name] = worse(applications[name], result)
		}
	}
	if len(status.Losses) == 0 {
		return nil
	}
	slices.SortFunc(status.Losses, func(a, b v1alpha1.LossCapacity) int { return worstFirst(a.CapacityResult, b.CapacityResult) })
	status.Losses = status.Losses[:min(len(status.Losses), maxLosses)]
	names := slices.SortedFunc(maps.Keys(applications), func(a, b string) int { return cmp.Or(worstFirst(applications[a], applications[b]), cmp.Compare(a, b)) })
	for i, name := range names[:min(len(names), maxApplications)] {
		result := applications[name]
		if i >= maxMessages {
			result.Message = ""
		}
		status.Applications = append(status.Applications, v1alpha1.ApplicationCapacity{Name: name, CapacityResult: result})
	}
	return &status
}
