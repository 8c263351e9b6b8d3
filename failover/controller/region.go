package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/failover/internal/region"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Membership is what the evacuation of a region needs of the hub, in addition to Raft.
type Membership interface {
	// NonVoters returns the members that replicate without a vote.
	NonVoters() []failover.HubVoter
	// Demote takes a member's vote.
	Demote(ctx context.Context, member string) error
	// Add adds a member without a vote.
	Add(ctx context.Context, member v1alpha1.HubMember) error
	// Operators returns the groups of each operator with a registered key.
	Operators() map[string][]string
}

const (
	// regionInterval is how often the regions are assessed.
	regionInterval = 10 * time.Second
	maxRegionRisks = 50
)

// RegionOutage describes a lost region as the surviving hub member sees it.
type RegionOutage = region.Outage

// RegionLosses returns what each dataset may lose in an outage. objects must hold the applications, datasets and backup
// policies. It needs neither a leader nor an API server.
func (c *Controller) RegionLosses(objects failover.Snapshot, clusters []*v1alpha1.Cluster, outage RegionOutage) []v1alpha1.DatasetLoss {
	s := &objects
	s.Config, s.Traits, s.Fence, s.Observed, s.Now = c.cfg.Engine, c.cfg.Traits, c.fence, c.observed(), time.Now()
	s.Fleet.Watching = c.uptime()
	for _, cl := range clusters {
		s.Fleet.Clusters = append(s.Fleet.Clusters, failover.Cluster{Name: cl.Name, Region: cl.Spec.Region, Center: cl.Spec.Center})
	}
	return region.Losses(s, outage)
}

// regionAssessor keeps the latest answer to the question whether the fleet could lose each region.
type regionAssessor struct {
	next  time.Duration
	risks map[string][]v1alpha1.RegionRisk
}

// due is false until a new leader has the reports that an assessment needs.
func (a *regionAssessor) due(s *failover.Snapshot) bool {
	return !s.Brief && s.Uptime >= a.next && s.Fleet.Watching > s.Config.Fresh
}

func (a *regionAssessor) assess(s *failover.Snapshot, clusters []*v1alpha1.Cluster, operators region.Operators) {
	a.next, a.risks = s.Uptime+regionInterval, map[string][]v1alpha1.RegionRisk{}
	s.LossCapacity = map[string][]v1alpha1.LossCapacity{}
	for _, cluster := range clusters {
		if cluster.Status.Capacity != nil {
			s.LossCapacity[cluster.Name] = cluster.Status.Capacity.Losses
		}
	}
	regions := sets.New[string]()
	for _, cluster := range s.Fleet.Clusters {
		regions.Insert(cluster.Region)
	}
	if len(regions) < 2 {
		return
	}
	for name := range regions {
		a.risks[name] = region.Risks(s, name, operators)
	}
}

// report sets a cluster's condition SurvivesRegionLoss, and reports whether the status has changed.
func (a *regionAssessor) report(cluster *v1alpha1.Cluster) bool {
	if a.risks == nil {
		return false
	}
	name, st := cluster.Spec.Region, &cluster.Status
	risks, assessed := a.risks[name]
	var condition metav1.Condition
	switch {
	case len(risks) > 0:
		condition = metav1.Condition{Status: metav1.ConditionFalse, Reason: risks[0].Check,
			Message: fmt.Sprintf("the fleet is not ready to lose region %s. %s %s. See tripodctl region check", name, risks[0].Object, risks[0].Message)}
	case assessed:
		condition = metav1.Condition{Status: metav1.ConditionTrue, Reason: "Ready", Message: fmt.Sprintf("the fleet could lose region %s now", name)}
	}
	before := st.RegionRisks
	st.RegionRisks = slices.Clone(risks[:min(len(risks), maxRegionRisks)])
	return setOrRemove(cluster, v1alpha1.ConditionSurvivesRegionLoss, condition) || !slices.Equal(before, st.RegionRisks)
}

// changeMembers demotes and adds hub members in the background, one change at a time.
func (c *Controller) changeMembers(ctx context.Context, e failover.Effects) {
	if c.cfg.Membership == nil || e.DemoteMember == "" && len(e.AddMembers) == 0 || !c.changingMembers.CompareAndSwap(false, true) {
		return
	}
	c.sender.running.Go(func() {
		defer c.changingMembers.Store(false)
		var err error
		if e.DemoteMember != "" {
			err = c.cfg.Membership.Demote(ctx, e.DemoteMember)
		}
		for _, member := range e.AddMembers {
			err = errors.Join(err, c.cfg.Membership.Add(ctx, member))
		}
		if err != nil && ctx.Err() == nil {
			c.log.Warn("could not change the hub's members for the evacuation of a region, and will retry", "error", err)
		}
	})
}
