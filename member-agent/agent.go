package memberagent

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/failover/traffic/dns"
	"tripod.dev/tripod/hub/api/jointoken"
	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/internal/retry"
	"tripod.dev/tripod/member-agent/applier"
	"tripod.dev/tripod/member-agent/drill"
	"tripod.dev/tripod/member-agent/effector"
	"tripod.dev/tripod/member-agent/internal/directory"
	"tripod.dev/tripod/member-agent/internal/imagecheck"
	"tripod.dev/tripod/member-agent/internal/isolation"
	"tripod.dev/tripod/member-agent/internal/traffic"
	"tripod.dev/tripod/member-agent/internal/webhook"
	"tripod.dev/tripod/member-agent/pledging"
	"tripod.dev/tripod/member-agent/pods"
	"tripod.dev/tripod/member-agent/reporter"
	"tripod.dev/tripod/member-agent/session"
	"tripod.dev/tripod/member-agent/tunnel"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Agent is one replica of a cluster's agent.
type Agent struct {
	leaseMargins prometheus.Histogram
	config       Config
	local        kubernetes.Interface
	datasets     kubernetes.Interface // for what is asked for each dataset
	leases       kubernetes.Interface // for the election, which nothing else may delay
	credentials  *credentials
	enrolment    *enrolment
	memory       *memory
	lastGrant    *lastGrant
	directory    *directory.Store
	probe        *probe
	images       *imagecheck.Checker

	mu       sync.Mutex
	sessions *session.Sessions // nil until the agent has joined, as tunnel and election are
	tunnel   *tunnel.Tunnel
	election *election
	hubs     []string // HOST:PORT in use
}

// New checks the configuration. Nothing is dialled before Run.
func New(config Config) (*Agent, error) {
	config = config.WithDefaults()
	if err := config.Validate(); err != nil {
		return nil, err
	}
	// The agent's own few calls wait neither behind each other nor behind those for a
	// thousand datasets: each client has a limit of its own.
	local := rest.CopyConfig(config.RESTConfig)
	local.QPS, local.Burst, local.Timeout = 50, 100, 10*time.Second
	client, err := kubernetes.NewForConfig(local)
	if err != nil {
		return nil, fmt.Errorf("cannot create the Kubernetes client: %w", err)
	}
	datasets, err := kubernetes.NewForConfig(local)
	if err != nil {
		return nil, fmt.Errorf("cannot create the Kubernetes client for datasets: %w", err)
	}
	a := &Agent{leaseMargins: newLeaseMargins(), config: config, local: client, datasets: datasets,
		credentials: newCredentials(guardsSettle), memory: newMemory(client, config.Namespace, config.Logger),
		lastGrant: newLastGrant(client, config.Namespace, config.Logger), directory: directory.NewStore(client.CoreV1().ConfigMaps(config.Namespace), config.Logger)}
	a.probe = newProbe(client.CoreV1().RESTClient())
	forImages, err := kubernetes.NewForConfig(local)
	if err != nil {
		return nil, fmt.Errorf("cannot create the Kubernetes client for image checks: %w", err)
	}
	if a.leases, err = kubernetes.NewForConfig(local); err != nil {
		return nil, fmt.Errorf("cannot create the Kubernetes client for leader election: %w", err)
	}
	a.images = imagecheck.New(forImages, config.Logger)
	a.enrolment = &enrolment{
		cluster: config.Cluster, namespace: config.Namespace, tokenFile: config.JoinTokenFile,
		local: client, credentials: a.credentials, now: time.Now, log: config.Logger,
		withToken: func(t jointoken.Token, ca func(*x509.Certificate)) (kubernetes.Interface, error) {
			return hubWithToken(config, t, ca)
		},
		withCertificate: sync.OnceValues(func() (kubernetes.Interface, error) {
			return hubWithCertificate(config, a.credentials)
		}),
	}
	return a, nil
}

// Run joins the hub if need be and works until ctx ends; it returns when
// everything that it started has ended.
func (a *Agent) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return a.health().run(ctx) })
	group.Go(func() error { return a.probe.run(ctx) })
	group.Go(func() error { return a.work(ctx) })
	group.Go(func() error { return a.serveWebhook(ctx) })
	err := group.Wait()
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// work is what needs an identity.
func (a *Agent) work(ctx context.Context) error {
	if err := a.enrolment.join(ctx); err != nil {
		return err
	}
	incarnation, revision, last, err := a.recall(ctx)
	if err != nil {
		return err
	}
	parts, err := a.assemble(incarnation, revision)
	if err != nil {
		return err
	}
	if last != nil {
		parts.recall(last)
	}
	a.mu.Lock()
	a.sessions, a.tunnel, a.election = parts.sessions, parts.tunnel, parts.election
	a.mu.Unlock()
	// Sessions last: what they bring finds the parts at work.
	group, ctx := errgroup.WithContext(ctx)
	for _, run := range []func(context.Context) error{
		a.memory.run, a.lastGrant.run, a.directory.Run, parts.serveDNS, parts.hall.pledges.Run,
		parts.hall.applier.Run, parts.hall.reporter.Run, parts.hall.effector.Run, parts.router.Run,
		parts.election.run,
		func(ctx context.Context) error {
			return isolation.Run(ctx, isolation.Config{RESTConfig: a.config.RESTConfig, Namespace: a.config.Namespace,
				Active: parts.election.tenure, Log: a.config.Logger})
		},
		func(ctx context.Context) error { return a.enrolment.keep(ctx, parts.election.isActive) },
		a.images.Run, parts.tunnel.Run, parts.sessions.Run,
	} {
		group.Go(func() error { return run(ctx) })
	}
	return group.Wait()
}

// recall waits for the API server: an agent without its memory would obey an
// older hub.
func (a *Agent) recall(ctx context.Context) (incarnation uint64, revision int64, last *agentv1.Grant, err error) {
	for {
		incarnation, revision, err = a.memory.load(ctx)
		if err == nil {
			last, err = a.lastGrant.load(ctx)
		}
		if err == nil {
			err = a.directory.Load(ctx)
		}
		if err == nil || ctx.Err() != nil {
			return incarnation, revision, last, err
		}
		a.config.Logger.Warn("the agent cannot read its saved state from the cluster's API server yet; retrying", "error", err)
		if err := retry.Sleep(ctx, time.Second); err != nil {
			return 0, 0, nil, err
		}
	}
}

type assembled struct {
	hall     *hall
	sessions *session.Sessions
	tunnel   *tunnel.Tunnel
	election *election
	router   *traffic.Router
	// recall takes in the grant of an earlier life.
	recall   func(*agentv1.Grant)
	serveDNS func(context.Context) error
}

// assemble makes the parts and ties them together.
func (a *Agent) assemble(incarnation uint64, revision int64) (*assembled, error) {
	config, log := a.config, a.config.Logger
	hall := &hall{unobservable: a.probe.unobservable, progress: a.credentials.progress, remember: a.lastGrant.granted}
	var sessions *session.Sessions
	var orders *applier.Applier
	router := traffic.New(traffic.Config{
		Cluster: config.Cluster, Namespace: config.Namespace, RESTConfig: config.RESTConfig, Log: log,
		HubCurrent:   func() bool { return time.Now().Before(sessions.Deadline()) },
		SplitChanged: func(namespace string) { orders.RecheckPodUpdates(namespace) },
	})
	election := &election{config: config, local: a.leases, log: log, became: func(active bool) { hall.became(active); router.SetActive(active) }}
	election.renewed.Store(never)
	hall.active = election.isActive
	tunnels, err := tunnel.New(tunnel.Config{
		Dial: config.dialHub, Members: config.Hub, Replica: config.Replica, TLS: a.credentials.clientTLS(), RESTConfig: config.RESTConfig, Logger: log,
		HubHandlers: map[string]http.Handler{images.CheckPath: a.images},
	})
	if err != nil {
		return nil, err
	}
	orders, err = a.newApplier(applier.Seen{Incarnation: incarnation, Revision: revision}, router)
	if err != nil {
		return nil, err
	}
	hall.applier, hall.margin = orders, a.leaseMargins.Observe
	sessions, err = session.New(session.Config{
		Dial: config.dialHub, Members: config.Hub, Told: a.memory.told(), Addresses: func(hubs []string) { tunnels.Follow(hubs); a.setHubs(hubs) },
		RememberMembers: a.memory.rememberMembers,
		Replica:         config.Replica, Version: config.Version, TLS: a.credentials.clientTLS(),
		Incarnation: incarnation, Revision: revision, Remember: a.memory.remember,
		Heartbeat: hall.heartbeat, Receiver: hall, Orders: orders, Directory: a.directory, FollowRoutes: router.Follow, Logger: log,
		Authorities: func(said *agentv1.HubAuthorities) { a.credentials.heed(said) },
	})
	if err != nil {
		return nil, err
	}
	hall.announce = sessions.Announce
	made := &assembled{hall: hall, sessions: sessions, tunnel: tunnels, election: election, router: router}
	if err := a.parts(made); err != nil {
		return nil, err
	}
	return made, nil
}

func (a *Agent) parts(made *assembled) (err error) {
	hall := made.hall
	config, log := a.config, a.config.Logger
	promises, err := pledging.New(pledging.Config{
		Cluster: config.Cluster, Replicas: config.Replicas, Identity: a.credentials,
		Record: pledging.ClusterRecord{Client: a.local, Namespace: config.Namespace}, Tenure: made.election.tenure, Log: log,
	})
	if err != nil {
		return err
	}
	hall.reporter, err = reporter.New(reporter.Config{RESTConfig: config.RESTConfig, Namespace: config.Namespace, Probes: promises.Probes, Logger: log})
	if err != nil {
		return err
	}
	secrets := effector.NewClusterSecrets(a.datasets)
	secrets.MaxAge = 500 * time.Millisecond
	secrets.Offline = func() bool { return a.probe.unobservable() != "" }
	acting, err := effector.New(effector.Config{
		Cluster: config.Cluster, Replica: config.Replica, Listen: config.GuardListen,
		Identity: a.credentials, Certificates: a.enrolment, Secrets: secrets, Hubs: a.knownHubs,
		Drills: drill.NewCenter(a.datasets), Pods: pods.New(a.datasets),
		Sockets: config.Drivers, Namespace: config.Namespace, RESTConfig: config.RESTConfig, Settings: config.DriverSettings,
		Pledges: promises, Serve: promises.Register,
		Active: hall.active, Hurry: made.sessions.Hurry, Log: log,
	})
	if err != nil {
		return err
	}
	promises.UseGuards(acting.GuardPledges())
	hall.pledges, hall.effector, made.recall = promises, acting, acting.Recall
	names := dns.NewFallback(log)
	made.serveDNS = func(ctx context.Context) error { return a.serveDNS(ctx, names) }
	a.directory.OnChange(func(d *agentv1.Directory) {
		promises.SetPeers(d.GetPeers())
		names.Set(d.GetDns())
	})
	return nil
}

// serveDNS only logs a failure, because stopping the agent would endanger the cluster's primaries.
func (a *Agent) serveDNS(ctx context.Context, names *dns.Fallback) error {
	if a.config.DNSListen == "" {
		return nil
	}
	if err := names.Run(ctx, a.config.DNSListen); err != nil {
		a.config.Logger.Error("the agent's fallback DNS server is not running, so names in the hub's DNS zones will not resolve while the hub is down; "+
			"check --listen-dns", "error", err)
	}
	return nil
}

// serveWebhook only logs a failure, for the same reason.
func (a *Agent) serveWebhook(ctx context.Context) error {
	if a.config.WebhookListen == "" {
		return nil
	}
	server := &webhook.Server{Client: a.local, Namespace: a.config.Namespace, Listen: a.config.WebhookListen, Log: a.config.Logger}
	if err := server.Run(ctx); err != nil {
		a.config.Logger.Error("the agent's admission webhook is not running, so the cluster will reject redeployments of protected databases; "+
			"check --listen-webhook", "error", err)
	}
	return nil
}

func (a *Agent) setHubs(hubs []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.hubs = hubs
}

// knownHubs are the members' addresses in use, at first those it was installed with.
func (a *Agent) knownHubs() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.hubs) == 0 {
		return a.config.Hub
	}
	return a.hubs
}

func (a *Agent) health() *health {
	number := func(value func(*session.Sessions, *election) float64) func() float64 {
		return func() float64 {
			a.mu.Lock()
			defer a.mu.Unlock()
			if a.sessions == nil {
				return 0
			}
			return value(a.sessions, a.election)
		}
	}
	return newHealth(a.config.HealthListen, a.ready, a.lacking, a.leaseMargins,
		number(func(s *session.Sessions, _ *election) float64 { return float64(s.Connected()) }),
		number(func(*session.Sessions, *election) float64 { return float64(a.tunnel.Connected()) }),
		number(func(_ *session.Sessions, e *election) float64 {
			if e.isActive() {
				return 1
			}
			return 0
		}),
		number(func(s *session.Sessions, _ *election) float64 {
			if deadline := s.Deadline(); !deadline.IsZero() {
				return time.Until(deadline).Seconds()
			}
			return 0
		}),
	)
}

// ready is nil while the agent has an identity and a session with some member.
func (a *Agent) ready() error {
	if a.credentials.present.Load() == nil {
		return errNoIdentity
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.sessions == nil || a.sessions.Connected() == 0 {
		return fmt.Errorf("the agent is not connected to any of the hub members %q. Check that the hub is running and reachable from this cluster", a.config.Hub)
	}
	return nil
}

// lacking says which hub members an agent that is ready has no session with or no
// tunnel to; empty when it has all. It works without them: what goes through others is
// not touched.
func (a *Agent) lacking() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.sessions == nil {
		return ""
	}
	var parts []string
	for what, missing := range map[string][]string{"control connection to": a.sessions.Missing(), "Kubernetes API tunnel to": a.tunnel.Missing()} {
		if len(missing) > 0 {
			parts = append(parts, fmt.Sprintf("the agent has no %s these hub members: %s", what, strings.Join(missing, ", ")))
		}
	}
	slices.Sort(parts)
	return strings.Join(parts, "; ")
}

func (a *Agent) newApplier(seen applier.Seen, router *traffic.Router) (*applier.Applier, error) {
	made, err := applier.New(applier.Config{
		RESTConfig: a.config.RESTConfig, Namespace: a.config.Namespace, Seen: seen, Routes: router.SplitStatus, Log: a.config.Logger,
		SealKey: (&sealKey{secrets: a.local.CoreV1().Secrets(a.config.Namespace)}).get,
	})
	// The applier's word: store revisions in grants run ahead of desired state.
	a.memory.seen = func() (uint64, int64) { seen := made.Seen(); return seen.Incarnation, seen.Revision }
	return made, err
}
