package controller

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const replicationPassword = "replication-secret"

// hubWithSlotMove has two cells whose databases complete every command, and a run that moves slots between them.
func hubWithSlotMove(t *testing.T, approvals *v1alpha1.ApprovalPolicy) *hub {
	h := newHub(t)
	h.fleet.also = []string{"second"}
	h.fleet.refuse = func(d *agentv1.Directive) *agentv1.DirectiveResult {
		var request cellcommand.Request
		if d.GetVerb() != agentv1.Verb_VERB_CELL || json.Unmarshal(d.GetCell(), &request) != nil {
			return nil
		}
		if request.Step == cellcommand.Subscribe && (request.Password != replicationPassword || request.SourceAddress != "10.0.0.1:5432") {
			t.Errorf("the target cannot subscribe with %+v", request)
		}
		response, _ := json.Marshal(cellcommand.Response{Outcome: cellcommand.Done, Protocol: cellcommand.Protocol, Password: replicationPassword, Position: "0/5000",
			Tables: []cellcommand.TableFacts{{Rows: 7, Digest: "abc"}}})
		return &agentv1.DirectiveResult{Outcome: agentv1.Outcome_OUTCOME_DONE, Cell: response}
	}
	for _, cluster := range h.fleet.centers {
		o := clone(h.fleet.copies[cluster])
		o.Dataset = &agentv1.DatasetKey{Namespace: "pay", Name: "second"}
		h.fleet.copies[at(cluster, "second")] = o
	}
	second, primary := metav1.ObjectMeta{Namespace: "pay", Name: "second"}, v1alpha1.Place{Cluster: "north-1"}
	for _, object := range []client.Object{
		&v1alpha1.Dataset{ObjectMeta: second, Spec: h.dataset().Spec},
		&v1alpha1.Application{ObjectMeta: second, Spec: v1alpha1.ApplicationSpec{Datasets: []string{"second"}}},
		&v1alpha1.KeySpace{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "accounts"}, Spec: v1alpha1.KeySpaceSpec{Slots: 100, Database: "ledger",
			Tables: []v1alpha1.KeyedTable{{Name: "accounts", Key: "id"}}, Cells: []v1alpha1.Cell{{Name: "ledger"}, {Name: "second"}}, Approvals: approvals}},
		&v1alpha1.RecoveryRun{ObjectMeta: metav1.ObjectMeta{Name: "move"}, Spec: v1alpha1.RecoveryRunSpec{Action: v1alpha1.ActionMoveSlots, Requester: "ana",
			Application: v1alpha1.ApplicationReference{Namespace: "pay", Name: "ledger"}, From: primary, To: primary,
			Slots: &v1alpha1.SlotMoves{KeySpace: "accounts", Moves: []v1alpha1.SlotMove{{Slots: "0-9", From: "ledger", To: "second"}}}}},
	} {
		if err := h.Create(t.Context(), object); err != nil {
			t.Fatal(err)
		}
	}
	return h
}

func TestAMoveOfSlotsLeavesEvidenceMetricsAndEvents(t *testing.T) {
	h := hubWithSlotMove(t, nil)
	c := h.member("hub-north-2", h.Client)
	defer h.lead(c)()
	h.until("run completed", h.completed)
	st, chain := h.runs()[0].Status, fmt.Sprint(h.chain(t, "move"))
	if !strings.Contains(chain, "the same 7 rows") || !strings.Contains(chain, "WAL position 0/5000") || strings.Contains(chain, replicationPassword) {
		t.Errorf("the evidence is %s", chain)
	}
	if st.Measured.PauseSeconds == "" || st.Measured.RTO() != "" || len(st.Notices) != 2 {
		t.Errorf("the run measured %+v and has the notices %+v", st.Measured, st.Notices)
	}
	moved, owned := c.keySpaces.moves.WithLabelValues("pay", "accounts", "Moved"), c.keySpaces.slots.WithLabelValues("pay", "accounts", "second", "north-1")
	if moved, owned := testutil.ToFloat64(moved), testutil.ToFloat64(owned); moved != 1 || owned != 60 {
		t.Errorf("the metrics show %v moves and %v slots, want 1 and 60", moved, owned)
	}
	h.until("event written", func() bool {
		var events corev1.EventList
		return h.List(t.Context(), &events) == nil && slices.ContainsFunc(events.Items, func(e corev1.Event) bool { return e.Reason == "SlotsMoved" })
	})
}

func TestAMoveOfSlotsDoesNotBlockAFailover(t *testing.T) {
	h := hubWithSlotMove(t, &v1alpha1.ApprovalPolicy{Required: 1})
	defer h.lead(h.member("hub-north-2", h.Client))()
	h.until("approval requested", func() bool { return h.protected() && h.runs()[0].WaitsForPerson() })
	h.fleet.lose("north-1")
	h.until("failed over", func() bool {
		st := h.dataset().Status
		return st.Primary == "north-2" && st.Phase == v1alpha1.DatasetSteady
	})
	h.until("copy restarted", func() bool { return h.runs()[0].Status.SlotMoves[0].Phase == v1alpha1.SlotsChecking })
}

func TestALossyFailoverOfACellIsReportedUntilItIsReconciled(t *testing.T) {
	h := hubWithSlotMove(t, nil)
	c := h.member("hub-north-2", h.Client)
	defer h.lead(c)()
	h.until("slots moved", func() bool { return h.protected() && h.completed() })
	if err := h.Create(t.Context(), &v1alpha1.RecoveryRun{ObjectMeta: metav1.ObjectMeta{Name: "lossy"}, Spec: v1alpha1.RecoveryRunSpec{
		Action: v1alpha1.ActionFailover, Requester: "ana", Application: v1alpha1.ApplicationReference{Namespace: "pay", Name: "ledger"},
		From: v1alpha1.Place{Cluster: "north-1"}, To: v1alpha1.Place{Cluster: "south-1"}}}); err != nil {
		t.Fatal(err)
	}
	h.until("approval requested", func() bool { return h.runs()[0].WaitsForPerson() })
	h.create(&v1alpha1.Approval{ObjectMeta: metav1.ObjectMeta{Name: "yes", CreationTimestamp: metav1.Now()}, Spec: v1alpha1.ApprovalSpec{
		Run: "lossy", Decision: v1alpha1.DecisionApprove, Approver: "bob", AcceptLoss: &v1alpha1.AcceptedLoss{Seconds: 600}}})
	awaitReport := func(reason string, cells float64) {
		h.until(reason, func() bool {
			var events corev1.EventList
			return testutil.ToFloat64(c.keySpaces.unreconciled.WithLabelValues("pay", "accounts")) == cells &&
				h.List(t.Context(), &events) == nil && slices.ContainsFunc(events.Items, func(e corev1.Event) bool { return e.Reason == reason })
		})
	}
	awaitReport("WritesMayBeLost", 1)
	k := &v1alpha1.KeySpace{}
	if err := h.Get(t.Context(), client.ObjectKey{Namespace: "pay", Name: "accounts"}, k); err != nil {
		t.Fatal(err)
	}
	loss, patch := k.Status.Losses[0], client.MergeFrom(k.DeepCopy())
	if loss.Cell != "ledger" || loss.Runs[0] != "lossy" || loss.Slots == "" || !loss.Since.Before(&loss.Until) {
		t.Errorf("the loss is %+v", loss)
	}
	k.Annotations = map[string]string{v1alpha1.AnnotationReconciled: loss.ID()}
	if err := h.Patch(t.Context(), k, patch); err != nil {
		t.Fatal(err)
	}
	awaitReport("LossReconciled", 0)
}
