package hub

import (
	"context"
	"errors"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/fleetstate"
	hubstore "tripod.dev/tripod/hub/store"
)

// storedRoutes implements traffic.Stored.
type storedRoutes struct {
	*hubstore.Store
	committed *fleetstate.Committed
}

func (s storedRoutes) HasLeader() bool { return s.Leadership().Leader != "" }

func (s storedRoutes) GlobalServices(ctx context.Context) ([]*v1alpha1.GlobalService, error) {
	if err := errors.Join(s.AwaitAudit(ctx), s.Membership().LeftBehind()); err != nil {
		return nil, err
	}
	if why := s.Unadmitted(); why != "" {
		return nil, errors.New(why)
	}
	return s.committed.GlobalServices(ctx)
}
