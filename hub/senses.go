package hub

import (
	"context"
	"fmt"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/failover/controller"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/fleetstate"
	"tripod.dev/tripod/hub/internal/restore"
	hubstore "tripod.dev/tripod/hub/store"
	"tripod.dev/tripod/hub/store/member"
	"tripod.dev/tripod/hub/term"
	"tripod.dev/tripod/hub/view"
	raftlogv1 "tripod.dev/tripod/proto/raftlog/v1"
)

// senses is what a member perceives of the fleet, below the API server.
type senses struct {
	leases       *fleetstate.Leases
	committed    *fleetstate.Committed
	vantages     *term.Vantages
	observations *fleetstate.Observations
	leaser       *term.Leaser
	view         *view.View
}

// missedTicks is after how many silent ticks a cluster is not heard steadily.
const missedTicks = 3

func (m *keys) openIdentity(ctx context.Context) (err error) {
	if m.identity, err = openIdentity(ctx, m.config, m.logger); err != nil {
		return err
	}
	if err := m.metrics.Register(m.identity); err != nil {
		return fmt.Errorf("cannot register the certificate metrics: %w", err)
	}
	return nil
}

// openStore starts counting leases before the store applies anything: a member
// that has just started counts every lease from its start.
func (m *replica) openStore(context.Context) (err error) {
	m.senses.leases = fleetstate.NewLeases(m.lease, m.clock)
	m.store, m.etcd, err = newStore(m.config, m.identity, m.senses.leases, m.metrics, m.logger)
	if err != nil {
		return err
	}
	m.identity.Admit(m.store.Membership().Knows)
	m.identity.Require(m.store.Level)
	m.autopilot = member.NewAutopilot(member.Config{
		Store: m.store, PreferredCenter: m.config.PreferredCenter, Maintenance: maintainedCenters{m}, Evacuations: maintainedCenters{m},
		Policy: member.Policy{RemoveDeadAfter: m.config.RemoveDeadMembersAfter.Duration}, Logger: m.logger,
	})
	m.defragmenter = member.NewDefragmenter(member.DefragmenterConfig{Store: m.store, Logger: m.logger})
	m.seal = restore.NewSeal(m.store)
	return nil
}

func (m *endpoints) openSenses(ctx context.Context) error {
	s := &m.senses
	s.committed = fleetstate.NewCommitted(decrypted{m.store, m.box}, fleetstate.DefaultPrefix, m.clock, pledgers)
	s.vantages = term.NewVantages(missedTicks*m.lease.Tick, m.clock)
	s.observations = fleetstate.NewObservations(missedTicks*m.lease.Tick, m.clock)
	s.leaser = term.NewLeaser(term.LeaserConfig{
		Lease: m.lease, Incarnation: m.store.Incarnation, Steady: s.leases.ShortSteady, Proposer: proposer{m.store}, Roster: s.committed,
		NextApplied: m.store.NextApplied, Vantages: s.vantages, Observations: s.observations, Clock: m.clock, Logger: m.logger,
	})
	return m.openView(ctx)
}

// expected names the clusters that should be in the view.
func (s *senses) expected() []string {
	clusters, _, err := s.committed.Clusters(context.Background()) // memory and a local file
	if err != nil {
		return nil
	}
	names := make([]string, 0, len(clusters))
	for _, c := range clusters {
		names = append(names, c.Name)
	}
	return names
}

// Cluster finds a committed Cluster for the gateway.
func (s *senses) Cluster(name string) (*v1alpha1.Cluster, bool) {
	clusters, _, err := s.committed.Clusters(context.Background()) // memory and a local file
	if err != nil {
		return nil, false
	}
	for _, c := range clusters {
		if c.Name == name {
			return c, true
		}
	}
	return nil, false
}

// proposer lets the leaser propose renewals to the store.
type proposer struct{ store *hubstore.Store }

func (p proposer) ProposeRenewal(ctx context.Context, renewal *raftlogv1.LeaseRenewal) (term.Applied, error) {
	applied, err := p.store.ProposeRenewal(ctx, renewal)
	return term.Applied{Term: applied.Term, Revision: applied.Revision}, err
}

// sight shows the failover engine who hears whom.
type sight struct {
	vantages     *term.Vantages
	observations *fleetstate.Observations
}

func (s sight) Members() []failover.HubMember {
	var members []failover.HubMember
	for _, v := range s.vantages.Members() {
		members = append(members, failover.HubMember{Name: v.Member, Center: v.Center, Reported: v.Reported})
	}
	return members
}

func (s sight) Sight(cluster string) controller.Sight {
	return controller.Sight{
		HeardBy:      s.vantages.HeardBy(cluster),
		Unobservable: s.vantages.Unobservable(cluster),
		Stable:       s.vantages.Stable(cluster),
		Pledges:      s.observations.Pledge(cluster),
		Quorums:      s.observations.SupportsQuorums(cluster),
	}
}

// reports shows the failover engine what the agents observe.
type reports struct{ observations *fleetstate.Observations }

func (r reports) Reports() []controller.Report {
	var list []controller.Report
	r.observations.Each(func(key fleetstate.CopyKey, o fleetstate.Observation, of int) {
		if list == nil {
			list = make([]controller.Report, 0, of)
		}
		list = append(list, controller.Report{Cluster: key.Cluster, Age: o.Age, Held: o.Held, Runs: o.Runs, SinceReceived: o.SinceReceived,
			Dataset: o.DatasetObservation})
	})
	return list
}
