package controller

import (
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// recordEvent writes an Event in the background. Excess Events are dropped.
func (t *term) recordEvent(p *v1alpha1.Placement, kind, reason, message string) {
	t.events.Event(p, kind, reason, strings.ToValidUTF8(message[:min(len(message), 1024)], ""))
}

func (t *term) recordLeftBehindEvent(p *v1alpha1.Placement, left []v1alpha1.LeftObject) {
	if len(left) > 0 {
		t.config.Log.Info("objects that a Placement no longer manages were kept in their clusters",
			"placement", p.Namespace+"/"+p.Name, "objects", len(left), "message", leftMessage(left))
		t.recordEvent(p, corev1.EventTypeNormal, v1alpha1.ConditionLeftBehind, leftMessage(left))
	}
}

// recordChangeEvents writes Events for what is new in p, the placement's next version. A rollout that is merely
// slow causes none.
func (t *term) recordChangeEvents(b *placementState, p *v1alpha1.Placement) {
	before := &b.p.Status
	if t.recordLeftBehindEvent(p, addedLeft(before.LeftBehind, p.Status.LeftBehind)); b.deleting() {
		return
	}
	t.recordReleaseEvents(b.p, p)
	t.recordBoundsEvents(b.p, p)
	if names := p.Status.ClusterNames; names != before.ClusterNames && names != "" {
		t.recordEvent(p, corev1.EventTypeNormal, v1alpha1.ConditionScheduled, "the selected objects are scheduled to these clusters: "+names)
	}
	for _, c := range p.Status.Conditions {
		bad := c.Type == v1alpha1.ConditionScheduled && c.Status == metav1.ConditionFalse || c.Reason == v1alpha1.ReasonRunsDatabase ||
			slices.Contains([]string{v1alpha1.ConditionConflict, v1alpha1.ConditionNamesTaken, v1alpha1.ConditionNotice}, c.Type)
		if had := meta.FindStatusCondition(before.Conditions, c.Type); bad && (had == nil || had.Message != c.Message) {
			t.recordEvent(p, corev1.EventTypeWarning, c.Reason, c.Message)
		} else if c.Type == v1alpha1.ConditionReduced && had != nil && had.Status != c.Status {
			t.recordEvent(p, corev1.EventTypeNormal, c.Reason, c.Message)
		}
	}
	for _, now := range p.Status.Clusters {
		had, stuck := statusIn(before, now.Cluster), b.counters[now.Cluster].stuck()
		for _, failure := range now.Failures {
			if stuck.Has(failure) && !slices.Contains(had.Failures, failure) {
				t.recordEvent(p, corev1.EventTypeWarning, "Stuck", "an object is stuck in cluster "+now.Cluster+": "+failure)
			}
		}
	}
}

// stuck returns the failures that name a cause.
func (t *clusterCounter) stuck() sets.Set[string] {
	failures := sets.New(slices.Collect(maps.Values(t.refused))...)
	for _, o := range t.troubled {
		if o.GetStuck() && o.GetHolder() == "" {
			failures.Insert(describeFailure(o))
		}
	}
	return failures
}
