package regionloss

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// GetRegionStatus implements hubv1.RegionsServer.
func (s *Service) GetRegionStatus(ctx context.Context, request *hubv1.GetRegionStatusRequest) (*hubv1.RegionStatus, error) {
	caller, err := s.authorize(ctx, "get")
	if err != nil {
		return nil, err
	}
	shown, err := s.Status(ctx, request.GetRegion())
	if err != nil {
		return nil, err
	}
	shown.Caller = caller
	return shown, nil
}

// Status is GetRegionStatus for a request that is already authorized.
func (s *Service) Status(ctx context.Context, region string) (*hubv1.RegionStatus, error) {
	// The declaration is removed after its run was created, so in this order one of them is seen.
	s.mu.Lock()
	pending := s.pendingLocked()
	s.mu.Unlock()
	run, errRun := s.evacuation(ctx)
	v, err := s.survey(ctx)
	if err == nil && region != "" {
		region, err = v.resolve(region)
	}
	if err = cmp.Or(err, errRun); err != nil {
		return nil, err
	}
	shown := v.show()
	concerns := func(name string) bool { return region == "" || region == name }
	switch silent := cmp.Or(region, v.silentRegion()); {
	case pending != nil && concerns(pending.Loss.Region):
		showStatement(shown, &pending.Loss)
		shown.Declaration = pending.show()
		if !pending.due() {
			shown.NextCommand = fmt.Sprintf("tripodctl region confirm-lost %s --key FILE --hub %s", pending.Loss.Region, v.self.Address)
		}
	case run != nil && concerns(run.Spec.From.Region) && (v.hasLeader || stillLost(run)):
		err = s.showRun(ctx, shown, run)
	case silent != "":
		loss := v.statement(silent, time.Time{})
		showStatement(shown, loss)
		shown.Blockers = v.blockers(ctx, loss)
		if len(shown.Blockers) == 0 {
			shown.NextCommand = fmt.Sprintf("tripodctl region declare-lost %s --key FILE", silent)
		}
	}
	return shown, err
}

func (v *survey) show() *hubv1.RegionStatus {
	shown := &hubv1.RegionStatus{Member: v.self.Name, Stale: !v.hasLeader, CurrentTime: timestamp(v.currentAt()), Incarnation: v.Store.Incarnation(),
		Operators: v.Store.Incarnations().Operators()}
	shown.Components = append(shown.Components, &hubv1.RegionComponent{Kind: "HubMember", Name: v.self.Name, Region: v.self.Region, Reachable: true})
	for _, m := range v.others {
		shown.Components = append(shown.Components, &hubv1.RegionComponent{Kind: "HubMember", Name: m.Name, Region: m.Region, Reachable: m.standing != nil})
	}
	for _, c := range v.Clusters {
		shown.Components = append(shown.Components, &hubv1.RegionComponent{Kind: "Cluster", Name: c.Name, Region: c.Spec.Region,
			Reachable: v.connected(c.Name), LastContactTime: timestamp(v.lastHeartbeat(c.Name))})
	}
	return shown
}

func timestamp(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}

func showStatement(shown *hubv1.RegionStatus, loss *v1alpha1.RegionLoss) {
	shown.Region, shown.StopTime = loss.Region, timestamp(loss.StoppedAt.Time)
	for _, d := range loss.Datasets {
		shown.Datasets = append(shown.Datasets, &hubv1.RegionDataset{Namespace: d.Namespace, Name: d.Name, Application: d.Application,
			Primary: d.Primary, Target: d.Target, LossSeconds: d.Seconds, Problem: d.Problem})
	}
}

func (s *Service) showRun(ctx context.Context, shown *hubv1.RegionStatus, run *v1alpha1.RecoveryRun) (err error) {
	shown.Region = run.Spec.From.Region
	shown.Run = &hubv1.RegionRun{Name: run.Name, Phase: string(run.Status.Phase), Message: run.BareMessage(), WaitsForPerson: run.WaitsForPerson()}
	if m := run.Status.Maintenance; m != nil {
		shown.Blockers, shown.Run.Warnings = showFindings(m.Blockers), showFindings(m.Warnings)
	}
	if run.Status.Phase == v1alpha1.RunDrained {
		shown.NextCommand = run.EndCommand()
	}
	if loss := run.Spec.RegionLoss; loss != nil {
		showStatement(shown, loss)
		shown.Declaration, err = s.declarationOf(ctx, run)
	}
	return err
}

func showFindings(all []v1alpha1.MaintenanceFinding) (shown findings) {
	for _, f := range all {
		shown = append(shown, &hubv1.RegionFinding{Object: f.Object, Message: f.Message, Command: f.Command})
	}
	return shown
}

func (s *Service) declarationOf(ctx context.Context, run *v1alpha1.RecoveryRun) (*hubv1.RegionDeclaration, error) {
	shown := (&declaration{Loss: *run.Spec.RegionLoss}).show()
	approvals, err := list[v1alpha1.Approval](ctx, &s.config, "approvals", v1alpha1.StepConfirmLoss)
	for _, a := range approvals {
		if a.Spec.RunUID == run.UID && a.Spec.Step == v1alpha1.StepConfirmLoss {
			shown.Signers = append(shown.Signers, a.Spec.Approver)
		}
	}
	return shown, err
}
