package podupdate

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	reasonStarted  = "PodUpdateStarted"
	reasonStuck    = "PodUpdateStuck"
	reasonFinished = "PodUpdateFinished"
)

// recordEvents explains the update on the workload. It writes each reason once.
func (p *pass) recordEvents(ctx context.Context) {
	switch {
	case p.workload == nil:
	case p.finished:
		p.recordEvent(ctx, corev1.EventTypeNormal, reasonFinished, "Tripod has ended its pod update, and Kubernetes controls the workload's rollouts again")
	case p.result != nil && p.result.Stuck:
		p.recordEvent(ctx, corev1.EventTypeWarning, reasonStuck, p.result.Message)
	case p.Held:
		p.recordEvent(ctx, corev1.EventTypeNormal, reasonStarted, "Tripod has suspended the workload's rollouts while it drains and updates the pods. "+
			"Do not resume the workload or change its strategy, because Kubernetes could then stop all serving pods")
	}
}

func (p *pass) recordEvent(ctx context.Context, eventType, reason, message string) {
	if p.recorded[reason] {
		return
	}
	p.recorded[reason] = true
	now := metav1.NewTime(p.now)
	_, err := p.config.Client.CoreV1().Events(p.Key.Namespace).Create(ctx, &corev1.Event{
		ObjectMeta:     metav1.ObjectMeta{GenerateName: p.Key.Name + "-"},
		InvolvedObject: corev1.ObjectReference{APIVersion: "apps/v1", Kind: p.Key.Kind, Namespace: p.Key.Namespace, Name: p.Key.Name, UID: p.UID},
		Source:         corev1.EventSource{Component: "tripod-agent"},
		Type:           eventType, Reason: reason, Message: message, FirstTimestamp: now, LastTimestamp: now, Count: 1,
	}, metav1.CreateOptions{})
	if err != nil { // An older manifest of the agent lacks the permission.
		p.config.Log.Debug("cannot record an Event", "workload", p.Key.String(), "error", err)
	}
}
