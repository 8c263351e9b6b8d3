package access

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/audit"
	"k8s.io/apiserver/pkg/warning"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	// annotationApprovalsBypassed describes in the audit log how a request has used break-glass to bypass a namespace's required approvals.
	annotationApprovalsBypassed = "access.tripod.dev/approvals-bypassed"
	reasonApprovalsBypassed     = "ApprovalsBypassed"
	// eventTimeout keeps a hub without a quorum from delaying an emergency request.
	eventTimeout = time.Second
)

// bypass is an action that skips the approvals of a namespace.
type bypass struct{ namespace, action string }

func toBreakGlass(namespace string) permission {
	return onTripod(v1alpha1.VerbBreakGlass, "releaseorders", namespace, "")
}

// requireBreakGlass rejects an action that would skip a namespace's approvals, unless the user may break glass there.
func (c *check) requireBreakGlass(ctx context.Context, namespace, action string) {
	if c.may(ctx, toBreakGlass(namespace)) {
		c.noteBypass(namespace, action)
		return
	}
	c.refuseAlways("namespace %s requires approvals (%s), and this request would bypass them by %s. Release the change through a staged Placement "+
		"and a ReleaseOrder, or ask a user with the role tripod:break-glass", namespace, v1alpha1.AnnotationRequiredApprovals, action)
}

func (c *check) noteBypass(namespace, action string) {
	if noted := (bypass{namespace, action}); !slices.Contains(c.bypasses, noted) {
		c.bypasses = append(c.bypasses, noted)
	}
}

// recordBypasses reports the bypasses of an allowed request to its user and to the audit log. Unless the request is a
// dry run, it also updates the metric and creates Events.
func (c *check) recordBypasses(ctx context.Context, dryRun bool) {
	var messages []string
	for _, b := range c.bypasses {
		message := fmt.Sprintf("user %q used break-glass to bypass the approvals of namespace %s by %.700s", c.user.GetName(), b.namespace, b.action)
		messages = append(messages, message)
		warning.AddWarning(ctx, "", message)
		if dryRun {
			continue
		}
		c.rules.bypassed.WithLabelValues(b.namespace, c.user.GetName()).SetToCurrentTime()
		if err := c.rules.createBypassEvent(ctx, b.namespace, message); err != nil {
			warning.AddWarning(ctx, "", "the bypass is in the audit log, but the hub could not create an Event for it: "+err.Error())
		}
	}
	if len(messages) > 0 {
		audit.AddAuditAnnotation(ctx, annotationApprovalsBypassed, strings.Join(messages, "; "))
	}
}

func (r *Rules) createBypassEvent(ctx context.Context, namespace, message string) error {
	now := metav1.Now()
	event, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&corev1.Event{
		TypeMeta:       metav1.TypeMeta{APIVersion: "v1", Kind: "Event"},
		ObjectMeta:     metav1.ObjectMeta{Namespace: namespace, GenerateName: "approvals-bypassed-"},
		InvolvedObject: corev1.ObjectReference{APIVersion: "v1", Kind: "Namespace", Namespace: namespace, Name: namespace},
		Type:           corev1.EventTypeWarning, Reason: reasonApprovalsBypassed, Message: message, FirstTimestamp: now, LastTimestamp: now, Count: 1,
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, eventTimeout)
	defer cancel()
	events := r.cfg.Client.Resource(corev1.SchemeGroupVersion.WithResource("events")).Namespace(namespace)
	_, err = events.Create(ctx, &unstructured.Unstructured{Object: event}, metav1.CreateOptions{})
	return err
}
