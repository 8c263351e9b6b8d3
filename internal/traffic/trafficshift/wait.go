package trafficshift

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/routestatus"
)

const (
	pollInterval = 200 * time.Millisecond
	// requestTimeout leaves time to try another hub member when one stops responding.
	requestTimeout = 5 * time.Second
)

// Unproven returns nil if the route is proven, and the reasons otherwise.
func Unproven(g *v1alpha1.GlobalService) error {
	if state, reasons := routestatus.Proof(g); state != routestatus.Proven {
		return errors.New(strings.Join(reasons, "; "))
	}
	return nil
}

// AwaitProof returns a GlobalService once its route is proven. It keeps waiting for a failed route, because agents retry.
func AwaitProof(ctx context.Context, api client.Reader, key client.ObjectKey, timeout time.Duration) (*v1alpha1.GlobalService, error) {
	return awaitProof(ctx, api, key, timeout, func(*v1alpha1.GlobalService) error { return nil })
}

func awaitProof(ctx context.Context, api client.Reader, key client.ObjectKey, timeout time.Duration,
	check func(*v1alpha1.GlobalService) error) (last *v1alpha1.GlobalService, err error) {
	err = poll(ctx, api, key, timeout, func(_ context.Context, g *v1alpha1.GlobalService) (bool, error) {
		last = g
		if err := check(g); err != nil {
			return true, err
		}
		err := Unproven(g)
		return err == nil, err
	})
	return last, err
}

// poll reads a GlobalService until try is done, and returns try's error. The error of an unfinished try explains a timeout.
// Reads are retried, so that an election in the hub does not stop a shift.
func poll(ctx context.Context, api client.Reader, key client.ObjectKey, timeout time.Duration,
	try func(context.Context, *v1alpha1.GlobalService) (done bool, _ error)) error {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timed out after %v", timeout))
	defer cancel()
	attempt := func() (bool, error) {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		g := &v1alpha1.GlobalService{}
		if err := api.Get(ctx, key, g); err != nil {
			return isTerminal(err), fmt.Errorf("cannot read GlobalService %s: %w", key, err)
		}
		return try(ctx, g)
	}
	var last error
	deadline, _ := ctx.Deadline()
	for tick := time.Tick(pollInterval); ctx.Err() == nil; {
		done, err := attempt()
		if done {
			return err
		}
		// A request that the deadline cut short must not hide the real reason.
		if ctx.Err() == nil && time.Until(deadline) > pollInterval/2 {
			last = err
		}
		select {
		case <-ctx.Done():
		case <-tick:
		}
	}
	if last == nil {
		return context.Cause(ctx)
	}
	return fmt.Errorf("%w: %w", context.Cause(ctx), last)
}

func isTerminal(err error) bool {
	return apierrors.IsNotFound(err) || apierrors.IsForbidden(err) || apierrors.IsUnauthorized(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err)
}
