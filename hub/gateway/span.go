package gateway

import (
	"net/http"
	"net/http/httptrace"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// spanned gives a request that is traced a span for its way to a cluster, until the answer's
// header is back. The cluster is told the span in the header traceparent.
type spanned struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper for requests with a passage.
func (s spanned) RoundTrip(r *http.Request) (*http.Response, error) {
	parent := trace.SpanFromContext(r.Context())
	if !parent.IsRecording() {
		return s.next.RoundTrip(r)
	}
	p, way := passageOf(r.Context()), "tunnel"
	if p.cluster.Spec.Access.Mode == v1alpha1.AccessDirect {
		way = "direct"
	}
	ctx, span := parent.TracerProvider().Tracer("tripod.dev/tripod/hub/gateway").Start(r.Context(), way,
		trace.WithSpanKind(trace.SpanKindClient), trace.WithAttributes(attribute.String("tripod.cluster", p.route.cluster)))
	defer span.End()
	r = r.Clone(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(conn httptrace.GotConnInfo) {
			span.AddEvent("connected", trace.WithAttributes(attribute.Bool("tripod.reused", conn.Reused)))
		},
	}))
	propagation.TraceContext{}.Inject(ctx, propagation.HeaderCarrier(r.Header))
	response, err := s.next.RoundTrip(r)
	if err != nil {
		span.SetStatus(codes.Error, err.Error())
		return nil, err
	}
	span.SetAttributes(attribute.Int("http.response.status_code", response.StatusCode))
	return response, nil
}
