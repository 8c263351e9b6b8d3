package controller

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots"
)

// keySpaceReporter publishes the committed state of KeySpaces as metrics and Events. Only the controller's loop uses it.
type keySpaceReporter struct {
	announce  func(ctx context.Context, of string, name types.NamespacedName, kind, reason, message string)
	published map[types.NamespacedName]*v1alpha1.KeySpace

	ready, survives, closed, slots, unreconciled, findings *prometheus.GaugeVec
	moves                                                  *prometheus.CounterVec
	pauses                                                 *prometheus.HistogramVec
}

func newKeySpaceReporter() *keySpaceReporter {
	return &keySpaceReporter{
		ready: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tripod_keyspace_ready",
			Help: "1 while the database of every cell enforces the slot map. Reported by the leader."}, []string{"namespace", "keyspace"}),
		survives: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tripod_keyspace_survives_center_loss",
			Help: "1 while the other centers can take over the cells of any one center. Reported by the leader."}, []string{"namespace", "keyspace"}),
		closed: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tripod_keyspace_closed_slots",
			Help: "Slots whose writes are blocked by a move. Reported by the leader."}, []string{"namespace", "keyspace"}),
		slots: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tripod_cell_slots",
			Help: "Slots that a cell owns, with the center of its primary. Reported by the leader."}, []string{"namespace", "keyspace", "cell", "center"}),
		unreconciled: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tripod_keyspace_unreconciled_cells",
			Help: "Cells that may have lost writes in a failover, and that no operator has reconciled. Reported by the leader."}, []string{"namespace", "keyspace"}),
		findings: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tripod_keyspace_schema_findings",
			Help: "Violations of the schema rules, differences between cells, and misplaced rows. Reported by the leader."}, []string{"namespace", "keyspace"}),
		moves: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "tripod_slot_moves_total",
			Help: "Moves of slots that ended with the result Moved or Returned."}, []string{"namespace", "keyspace", "result"}),
		pauses: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "tripod_slot_move_pause_seconds",
			Help: "Time for which a move blocked writes to its slots.", Buckets: prometheus.ExponentialBuckets(0.125, 2, 9)}, []string{"namespace", "keyspace"}),
	}
}

func (r *keySpaceReporter) collectors() []prometheus.Collector {
	return []prometheus.Collector{r.ready, r.survives, r.closed, r.slots, r.unreconciled, r.findings, r.moves, r.pauses}
}

// publish reports what has changed, and removes the gauges of KeySpaces that are not listed.
func (r *keySpaceReporter) publish(ctx context.Context, keySpaces []*v1alpha1.KeySpace) {
	previous := r.published
	r.published = make(map[types.NamespacedName]*v1alpha1.KeySpace, len(keySpaces))
	for _, k := range keySpaces {
		name := client.ObjectKeyFromObject(k)
		r.published[name] = k
		if was := previous[name]; was == nil {
			r.measure(&v1alpha1.KeySpace{}, k)
		} else if was.ResourceVersion != k.ResourceVersion {
			r.measure(was, k)
			r.announceReady(ctx, was, k)
			r.announceLosses(ctx, was, k)
			r.announceFindings(ctx, was, k)
			r.announceMove(ctx, name, was.Status.Move, k.Status.Move)
		}
		delete(previous, name)
	}
	for name := range previous {
		for _, gauge := range []*prometheus.GaugeVec{r.ready, r.survives, r.closed, r.slots, r.unreconciled, r.findings} {
			gauge.DeletePartialMatch(prometheus.Labels{"namespace": name.Namespace, "keyspace": name.Name})
		}
	}
}

func (r *keySpaceReporter) measure(was, k *v1alpha1.KeySpace) {
	for condition, gauge := range map[string]*prometheus.GaugeVec{v1alpha1.ConditionReady: r.ready, v1alpha1.ConditionSurvivesCenterLoss: r.survives} {
		gauge.WithLabelValues(k.Namespace, k.Name).Set(map[bool]float64{true: 1}[meta.IsStatusConditionTrue(k.Status.Conditions, condition)])
	}
	r.unreconciled.WithLabelValues(k.Namespace, k.Name).Set(float64(len(k.Status.Losses)))
	r.findings.WithLabelValues(k.Namespace, k.Name).Set(float64(len(k.Status.Findings)))
	var closed slots.Set
	if m := k.Status.Move; m != nil && m.ClosedAt != nil && m.OpenedAt == nil {
		closed, _ = slots.Parse(m.Slots) // the engine closes only valid slots
	}
	r.closed.WithLabelValues(k.Namespace, k.Name).Set(float64(closed.Len()))
	current := map[[2]string]bool{}
	for _, c := range k.Status.Cells {
		current[[2]string{c.Name, c.Center}] = true
		r.slots.WithLabelValues(k.Namespace, k.Name, c.Name, c.Center).Set(float64(c.Slots))
	}
	for _, c := range was.Status.Cells {
		if !current[[2]string{c.Name, c.Center}] {
			r.slots.DeleteLabelValues(k.Namespace, k.Name, c.Name, c.Center)
		}
	}
}

func (r *keySpaceReporter) announceReady(ctx context.Context, was, k *v1alpha1.KeySpace) {
	ready := meta.FindStatusCondition(k.Status.Conditions, v1alpha1.ConditionReady)
	if ready == nil || (ready.Status == metav1.ConditionTrue) == meta.IsStatusConditionTrue(was.Status.Conditions, v1alpha1.ConditionReady) {
		return
	}
	r.announceCondition(ctx, k, ready)
}

// announceLosses reports each change of the unreconciled losses.
func (r *keySpaceReporter) announceLosses(ctx context.Context, was, k *v1alpha1.KeySpace) {
	condition := meta.FindStatusCondition(k.Status.Conditions, v1alpha1.ConditionLossReconciled)
	if condition == nil || slices.EqualFunc(was.Status.Losses, k.Status.Losses, func(a, b v1alpha1.CellLoss) bool { return a.ID() == b.ID() }) {
		return
	}
	r.announceCondition(ctx, k, condition)
}

// announceFindings reports the first finding, and the end of the last one.
func (r *keySpaceReporter) announceFindings(ctx context.Context, was, k *v1alpha1.KeySpace) {
	condition := meta.FindStatusCondition(k.Status.Conditions, v1alpha1.ConditionSchemaValid)
	if condition != nil && (len(was.Status.Findings) == 0) != (len(k.Status.Findings) == 0) {
		r.announceCondition(ctx, k, condition)
	}
}

func (r *keySpaceReporter) announceCondition(ctx context.Context, k *v1alpha1.KeySpace, condition *metav1.Condition) {
	kind := corev1.EventTypeWarning
	if condition.Status == metav1.ConditionTrue {
		kind = corev1.EventTypeNormal
	}
	r.announce(ctx, "KeySpace", client.ObjectKeyFromObject(k), kind, condition.Reason, condition.Message)
}

// announceMove reports the end of a move.
func (r *keySpaceReporter) announceMove(ctx context.Context, name types.NamespacedName, was, m *v1alpha1.SlotMoveStatus) {
	if m == nil || was != nil && was.Phase == m.Phase || m.Phase != v1alpha1.SlotsMoved && m.Phase != v1alpha1.SlotsReturned {
		return
	}
	r.moves.WithLabelValues(name.Namespace, name.Name, string(m.Phase)).Inc()
	kind, message := corev1.EventTypeNormal, fmt.Sprintf("run %s moved rows from cell %s to %s (key slots %s)", m.Run, m.From, m.To, m.Slots)
	if m.Phase == v1alpha1.SlotsReturned {
		kind, message = corev1.EventTypeWarning, fmt.Sprintf("run %s canceled moving rows from cell %s to %s (key slots %s), because %s",
			m.Run, m.From, m.To, m.Slots, m.Message)
	}
	if m.ClosedAt != nil && m.OpenedAt != nil {
		pause := m.OpenedAt.Sub(m.ClosedAt.Time)
		r.pauses.WithLabelValues(name.Namespace, name.Name).Observe(pause.Seconds())
		message += fmt.Sprintf(". Writes to these rows were paused for %v", pause.Round(time.Millisecond))
	}
	r.announce(ctx, "KeySpace", name, kind, "Slots"+string(m.Phase), message)
}
