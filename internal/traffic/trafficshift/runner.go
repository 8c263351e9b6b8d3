package trafficshift

import (
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/routestatus"
)

// writeTimeout outlasts an election in the hub.
const writeTimeout = 30 * time.Second

// ErrEdited stops a shift, so that it does not overwrite another writer's change.
var ErrEdited = errors.New("someone else changed the GlobalService's weights, endpoints or mode during the shift")

// ErrUnconfirmed marks a write that may have been committed.
var ErrUnconfirmed = errors.New("it is unknown whether the hub saved the new weights")

// Runner executes shifts.
type Runner struct {
	// Client must not read from a cache.
	Client client.Client
	// Interval is the pause between the proof of one step and the next step.
	Interval time.Duration
	// Timeout limits each wait for a proof.
	Timeout time.Duration
	// Proven, if set, is called when a step has been proven.
	Proven func(g *v1alpha1.GlobalService, took time.Duration)
}

// Run makes the remaining steps, and returns when the last is proven. After an error, the weights stay at s.Step.
// A gradual shift starts only from a proven route. A single step does not, because it may be the repair.
func (r Runner) Run(ctx context.Context, s *Shift) error {
	if s.Steps > 1 {
		if _, err := r.awaitProof(ctx, s); err != nil {
			return err
		}
	}
	for s.Step < s.Steps {
		if err := r.pause(ctx, s); err != nil {
			return err
		}
		start := time.Now()
		if err := r.WriteStep(ctx, s); err != nil {
			return err
		}
		g, err := r.awaitProof(ctx, s)
		if err != nil {
			return err
		}
		if r.Proven != nil {
			r.Proven(g, time.Since(start))
		}
	}
	return nil
}

// WriteStep writes all weights of the next step atomically, and does not wait for the proof.
func (r Runner) WriteStep(ctx context.Context, s *Shift) error {
	unconfirmed := false
	err := poll(ctx, r.Client, client.ObjectKeyFromObject(s.service), writeTimeout, func(ctx context.Context, g *v1alpha1.GlobalService) (bool, error) {
		if unconfirmed && s.isAt(g, s.Step+1) {
			return true, nil
		}
		if err := s.check(g); err != nil {
			return true, err
		}
		patch, err := s.patch(g, s.Step+1)
		if err != nil {
			return true, err
		}
		err = r.Client.Patch(ctx, g, patch)
		done := err == nil || isTerminal(err)
		unconfirmed = unconfirmed || !done && !apierrors.IsConflict(err)
		return done, err
	})
	if err == nil {
		s.Step++
	} else if unconfirmed {
		return fmt.Errorf("%w: %w", ErrUnconfirmed, err)
	}
	return err
}

func (r Runner) awaitProof(ctx context.Context, s *Shift) (*v1alpha1.GlobalService, error) {
	return awaitProof(ctx, r.Client, client.ObjectKeyFromObject(s.service), r.Timeout, s.check)
}

// pause keeps checking during the interval, so that a short outage of a receiver also stops the shift.
func (r Runner) pause(ctx context.Context, s *Shift) error {
	if s.Step == 0 || r.Interval == 0 {
		return nil
	}
	end := time.Now().Add(r.Interval)
	return poll(ctx, r.Client, client.ObjectKeyFromObject(s.service), r.Interval+r.Timeout, func(_ context.Context, g *v1alpha1.GlobalService) (bool, error) {
		if err := s.check(g); err != nil || time.Now().Before(end) {
			return err != nil, err
		}
		err := Unproven(g)
		return err == nil, err
	})
}

// check returns the reason to stop the shift, if there is one.
func (s *Shift) check(g *v1alpha1.GlobalService) error {
	if !s.isAt(g, s.Step) {
		return ErrEdited
	}
	for _, cluster := range s.Receivers {
		if reason := routestatus.Unavailable(g, cluster); reason != "" {
			return unhealthy(cluster, reason)
		}
		if entry := routestatus.UnreachableFrom(g, cluster); entry != "" {
			return fmt.Errorf("cluster %s cannot forward traffic to cluster %s", entry, cluster)
		}
	}
	return nil
}
