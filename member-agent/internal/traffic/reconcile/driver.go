// Package reconcile is the contract of the traffic drivers that run in the agent, and their access to the cluster.
package reconcile

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Driver programs a cluster for GlobalServices. Calls for one GlobalService never overlap.
// A driver that also has a method Run(context.Context) error is run while its agent replica is active.
// A method Forget(key string) is called after a route is gone, even if Remove was not allowed to run.
type Driver interface {
	// Apply brings the cluster's objects up to date and fills in pass.Status. It returns nil once the route is
	// proven. It must not wait for that: it returns Pending, and calls pass.Requeue.
	Apply(ctx context.Context, pass *Pass) error
	// Remove undoes Apply. It is called again until it returns nil.
	Remove(ctx context.Context, pass *Pass) error
}

// Problem is an error that explains the state of a route to its owner.
type Problem struct {
	State           v1alpha1.RouteState
	Reason, Message string
}

func (p *Problem) Error() string { return p.Message }

// Failed reports that the cluster lacks something that a person must provide.
func Failed(reason, format string, args ...any) error {
	return &Problem{v1alpha1.RouteFailed, reason, fmt.Sprintf(format, args...)}
}

// Pending reports that the route is not in effect yet.
func Pending(reason, format string, args ...any) error {
	return &Problem{v1alpha1.RoutePending, reason, fmt.Sprintf(format, args...)}
}

// ObjectName derives a name that is valid for any kind, Services included. Different parts give different names.
func ObjectName(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "/")))
	suffix := fmt.Sprintf("-%x", sum[:5])
	name := "tripod-" + strings.ReplaceAll(strings.ToLower(strings.Join(parts, "-")), ".", "-")
	return name[:min(len(name), validation.DNS1035LabelMaxLength-len(suffix))] + suffix
}
