package tracing

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	commonv1 "go.opentelemetry.io/proto/otlp/common/v1"
	tracev1 "go.opentelemetry.io/proto/otlp/trace/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// family has runs by UID.
type family map[types.UID]*v1alpha1.RecoveryRun

// traceOf is the UID of the run that has made all others of a trace.
func (f family) traceOf(run *v1alpha1.RecoveryRun) []byte {
	first := run.UID
	for left := len(f); left > 0 && run != nil && run.Spec.ParentUID != ""; left-- {
		first, run = run.Spec.ParentUID, f[run.Spec.ParentUID]
	}
	if id, err := hex.DecodeString(strings.ReplaceAll(string(first), "-", "")); err == nil && len(id) == 16 {
		return id
	}
	sum := sha256.Sum256([]byte(first))
	return sum[:16]
}

func spanID(run types.UID, part string) []byte {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%s", run, part))
	return sum[:8]
}

// spansOf a run that has ended are one for the run, one for the detection of a loss, and one for
// each step. They depend on the journal alone, so every leader makes the same.
func (f family) spansOf(run *v1alpha1.RecoveryRun) []*tracev1.Span {
	trace, timeline := f.traceOf(run), &run.Status.Timeline
	root := runSpan(run)
	root.TraceId = trace
	spans := []*tracev1.Span{root}
	add := func(part string, span *tracev1.Span, start, end time.Time) {
		span.TraceId, span.SpanId, span.ParentSpanId, span.Kind = trace, spanID(run.UID, part), root.SpanId, tracev1.Span_SPAN_KIND_INTERNAL
		// Two leaders' clocks may differ.
		span.StartTimeUnixNano, span.EndTimeUnixNano = nanoseconds(start), max(nanoseconds(start), nanoseconds(end))
		root.StartTimeUnixNano, root.EndTimeUnixNano = min(root.StartTimeUnixNano, span.StartTimeUnixNano), max(root.EndTimeUnixNano, span.EndTimeUnixNano)
		spans = append(spans, span)
	}
	if timeline.LastHeard != nil && timeline.DetectedAt != nil && timeline.LastHeard.Before(timeline.DetectedAt) {
		add("detect", &tracev1.Span{Name: "detect"}, timeline.LastHeard.Time, timeline.DetectedAt.Time)
	}
	for i, step := range run.Status.Steps {
		end := cmp.Or(step.FinishedAt, timeline.FinishedAt).Time
		start := step.StartedAt.Time
		if start.IsZero() {
			start = end
		}
		add(strconv.Itoa(i), stepSpan(step), start, end)
	}
	return spans
}

func runSpan(run *v1alpha1.RecoveryRun) *tracev1.Span {
	st, application := &run.Status, ""
	if !run.Spec.ForPlan() {
		application = run.Spec.Application.Namespace + "/" + run.Spec.Application.Name
	}
	measured := cmp.Or(st.Measured, &v1alpha1.Measured{})
	span := &tracev1.Span{
		SpanId: spanID(run.UID, "run"), Name: string(run.Spec.Action), Kind: tracev1.Span_SPAN_KIND_INTERNAL,
		StartTimeUnixNano: min(nanoseconds(run.CreationTimestamp.Time), nanoseconds(st.Timeline.FinishedAt.Time)),
		EndTimeUnixNano:   nanoseconds(st.Timeline.FinishedAt.Time),
		Attributes: attributes("tripod.run", run.Name, "tripod.plan", run.Spec.Plan, "tripod.application", application, "tripod.phase", string(st.Phase),
			"tripod.reason", st.Reason, "tripod.rto_seconds", measured.RTO(), "tripod.rpo", measured.RPO),
	}
	if run.Spec.ParentUID != "" {
		span.ParentSpanId = spanID(run.Spec.ParentUID, "run")
	}
	if st.Phase == v1alpha1.RunAborted {
		span.Status = &tracev1.Status{Code: tracev1.Status_STATUS_CODE_ERROR, Message: st.Reason}
	}
	return span
}

// stepSpan has no message: a hook's answer is for those who may read the run.
func stepSpan(step v1alpha1.RunStep) *tracev1.Span {
	span := &tracev1.Span{Name: step.Name,
		Attributes: attributes("tripod.cluster", step.Cluster, "tripod.dataset", step.Dataset, "tripod.state", string(step.State))}
	span.Attributes = append(span.Attributes,
		&commonv1.KeyValue{Key: "tripod.attempt", Value: &commonv1.AnyValue{Value: &commonv1.AnyValue_IntValue{IntValue: int64(step.Attempt)}}})
	if step.State == v1alpha1.StepFailed {
		span.Status = &tracev1.Status{Code: tracev1.Status_STATUS_CODE_ERROR, Message: step.Outcome}
	}
	return span
}

// attributes takes keys and values in turn, and leaves out empty values.
func attributes(pairs ...string) []*commonv1.KeyValue {
	var list []*commonv1.KeyValue
	for pair := range slices.Chunk(pairs, 2) {
		if pair[1] != "" {
			list = append(list, &commonv1.KeyValue{Key: pair[0], Value: &commonv1.AnyValue{Value: &commonv1.AnyValue_StringValue{StringValue: pair[1]}}})
		}
	}
	return list
}

func nanoseconds(t time.Time) uint64 { return uint64(max(0, t.UnixNano())) }
