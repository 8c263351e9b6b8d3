package hub

import (
	"cmp"
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"fmt"
	"net"
	"time"

	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover"
	failovercontroller "tripod.dev/tripod/failover/controller"
	"tripod.dev/tripod/failover/traffic/switchboard"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/identity"
	"tripod.dev/tripod/hub/internal/datasettls"
	"tripod.dev/tripod/hub/internal/traffic"
	"tripod.dev/tripod/hub/internal/verification"
	"tripod.dev/tripod/hub/reach"
	hubstore "tripod.dev/tripod/hub/store"
	"tripod.dev/tripod/hub/term"
	"tripod.dev/tripod/placement/catalog"
	placementcontroller "tripod.dev/tripod/placement/controller"
	"tripod.dev/tripod/placement/desired"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// services are what every member does with its own API server, leader or not,
// so that a new leader finds everything warm.
type services struct {
	leader     *leaderName
	catalog    *catalog.Catalog
	reports    *placementcontroller.Reports
	renderer   *desired.Renderer
	placements *placementcontroller.Controller
	engine     *failovercontroller.Controller
	traffic    *switchboard.Board
	routes     *traffic.Feed
}

func (s *services) parts(m *Member) []part {
	return []part{
		{"leader's name", func(ctx context.Context) error { return s.leader.follow(ctx, m.store) }},
		{"catalog", m.whenServed(s.catalog.Run)},
		{"engine's caches", m.whenServed(s.engine.Warm)},
		{"traffic drivers", s.traffic.Run},
	}
}

func (m *controllers) openServices(context.Context) (err error) {
	s := &m.services
	s.leader = &leaderName{changed: make(chan struct{})}
	api := m.apiserver.Loopback()
	jobKey, err := hkdf.Key(sha256.New, m.identity.EvidenceKey().Seed(), nil, "tripod.dev/seal of Jobs", sha256.Size)
	if err != nil {
		return fmt.Errorf("cannot derive the signing key for Jobs: %w", err)
	}
	if err := m.openPlacement(jobKey); err != nil {
		return err
	}
	engine := failover.DefaultConfig(m.lease.Tick, m.lease.TTL)
	if short := m.lease.Shortest(); short != m.lease {
		engine = engine.WithShortLease(short.Tick, short.TTL)
	}
	engine.Drill = cmp.Or(m.config.DrillTimeout.Duration, engine.Drill)
	s.engine, err = failovercontroller.New(failovercontroller.Config{
		Member: m.config.Name, Rest: api, Statuses: m.apiserver.Statuses(), Feeds: m.apiserver.Feeds(),
		Incarnation: m.store.Incarnation, Term: m.currentTerm,
		Applied: m.store.Revision, ProofsOver: m.senses.leaser.ProofsOver,
		Leases: m.senses.leases, Vantages: sight{m.senses.vantages, m.senses.observations}, Observations: reports{m.senses.observations},
		Directives: directives(func(ctx context.Context, cluster string, d *agentv1.Directive) (*agentv1.DirectiveResult, error) {
			return m.sessions.Direct(ctx, cluster, d)
		}),
		Clusters: func(cluster string) (kubernetes.Interface, func(), error) {
			clientset, err := m.clusters.Clientset(cluster)
			return clientset, func() {}, err
		},
		Restorer: m.restoreBeside,
		Raft:     raftMembers{m.store}, Membership: raftMembers{m.store},
		Traits:     m.config.driverTraits(),
		StepDialer: net.Dialer{Control: reach.Control(m.limits.Step)}, JobKey: jobKey, AuthorizeProbe: m.authorizeProbe(),
		HubPledges: func() bool { return m.store.Level() >= hubstore.LevelPledges },
		HubQuorums: func() bool { return m.store.Level() >= hubstore.LevelQuorum },
		Signer:     m.identity.EvidenceKey(),
		Engine:     engine,
		IdleTick:   time.Second,
		Log:        m.logger,
	})
	if err != nil {
		return err
	}
	m.senses.observations.OnChange(s.engine.EndIdle)
	for _, c := range s.engine.Collectors() {
		if err := m.metrics.Register(c); err != nil {
			return fmt.Errorf("cannot register the failover metrics: %w", err)
		}
	}
	return m.openTraffic()
}

// directives is a function that carries a directive to an agent; the sessions
// are opened after the engine.
type directives func(ctx context.Context, cluster string, d *agentv1.Directive) (*agentv1.DirectiveResult, error)

func (f directives) Direct(ctx context.Context, cluster string, d *agentv1.Directive) (*agentv1.DirectiveResult, error) {
	return f(ctx, cluster, d)
}

// openLeaderWork lists what exactly one member does, in the order in which each
// term starts it.
func (m *controllers) openLeaderWork(context.Context) error {
	signer, err := identity.NewSigner(m.identity, m.apiserver.Loopback())
	if err != nil {
		return err
	}
	signer.SignDatabases(datasettls.Issuer{Client: m.client})
	notices, err := m.newNotices()
	if err != nil {
		return err
	}
	features, err := m.componentRunnables()
	if err != nil {
		return err
	}
	status := term.NewClusterStatus(term.ClusterStatusConfig{
		Fleet: m.senses.committed, Leases: m.senses.leases, Vantages: m.senses.vantages,
		Facts: m.sessions, Writer: statusWriter{m.client}, Members: m.memberNames, Logger: m.logger,
	}, m.lease.Tick)
	verifications := verification.Config{Hub: m.client, Feed: m.apiserver.Feeds().Of, Direct: m.sessions.Direct,
		Incarnation: m.store.Incarnation, Term: m.currentTerm, Log: m.logger}
	runnables := append([]term.Runnable{
		// Leases first, and without waiting for the API: a late renewal costs a
		// cluster its roles.
		{Name: "leases", Run: m.senses.leaser.Run},
		m.inTerm("failover", m.services.engine.Run),
		{Name: "cluster-status", Run: func(ctx context.Context, term uint64) error {
			return m.whenServed(func(ctx context.Context) error { return status.Run(ctx, term) })(ctx)
		}},
		m.inTerm("traffic", m.services.traffic.Lead),
		m.inTerm("signer", signer.Run),
		m.inTerm("placement", m.services.placements.Run),
		m.inTerm("notices", notices.Run),
		m.inTerm("verification", verifications.Run),
		m.inTerm("fleet-metrics", m.monitoring.fleet.Lead),
		m.inTerm("traces", m.traceRuns),
		m.inTerm("evidence-key", m.publishEvidenceKey),
	}, features...)
	for _, upstream := range m.apiserver.LeaderControllers() {
		runnables = append(runnables, m.inTerm(upstream.Name, upstream.Run))
	}
	m.runner = term.NewRunner(term.RunnerConfig{
		Subscribe: m.leaderships, Barrier: m.store.Barrier, Runnables: m.behindSeal(runnables), Logger: m.logger,
	})
	return nil
}

// inTerm is leader work that starts when the API server serves.
func (m *endpoints) inTerm(name string, run func(context.Context) error) term.Runnable {
	served := m.whenServed(run)
	return term.Runnable{Name: name, Run: func(ctx context.Context, _ uint64) error { return served(ctx) }}
}

// behindSeal makes each runnable wait for the seal: a restored hub changes nothing before it is approved.
func (m *replica) behindSeal(runnables []term.Runnable) []term.Runnable {
	for i, r := range runnables {
		runnables[i].Run = func(ctx context.Context, term uint64) error {
			if err := m.seal.Wait(ctx); err != nil {
				return err
			}
			return r.Run(ctx, term)
		}
	}
	return runnables
}

// whenServed has run start when this member's API server serves Tripod's kinds.
func (m *endpoints) whenServed(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-m.apiserver.Ready():
			return run(ctx)
		}
	}
}

// statusWriter writes Cluster.status through the member's own API server.
type statusWriter struct{ client client.Client }

func (w statusWriter) UpdateStatus(ctx context.Context, cluster *v1alpha1.Cluster) error {
	return w.client.Status().Update(ctx, cluster)
}
