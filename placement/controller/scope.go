package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"tripod.dev/tripod/internal/controller/workloop"
	"tripod.dev/tripod/placement"
)

// scope is what all parts of a namespace share: the term's services, and the outcome of the current step.
type scope struct {
	*term
	name string
	// fleet holds the clusters that this step uses.
	fleet         []placement.Cluster
	failed, wrote bool
}

// retryAfter requests that a part of a step is repeated after a delay.
type retryAfter struct{ after time.Duration }

func (a retryAfter) Error() string {
	return fmt.Sprintf("the reconciliation will be retried in %s", a.after)
}

// scheduleRetry schedules the retry of a failed part of a step.
func (n *scope) scheduleRetry(ctx context.Context, err error) {
	var later retryAfter
	switch {
	case err == nil || ctx.Err() != nil:
	case errors.As(err, &later):
		n.queue.AddAfter(n.name, later.after)
	case apierrors.IsConflict(err), errors.Is(err, errStaleCache):
		n.failed = true
	default:
		n.failed = true
		n.config.Log.Warn("cannot reconcile the Placements of a namespace", "namespace", n.name, "error", err)
	}
}

func (n *scope) retry() error {
	if n.failed {
		return workloop.ErrRetry
	}
	return nil
}

// stepAfter schedules another step, unless the delay is zero.
func (n *scope) stepAfter(delay time.Duration) {
	if delay > 0 {
		n.queue.AddAfter(n.name, delay)
	}
}

// cluster returns the zero value for an unknown name.
func (n *scope) cluster(name string) placement.Cluster {
	if i, known := findCluster(n.fleet, name); known {
		return n.fleet[i]
	}
	return placement.Cluster{}
}

func findCluster(sorted []placement.Cluster, name string) (int, bool) {
	return slices.BinarySearchFunc(sorted, name, func(c placement.Cluster, name string) int { return cmp.Compare(c.Name, name) })
}
