package regionloss

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"tripod.dev/tripod/hub/api/statement"
	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// Limits of the run's schema. A statement beyond them is refused before anybody signs it.
const (
	maxReason   = 1024
	maxIgnored  = 1024
	maxAddress  = 261
	maxDatasets = 4096
	maxGroups   = 64
)

// DraftRegionLoss implements hubv1.RegionsServer.
func (s *Service) DraftRegionLoss(ctx context.Context, request *hubv1.DraftRegionLossRequest) (*hubv1.RegionDeclaration, error) {
	operator, err := s.authorize(ctx, "sign")
	if err != nil {
		return nil, err
	}
	if err := s.validate(ctx, request); err != nil {
		return nil, err
	}
	v, err := s.survey(ctx)
	if err != nil {
		return nil, err
	}
	region, err := v.resolve(request.GetRegion())
	if err != nil {
		return nil, err
	}
	var stoppedAt time.Time
	if request.GetStopTime() != nil {
		stoppedAt = request.GetStopTime().AsTime()
	}
	loss := v.statement(region, stoppedAt)
	loss.DeclaredBy, loss.Plan, loss.Reason, loss.IgnoredAddresses = operator, request.GetPlan(), request.GetReason(), request.GetIgnoredAddresses()
	blockers := v.blockers(ctx, loss)
	if len(loss.Datasets) > maxDatasets {
		blockers.add("Region "+region, "has more than %d datasets. Recover the hub offline (docs/hub-runbook.md), and fail over with --from-region", maxDatasets)
	}
	if err := blockers.refusal(region); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drafts[operator] = loss
	return (&declaration{Loss: *loss}).show(), nil
}

func (s *Service) validate(ctx context.Context, request *hubv1.DraftRegionLossRequest) error {
	plans, errPlans := list[v1alpha1.RecoveryPlan](ctx, &s.config, "recoveryplans", request.GetPlan())
	run, errRun := s.evacuation(ctx)
	ignored := request.GetIgnoredAddresses()
	switch {
	case errPlans != nil, errRun != nil:
		return errors.Join(errPlans, errRun)
	case utf8.RuneCountInString(request.GetReason()) > maxReason:
		return status.Errorf(codes.InvalidArgument, "the reason must have at most %d characters", maxReason)
	case len(ignored) > maxIgnored, slices.ContainsFunc(ignored, func(address string) bool { return len(address) > maxAddress }):
		return status.Errorf(codes.InvalidArgument, "at most %d addresses of at most %d characters can be ignored", maxIgnored, maxAddress)
	case request.GetStopTime().AsTime().After(time.Now()):
		return status.Errorf(codes.InvalidArgument, "the time at which the region stopped is in the future. It is now %s", time.Now().UTC().Format(time.RFC3339))
	case request.GetPlan() != "" && !slices.ContainsFunc(plans, func(p *v1alpha1.RecoveryPlan) bool { return p.Name == request.GetPlan() }):
		return status.Errorf(codes.NotFound, "there is no RecoveryPlan %q. Correct the name, or omit --plan", request.GetPlan())
	case stillLost(run) && strings.EqualFold(run.Spec.From.Region, request.GetRegion()):
		return status.Errorf(codes.AlreadyExists, "region %s is already declared lost (run %s). See tripodctl region status", run.Spec.From.Region, run.Name)
	}
	return nil
}

// stillLost is true for the run of a region that has not been heard since its loss.
func stillLost(run *v1alpha1.RecoveryRun) bool {
	return run != nil && run.Spec.RegionLoss != nil && len(run.Status.Alive) == 0 && run.Status.Phase != v1alpha1.RunRestoring
}

// SignRegionLoss implements hubv1.RegionsServer.
func (s *Service) SignRegionLoss(ctx context.Context, request *hubv1.SignRegionLossRequest) (*hubv1.RegionDeclaration, error) {
	operator, err := s.authorize(ctx, "sign")
	if err != nil {
		return nil, err
	}
	run, err := s.evacuation(ctx)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	id, signature := request.GetId(), statement.Signature{Operator: operator, Value: request.GetSignature()}
	switch pending, draft := s.pendingLocked(), s.drafts[operator]; {
	case pending != nil && statement.RegionID(&pending.Loss) == id:
		return s.signLocked(ctx, pending, signature)
	case run != nil && run.Spec.RegionLoss != nil && statement.RegionID(run.Spec.RegionLoss) == id:
		return s.approve(ctx, run, signature)
	case pending.due():
		return nil, status.Error(codes.FailedPrecondition, "another statement is being carried out. See tripodctl region status")
	case draft != nil && statement.RegionID(draft) == id && time.Now().Before(draft.ExpiresAt.Time):
		delete(s.drafts, operator)
		return s.signLocked(ctx, &declaration{Loss: *draft}, signature)
	}
	return nil, status.Errorf(codes.NotFound, "hub member %s has no statement %q. It has expired, was replaced or was already used. "+
		"See tripodctl region status", s.config.Store.Membership().Self(), id)
}

// signLocked stores a signature. Before the one that starts the recovery, it checks again that the region is silent.
func (s *Service) signLocked(ctx context.Context, d *declaration, signature statement.Signature) (*hubv1.RegionDeclaration, error) {
	wasDue := d.due()
	if err := s.addSignature(d, signature); err != nil {
		return nil, err
	}
	d.Error = ""
	if d.due() && !wasDue {
		v, err := s.survey(ctx)
		if err != nil {
			return nil, err
		}
		// The probes of a cancelled request prove nothing.
		if err := cmp.Or(v.blockers(ctx, &d.Loss).refusal(d.Loss.Region), ctx.Err()); err != nil {
			return nil, err
		}
	}
	if err := d.write(s.config.DataDir); err != nil {
		return nil, err
	}
	s.failure = nil
	s.config.Log.Warn("an operator signed the statement that a region is lost", "user", signature.Operator, "region", d.Loss.Region,
		"statement", statement.RegionID(&d.Loss), "signatures", len(d.Signatures))
	select {
	case s.confirmed <- struct{}{}:
	default:
	}
	return d.show(), nil
}

// addSignature verifies all signatures, because a key may have been revoked since it signed.
func (s *Service) addSignature(d *declaration, signature statement.Signature) error {
	if !slices.ContainsFunc(d.Signatures, func(earlier statement.Signature) bool { return earlier.Operator == signature.Operator }) {
		d.Signatures = append(d.Signatures, signature)
	}
	if _, err := statement.RegionSigners(&d.Loss, d.Signatures, s.config.Store.Incarnations().Keys()); err != nil {
		return status.Error(codes.PermissionDenied, err.Error())
	}
	return nil
}

// approve adds a signature to a run that exists, for a plan that requires more approvers.
func (s *Service) approve(ctx context.Context, run *v1alpha1.RecoveryRun, signature statement.Signature) (*hubv1.RegionDeclaration, error) {
	if err := s.addSignature(&declaration{Loss: *run.Spec.RegionLoss}, signature); err != nil {
		return nil, err
	}
	if err := s.createApproval(ctx, run.Name, signature); err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return s.declarationOf(ctx, run)
}
