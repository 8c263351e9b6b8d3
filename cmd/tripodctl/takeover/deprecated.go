// Package takeover keeps released names compiling.
//
// Deprecated: the code is part of tripodctl's implementation. Run tripodctl instead.
package takeover

import (
	"context"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	moved "tripod.dev/tripod/cmd/tripodctl/internal/cli/takeover"
)

// These types are aliases.
type (
	Request  = moved.Request
	Takeover = moved.Takeover
	Terminal = moved.Terminal
)

// BudgetObjects forwards to the implementation.
func BudgetObjects(ctx context.Context, hub client.Reader, set client.ObjectKey) ([]client.Object, error) {
	return moved.BudgetObjects(ctx, hub, set)
}

// CreatedByProtect forwards to the implementation.
func CreatedByProtect(o metav1.Object) bool {
	return moved.CreatedByProtect(o)
}

// Forget forwards to the implementation.
func Forget(set *appsv1.StatefulSet) {
	moved.Forget(set)
}

// Prepare forwards to the implementation.
func Prepare(ctx context.Context, hub *rest.Config, r Request) (t *Takeover, err error) {
	return moved.Prepare(ctx, hub, r)
}

// Restore forwards to the implementation.
func Restore(set *appsv1.StatefulSet, c *corev1.Container) error {
	return moved.Restore(set, c)
}

// TookOver forwards to the implementation.
func TookOver(set *appsv1.StatefulSet) bool {
	return moved.TookOver(set)
}
