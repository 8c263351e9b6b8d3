package controller

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// maxEventMessage is the API's limit.
const maxEventMessage = 1024

// announce writes an Event when a run enters a phase. An Event that cannot be written is dropped.
func (c *Controller) announce(ctx context.Context, run *v1alpha1.RecoveryRun) {
	phase := run.Status.Phase
	if c.announced[run.Name] == phase {
		return
	}
	if c.announced[run.Name] = phase; failover.Finished(phase) {
		delete(c.announced, run.Name)
	}
	c.metrics.phases.WithLabelValues(string(phase)).Inc()
	kind := corev1.EventTypeNormal
	if phase == v1alpha1.RunPaused || phase == v1alpha1.RunAborted || phase == v1alpha1.RunAwaitingApproval || run.Status.Reason == failover.ReasonHookFailed ||
		run.Status.Reason == failover.ReasonApplicationNotDrilled ||
		run.Status.Serving == v1alpha1.ResultNotServing || run.Spec.Override != "" && run.Spec.Parent == "" {
		kind = corev1.EventTypeWarning
	}
	if run.Spec.Parent != "" && kind == corev1.EventTypeNormal && !failover.Finished(phase) {
		return // the children of a plan run publish only their result, and that they need a user
	}
	about := corev1.ObjectReference{APIVersion: v1alpha1.GroupVersion.String(), Kind: "Application",
		Namespace: run.Spec.Application.Namespace, Name: run.Spec.Application.Name}
	if run.Spec.ForPlan() {
		about = corev1.ObjectReference{APIVersion: v1alpha1.GroupVersion.String(), Kind: "RecoveryRun", Name: run.Name}
	}
	if run.Spec.Slots != nil {
		about.Kind, about.Name = "KeySpace", run.Spec.Slots.KeySpace
		message := fmt.Sprintf("resharding run %s is now in phase %s; %s", run.Name, phase, run.Status.Message)
		c.record(ctx, about, kind, "SlotMove"+string(phase), strings.TrimSuffix(message, "; "))
		return
	}
	if run.Spec.Action.Drains() {
		c.record(ctx, about, kind, string(run.Spec.Action)+string(phase), run.Status.Message)
		return
	}
	message := fmt.Sprintf("the %s is now in phase %s (run %s)", describeMove(run), phase, run.Name)
	if run.Status.Reason != "" {
		message += ", with the reason " + run.Status.Reason
	}
	c.record(ctx, about, kind, "Recovery"+string(phase), strings.TrimSuffix(message+": "+run.Status.Message, ": "))
}

// recordAbout records an event about an application or a plan.
func (c *Controller) recordAbout(ctx context.Context, of string, name types.NamespacedName, kind, reason, message string) {
	c.record(ctx, corev1.ObjectReference{APIVersion: v1alpha1.GroupVersion.String(), Kind: of,
		Namespace: name.Namespace, Name: name.Name}, kind, reason, message)
}

// maxConcurrentEvents limits concurrent Event writes. A thousand applications produce thousands of Events while
// the engine has more urgent writes.
const maxConcurrentEvents = 4

// record writes one Event in the background.
func (c *Controller) record(ctx context.Context, about corev1.ObjectReference, kind, reason, message string) {
	// The API server accepts an event about a cluster-scoped object only in the default namespace.
	namespace := cmp.Or(about.Namespace, metav1.NamespaceDefault)
	now := metav1.NewTime(time.Now())
	event := &corev1.Event{
		ObjectMeta:     metav1.ObjectMeta{Namespace: namespace, GenerateName: about.Name + "."},
		InvolvedObject: about,
		Reason:         reason, Type: kind, Count: 1, FirstTimestamp: now, LastTimestamp: now,
		Message: message[:min(len(message), maxEventMessage)],
		Source:  corev1.EventSource{Component: "tripod-failover", Host: c.cfg.Member},
	}
	c.sender.running.Go(func() {
		select {
		case c.events <- struct{}{}:
			defer func() { <-c.events }()
		case <-ctx.Done():
			return
		}
		bounded, cancel := context.WithTimeout(ctx, c.cfg.WriteTimeout)
		defer cancel()
		if err := c.client.Create(bounded, event); err != nil && ctx.Err() == nil {
			c.log.Debug("could not record a Kubernetes Event, and will not retry", "about", about.Name, "error", err)
		}
	})
}

// describeMove names a run's action, with its source and its target as far as they are known.
func describeMove(run *v1alpha1.RecoveryRun) string {
	text := strings.ToLower(run.Spec.Deed())
	if run.Spec.Override == v1alpha1.OverrideBreakGlass {
		text = "break-glass " + text
	}
	if from := cmp.Or(run.Spec.RestoreSource(), run.Spec.From.Name()); from != "" {
		text += " from " + from
	}
	if to := run.Destination().Name(); to != "" {
		text += " to " + to
	}
	return text
}
