package effector

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/internal/retry"
	"tripod.dev/tripod/internal/thinstream"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Effector is the part of the agent that manages datasets. Its methods are safe for concurrent use, and
// Run owns its goroutines.
type Effector struct {
	cfg     Config
	drivers map[string]driver.Driver
	grants  *grants
	guards  *guardSessions
	probe   prober

	listener net.Listener
	results  *resultCache
	// symptoms wakes watchSymptoms.
	symptoms chan struct{}
	// certifying counts the certificate checks in flight.
	certifying atomic.Int32

	mu         sync.Mutex
	replicas   map[key]*replica
	ended      bool
	background sync.WaitGroup // work that outlives its directive
}

// New starts listening for guards, so that an address conflict is reported immediately.
func New(cfg Config) (*Effector, error) {
	cfg = cfg.withDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", cfg.Listen)
	if err != nil {
		return nil, fmt.Errorf("cannot listen for connections from database pods (--listen-guard): %w", err)
	}
	e := &Effector{
		cfg: cfg, grants: newGrants(), listener: listener, probe: newProber(),
		replicas: map[key]*replica{}, results: newResultCache(), symptoms: make(chan struct{}, 1),
	}
	e.guards = newGuardSessions(e)
	if e.drivers, err = newDrivers(cfg, e.guards); err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	if err := e.addSocketDrivers(cfg.Sockets); err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	return e, nil
}

// Addr is where guards attach.
func (e *Effector) Addr() net.Addr { return e.listener.Addr() }

// Run serves guards and reconciles every replica with its grant until ctx ends.
func (e *Effector) Run(ctx context.Context) error {
	server := grpc.NewServer(
		grpc.Creds(credentials.NewTLS(e.serverTLS())),
		grpc.StaticStreamWindowSize(thinstream.Window), grpc.StaticConnWindowSize(thinstream.Window),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 5 * time.Second, Timeout: 3 * time.Second}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 2 * time.Second, PermitWithoutStream: true}),
	)
	agentv1.RegisterGuardsServer(server, e.guards)
	e.cfg.Serve(server)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		if err := server.Serve(e.listener); !errors.Is(err, grpc.ErrServerStopped) {
			return err
		}
		return nil
	})
	group.Go(func() error { e.reconcileLoop(ctx); return nil })
	group.Go(func() error { e.watchSymptoms(ctx); return nil })
	if secrets, can := e.cfg.Secrets.(GuardSecrets); can {
		group.Go(func() error { (&sweeper{Effector: e, secrets: secrets}).run(ctx); return nil })
	}
	for _, d := range e.drivers {
		if r, can := d.(driver.Runner); can {
			group.Go(func() error { return r.Run(ctx) })
		}
	}
	group.Go(func() error { e.watchSockets(ctx); return nil })
	group.Go(func() error {
		<-ctx.Done()
		server.Stop()
		return nil
	})
	err := group.Wait()
	e.end()
	for _, d := range e.drivers {
		if c, ok := d.(interface{ Close() }); ok {
			c.Close()
		}
	}
	return err
}

// end cancels the background work and waits for it.
func (e *Effector) end() {
	e.mu.Lock()
	e.ended = true
	for _, s := range e.replicas {
		s.preempt()
	}
	e.mu.Unlock()
	e.background.Wait()
}

func (e *Effector) serverTLS() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		NextProtos: []string{"h2"},
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			certificate, err := e.cfg.Identity.ServingCertificate()
			if err != nil {
				return nil, err
			}
			return &tls.Config{
				MinVersion: tls.VersionTLS13, NextProtos: []string{"h2"},
				Certificates: []tls.Certificate{*certificate},
				ClientAuth:   tls.RequireAnyClientCert,
				VerifyConnection: func(state tls.ConnectionState) error {
					return verifyChain(state.PeerCertificates, e.cfg.Identity.Authority())
				},
			}, nil
		},
	}
}

// verifyChain does not check the subject, which the server does.
func verifyChain(chain []*x509.Certificate, roots *x509.CertPool) error {
	if len(chain) == 0 {
		return errors.New("the client that connected to the agent presented no certificate")
	}
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	return err
}

// Grant records a grant whose lease ends at deadline. The deadline is on this process's clock, and counts
// from the agent's request.
func (e *Effector) Grant(g *agentv1.Grant, deadline time.Time) {
	caretaker := e.Caretaker()
	if e.grants.update(g, deadline) {
		for _, role := range g.GetRoles() {
			e.replica(keyOf(role.GetDataset())).assign(role.GetUid())
		}
		e.cfg.Pledges.Granted(g, time.Until(deadline))
		e.guards.push()
	}
	if e.Caretaker() != caretaker {
		e.cfg.Log.Info("this agent replica began or stopped managing the databases without leader election", "caretaker", !caretaker)
		e.cfg.Hurry()
	}
}

// Recall records the last grant of the agent's previous process. Its lease has expired, but pledges may
// keep its running primaries. The hub gets one tick to answer before pledges are requested. Recall must be
// called before Grant.
func (e *Effector) Recall(g *agentv1.Grant) {
	e.grants.recall(g, time.Now())
	e.cfg.Pledges.Granted(g, time.Duration(g.GetTtlMillis())*time.Millisecond-e.cfg.Tick)
}

// reconcileLoop observes and reconciles every dataset each tick, and immediately when a grant changes its role. A
// slow dataset delays no other.
func (e *Effector) reconcileLoop(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	tick := retry.NextTick(e.cfg.Tick)
	// alive is true if this agent replica acted on a valid lease. Otherwise any grant may change every
	// replica.
	whole, alive := true, false
	seen := map[key]*agentv1.RoleGrant{}
	many := newBatchObserver(e, &work)
	for {
		changed, active, all := e.grants.changes(), e.cfg.Active(), whole || !alive
		for _, role := range e.grants.roles() {
			k := keyOf(role.GetDataset())
			// A passive agent replica examines the primaries too, because the active one may die with
			// their node.
			s, manages := e.replica(k), e.manages(role)
			if whole && (manages || role.GetRole() == agentv1.Role_ROLE_PRIMARY) {
				once(&s.examining, &work, func() { examiner{e}.examine(ctx, s, role) })
			}
			if whole && !active && e.guarded(role) {
				once(&s.maintaining, &work, func() { maintainer{e}.preloadCredentials(ctx, s, role) })
			}
			if old := seen[k]; !manages || !all && (old == role || proto.Equal(old, role)) {
				continue
			}
			seen[k] = role
			if !all || !many.add(role) {
				once(&s.observing, &work, func() { e.observe(ctx, s, role) })
			}
			once(&s.reconciling, &work, func() { reconciler{e}.reconcile(ctx, s, role) })
			if d, can := e.drivers[role.GetDriver()].(driver.Maintainer); can && active {
				once(&s.maintaining, &work, func() { maintainer{e}.maintain(ctx, s, d, role) })
			}
		}
		many.observe(ctx)
		alive = active && e.grants.alive(time.Now())
		select {
		case <-tick:
			tick = retry.NextTick(e.cfg.Tick)
			whole = true
		case <-changed:
			whole = false
		case <-ctx.Done():
			return
		}
	}
}

// Observations returns the latest observation of every granted dataset, and its age in milliseconds. An
// unchanged observation is the same message as before, so the caller must not modify it.
func (e *Effector) Observations() (all []*agentv1.DatasetObservation, agesMillis []int64) {
	now := time.Now()
	caretaker := e.Caretaker()
	for _, role := range e.grants.roles() {
		if caretaker && !e.guarded(role) {
			continue
		}
		o, at := e.replica(keyOf(role.GetDataset())).observation(e.cfg.Pledges.Pledgers(role.GetDataset()))
		if o != nil {
			all, agesMillis = append(all, o), append(agesMillis, max(0, now.Sub(at)).Milliseconds())
		}
	}
	return all, agesMillis
}
