package analysis

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
)

// compare measures the updated pods and applies the limits. A value that breaks an absolute limit fails at once, without
// waiting for the stable pods, which may be in an unreachable cluster.
func (a Analyzer) compare(ctx context.Context, task releaseorder.Task, check v1alpha1.ReleaseCheck,
	updated, stable releaseorder.Pods) (m v1alpha1.Measurement, _ error) {
	limits := cmp.Or(check.Limits, &v1alpha1.CheckLimits{Max: "0"})
	got, err := a.sample(ctx, task, check, updated, stable)
	if err != nil {
		return m, err
	}
	m.Value = format(got.value)
	violation := absoluteViolation(limits, got.value)
	if violation == "" && len(stable.Selectors) > 0 && (limits.MaxAboveStable != "" || limits.MaxRatioToStable != "") {
		task.HadData = false // It describes the updated pods.
		baseline, err := a.sample(ctx, task, check, stable, releaseorder.Pods{})
		if err != nil {
			return m, fmt.Errorf("the stable pods cannot be measured, because %w", err)
		}
		if m.StableValue = format(baseline.value); math.IsInf(baseline.value, 0) {
			return m, fmt.Errorf("the stable pods have the value %s, which allows no comparison. Check the query", m.StableValue)
		}
		violation = relativeViolation(limits, got.value, baseline.value)
	}
	m.Result, m.Message = v1alpha1.MeasurementPassed, "the value "+m.Value+" "+cmp.Or(violation, "is within the limits")
	if violation != "" {
		m.Result = v1alpha1.MeasurementFailed
	}
	if got.detail != "" {
		m.Message += ". " + got.detail
	}
	return m, nil
}

func absoluteViolation(limits *v1alpha1.CheckLimits, value float64) string {
	switch {
	case limits.Min != "" && exceeds(-value, -number(limits.Min)):
		return fmt.Sprintf("is below the minimum %s", limits.Min)
	case limits.Max != "" && exceeds(value, number(limits.Max)):
		return fmt.Sprintf("is above the maximum %s", limits.Max)
	}
	return ""
}

func relativeViolation(limits *v1alpha1.CheckLimits, value, stable float64) string {
	switch {
	case limits.MaxAboveStable != "" && exceeds(value, stable+number(limits.MaxAboveStable)):
		return fmt.Sprintf("exceeds the stable pods' value %s by more than %s", format(stable), limits.MaxAboveStable)
	case limits.MaxRatioToStable != "" && exceeds(value, stable*number(limits.MaxRatioToStable)):
		return fmt.Sprintf("is more than %s times the stable pods' value %s", limits.MaxRatioToStable, format(stable))
	}
	return ""
}

// exceeds tolerates rounding errors, because limits are inclusive and 0.06 + 0.01 is less than 0.07 in floating point.
func exceeds(value, limit float64) bool { return value > limit+math.Abs(limit)*1e-14 }

func number(d v1alpha1.Decimal) float64 {
	value, _ := strconv.ParseFloat(string(d), 64) // The schema has validated it.
	return value
}

func format(value float64) string { return strconv.FormatFloat(value, 'g', 8, 64) }
