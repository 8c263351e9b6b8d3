package tracing

import (
	"context"
	"slices"
	"time"

	commonv1 "go.opentelemetry.io/proto/otlp/common/v1"
	resourcev1 "go.opentelemetry.io/proto/otlp/resource/v1"
	tracev1 "go.opentelemetry.io/proto/otlp/trace/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	// lookBack is how long before its term a run may have ended that a new leader sends. It
	// cannot know what its predecessor has sent; a span that comes twice is the same span.
	lookBack = 5 * time.Minute
	// spansInBatch is the SDK's own limit.
	spansInBatch = 512
)

// Lead sends the trace of each run that ends, until ctx ends. What the receiver does not take is
// sent again for as long as the term lasts. runs returns the committed runs, which are not changed.
func (t *Tracer) Lead(ctx context.Context, runs func(context.Context) ([]*v1alpha1.RecoveryRun, error)) error {
	if t.sender == nil {
		<-ctx.Done()
		return nil
	}
	since, sent := time.Now().Add(-lookBack), map[types.UID]bool{}
	tick := time.NewTicker(sendEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		all, err := runs(ctx)
		if err != nil {
			return err
		}
		sent = t.sendEnded(ctx, all, since, sent)
	}
}

// sendEnded returns the runs that have been sent, of those that still exist.
func (t *Tracer) sendEnded(ctx context.Context, runs []*v1alpha1.RecoveryRun, since time.Time, before map[types.UID]bool) map[types.UID]bool {
	sent, family := map[types.UID]bool{}, family{}
	var due []*v1alpha1.RecoveryRun
	for _, run := range runs {
		family[run.UID] = run
		if end := run.Status.Timeline.FinishedAt; before[run.UID] {
			sent[run.UID] = true
		} else if end != nil && end.After(since) {
			due = append(due, run)
		}
	}
	for _, run := range due {
		for spans := range slices.Chunk(family.spansOf(run), spansInBatch) {
			if t.sender.UploadTraces(ctx, ofTheHub(spans)) != nil {
				return sent
			}
		}
		sent[run.UID] = true
	}
	return sent
}

// ofTheHub names no member, because several leaders may have carried a run out.
func ofTheHub(spans []*tracev1.Span) []*tracev1.ResourceSpans {
	return []*tracev1.ResourceSpans{{
		Resource:   &resourcev1.Resource{Attributes: attributes("service.name", service)},
		ScopeSpans: []*tracev1.ScopeSpans{{Scope: &commonv1.InstrumentationScope{Name: scope}, Spans: spans}},
	}}
}
