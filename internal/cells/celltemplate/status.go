package celltemplate

import (
	"context"
	"reflect"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/controller/workloop"
)

// Reasons of the condition TemplateApplied, and of Events.
const (
	reasonApplied         = "Applied"
	reasonInvalidTemplate = "InvalidTemplate"
	reasonNameConflict    = "NameConflict"
	reasonForbidden       = "Forbidden"
	reasonApplyFailed     = "ApplyFailed"
)

const maxMessageBytes = 2048

// templateError is reported in the condition TemplateApplied.
type templateError struct{ reason, message string }

func (e *templateError) Error() string { return e.message }

// setCondition reports success if failed is nil.
func (c *controller) setCondition(ctx context.Context, k *v1alpha1.KeySpace, failed *templateError) error {
	condition := metav1.Condition{Type: v1alpha1.ConditionTemplateApplied, ObservedGeneration: k.Generation,
		Status: metav1.ConditionTrue, Reason: reasonApplied, Message: "the objects in spec.template are applied for every cell that uses the template"}
	if failed != nil {
		condition.Status, condition.Reason = metav1.ConditionFalse, failed.reason
		condition.Message = strings.ToValidUTF8(failed.message[:min(len(failed.message), maxMessageBytes)], "")
	}
	var changed bool
	err := c.updateStatus(ctx, k, func(status *v1alpha1.KeySpaceStatus) {
		changed = meta.SetStatusCondition(&status.Conditions, condition)
	})
	if err == nil && changed && failed != nil {
		c.recordEvent(ctx, k, condition.Reason, condition.Message)
	}
	return err
}

// updateStatus changes the stored status and k. The engine writes the other status fields, so a conflict is retried
// unless the spec or the instances have changed.
func (c *controller) updateStatus(ctx context.Context, k *v1alpha1.KeySpace, change func(*v1alpha1.KeySpaceStatus)) error {
	for {
		next := k.DeepCopy()
		if change(&next.Status); reflect.DeepEqual(next.Status, k.Status) {
			return nil
		}
		if err := c.WriteStatus(ctx, next); !apierrors.IsConflict(err) {
			*k = *next
			return err
		}
		stored := &v1alpha1.KeySpace{}
		if err := c.Client.Get(ctx, client.ObjectKeyFromObject(k), stored); err != nil {
			return err
		}
		if stored.UID != k.UID || stored.Generation != k.Generation || !reflect.DeepEqual(stored.Status.Instances, k.Status.Instances) {
			return workloop.ErrRetry
		}
		*k = *stored
	}
}

func (c *controller) recordEvent(ctx context.Context, k *v1alpha1.KeySpace, reason, message string) {
	event := component.NewEvent(fieldManager, "KeySpace", k, corev1.Event{Type: corev1.EventTypeWarning, Reason: reason, Message: message})
	if reason == reasonApplied {
		event.Type = corev1.EventTypeNormal
	}
	if _, err := c.core.Events(k.Namespace).Create(ctx, event, metav1.CreateOptions{}); err != nil {
		c.Log.Debug("cannot record an Event", "keyspace", client.ObjectKeyFromObject(k), "error", err)
	}
}
