package inspection

import (
	"cmp"
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/readiness/inspection/matrix"
)

const (
	// refreshInterval is how often unchanged results are stored. Each write goes through Raft.
	refreshInterval = 2 * time.Minute
	// jitter spreads the rounds, which all start together in a new term.
	jitter = 0.1
)

// newStatus returns results that stay valid until two rounds after their refresh is due.
func newStatus(spec any, results []matrix.Result, interval time.Duration) *v1alpha1.InspectionStatus {
	now := time.Now()
	return &v1alpha1.InspectionStatus{SpecDigest: matrix.Digest(spec), Results: results,
		InspectedAt: metav1.NewTime(now), ExpiresAt: metav1.NewTime(now.Add(refreshInterval + 2*(interval+clusterTimeout)))}
}

// needsWrite ignores measurements and messages, which can differ in every round.
func needsWrite(stored, next *v1alpha1.InspectionStatus) bool {
	if stored == nil || next == nil {
		return stored != next
	}
	validity := func(s *v1alpha1.InspectionStatus) int64 { return s.ExpiresAt.Unix() - s.InspectedAt.Unix() }
	return stored.SpecDigest != next.SpecDigest || validity(stored) != validity(next) || next.InspectedAt.Sub(stored.InspectedAt.Time).Abs() >= refreshInterval ||
		!slices.EqualFunc(stored.Results, next.Results, func(a, b matrix.Result) bool {
			return a.Cluster == b.Cluster && matrix.Row(a) == matrix.Row(b) && a.State == b.State && a.Reason == b.Reason
		})
}

// statusField returns where an Application or an InspectionPolicy keeps its results, and the object's kind.
func statusField(object client.Object) (field **v1alpha1.InspectionStatus, kind string) {
	if app, ok := object.(*v1alpha1.Application); ok {
		return &app.Status.Inspection, "Application"
	}
	return &object.(*v1alpha1.InspectionPolicy).Status, "InspectionPolicy"
}

// store writes a round into the status of the inspected object, and leaves the fields of other controllers unchanged.
func (c *controller) store(ctx context.Context, inspected client.Object, next *v1alpha1.InspectionStatus) error {
	previous, kind := statusField(inspected)
	if ctx.Err() != nil || !needsWrite(*previous, next) {
		return ctx.Err()
	}
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		empty, err := c.Client.Scheme().New(v1alpha1.GroupVersion.WithKind(kind))
		if err != nil {
			return err
		}
		current := empty.(client.Object)
		if err := c.Client.Get(ctx, client.ObjectKeyFromObject(inspected), current); err != nil || current.GetUID() != inspected.GetUID() {
			return client.IgnoreNotFound(err)
		}
		field, _ := statusField(current)
		events := transitions(*field, next)
		*field = next
		if err := c.WriteStatus(ctx, current); err != nil {
			return err
		}
		for _, event := range events {
			c.recordEvent(ctx, current, kind, event)
		}
		return nil
	})
}

// transitions returns an Event for each cluster whose worst result has changed.
func transitions(previous, next *v1alpha1.InspectionStatus) (events []corev1.Event) {
	if next == nil {
		return nil
	}
	previous = cmp.Or(previous, &v1alpha1.InspectionStatus{})
	for _, cluster := range matrix.Clusters(next.Results) {
		switch was, is := matrix.Summarize(previous.Results, cluster), matrix.Summarize(next.Results, cluster); {
		case was.State == is.State && was.Reason == is.Reason:
		case is.State == v1alpha1.InspectionPassed:
			events = append(events, corev1.Event{Type: corev1.EventTypeNormal, Reason: reasonPassed, Message: "all probes in cluster " + cluster + " pass"})
		default:
			events = append(events, corev1.Event{Type: corev1.EventTypeWarning, Reason: reasonProblem, Message: "cluster " + cluster + ": " + is.Message})
		}
	}
	return events
}

func (c *controller) recordEvent(ctx context.Context, about client.Object, kind string, event corev1.Event) {
	if err := c.Client.Create(ctx, component.NewEvent(fieldManager, kind, about, event)); err != nil {
		c.Log.Debug("cannot create the Event of an inspection", "error", err)
	}
}
