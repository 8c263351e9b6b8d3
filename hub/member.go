package hub

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/component-base/metrics/legacyregistry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/automation/entrance"
	"tripod.dev/tripod/failover/lease"
	"tripod.dev/tripod/hub/access"
	"tripod.dev/tripod/hub/apiserver"
	"tripod.dev/tripod/hub/audit"
	"tripod.dev/tripod/hub/console"
	"tripod.dev/tripod/hub/encryption"
	"tripod.dev/tripod/hub/fleetstate"
	"tripod.dev/tripod/hub/gateway"
	"tripod.dev/tripod/hub/identity"
	"tripod.dev/tripod/hub/internal/carotation"
	"tripod.dev/tripod/hub/internal/directory"
	"tripod.dev/tripod/hub/internal/restore"
	"tripod.dev/tripod/hub/reach"
	"tripod.dev/tripod/hub/session"
	hubstore "tripod.dev/tripod/hub/store"
	"tripod.dev/tripod/hub/store/etcdapi"
	"tripod.dev/tripod/hub/store/member"
	"tripod.dev/tripod/hub/term"
	"tripod.dev/tripod/hub/terminal"
	"tripod.dev/tripod/internal/controller/clustercache"
	"tripod.dev/tripod/internal/filelock"
)

// Version of this build; the linker sets it for a release.
var Version = "dev"

// ErrStartAgain is matched by the error of Run when the member is to be made anew at
// once, with the same configuration: its data are not to be used any more, and the other
// members fill it again.
var ErrStartAgain = hubstore.ErrStartAgain

// Member is one hub member. New creates it, and Run runs it once.
//
// It is built in layers, each of which owns some components and can reach only the layers below it: environment, keys,
// replica, endpoints and controllers. Member itself owns what users connect to, which needs them all.
type Member struct {
	controllers
	routes    *gateway.Routes
	logTail   logBuffer
	terminals *terminal.Terminals
	entrance  *entrance.Entrance
	console   *console.Console
	rules     *access.Rules
	regions   regions
}

// environment is the configuration, and what the process provides.
type environment struct {
	config Config
	logger *slog.Logger
	clock  fleetstate.Clock
	lease  lease.Config
	// metrics is what the API server exposes under /metrics.
	metrics prometheus.Registerer
	// lock keeps other processes out of the data directory.
	lock *filelock.Lock
}

// keys has the member's certificates, and the keys that encrypt its data.
type keys struct {
	environment
	identity *identity.Identity
	box      *encryption.Box
}

// replica is the member's part of the replicated store, and what it observes of the fleet.
type replica struct {
	keys
	store        *hubstore.Store
	etcd         *etcdapi.Server
	autopilot    *member.Autopilot
	defragmenter *member.Defragmenter
	seal         *restore.Seal
	caRotation   *carotation.Rotation
	senses       senses
}

// endpoints has the Kubernetes API with its audit log, and the connections to agents and clusters.
type endpoints struct {
	replica
	audit     *audit.Log
	apiserver *apiserver.Server
	client    client.Client
	sessions  *session.Server
	clusters  *clustercache.Cache
	limits    reach.Limits
}

// controllers has the features that work through the API, on every member or on the leader.
type controllers struct {
	endpoints
	services   services
	directory  *directory.Publisher
	runner     *term.Runner
	monitoring monitoring
}

// New puts a member together. It blocks until this member has an identity: on a
// new hub, until the bootstrap member answers. Nothing else is waited for.
func New(ctx context.Context, config Config, logger *slog.Logger) (*Member, error) {
	return newMember(ctx, config, logger, legacyregistry.Registerer())
}

func newMember(ctx context.Context, config Config, logger *slog.Logger, metrics prometheus.Registerer) (*Member, error) {
	config = config.withDefaults()
	if err := config.Validate(); err != nil {
		return nil, err
	}
	m := &Member{}
	m.environment = environment{config: config, clock: fleetstate.Monotonic(), lease: config.leaseTiming(), metrics: metrics}
	m.clusters = clustercache.New(m.dialCluster)
	m.logger = slog.New(slog.NewMultiHandler(logger.Handler(), slog.NewTextHandler(&m.logTail, nil)))
	apiserver.RouteUpstreamLogs(m.logger)
	if err := m.lease.Validate(); err != nil {
		return nil, err
	}
	for _, step := range []struct {
		name string // empty if the step's errors name their own subject
		do   func(context.Context) error
	}{
		// 0. A place of our own.
		{"data directory", m.openDataFolder},
		// 1. Who we are: nothing is said or heard without a certificate.
		{"", m.openIdentity},
		{"", m.openEncryption},
		// 2. What we know: the replicated store, and the clocks that watch leases.
		{"", m.recoverFromRegionLoss},
		{"hub's database", m.openStore},
		// 3. What we perceive: committed state, vantages, observations, the view.
		{"cluster state tracking", m.openSenses},
		{"CA rotation", m.openCARotation},
		// 4. What is remembered of every request.
		{"audit log", m.openAudit},
		{"monitoring", m.openMonitoring},
		// 5. The Kubernetes API with the gateway in it.
		{"automation API", m.openEntrance},
		{"console", m.openConsole},
		{"API server", m.openAPIServer},
		// 6. What every member does with the API: catalog, desired state, DNS, rules of access.
		{"services", m.openServices},
		{"rules", m.openRules},
		{"terminals", m.openTerminals},
		// 7. The agents' door.
		{"server for agents", m.openSessions},
		// 8. What only the leader does.
		{"leader's controllers", m.openLeaderWork},
	} {
		if err := step.do(ctx); err != nil {
			err = remedy(err, m.config.self())
			if step.name != "" {
				err = fmt.Errorf("cannot set up the %s: %w", step.name, err)
			}
			return nil, err
		}
	}
	return m, nil
}

// Run serves until ctx ends or a part fails. The parts stop in the reverse of
// this order: leader work before the API it writes to, the API before its store.
func (m *Member) Run(ctx context.Context) error {
	parts := []part{
		{"store", m.store.Run},
		{"etcd API", m.etcd.Run},
		{"identity", m.identity.Run},
		{"authorities", m.caRotation.Follow},
		{"autopilot", m.autopilot.Run},
		{"defragmenter", m.defragmenter.Run},
		{"seal", m.seal.Run},
		{"traces", m.monitoring.tracer.Run},
		{"view", m.senses.view.Run},
		{"gateway", m.routes.Run},
		{"API server", m.apiserver.Run},
		{"agents' directory", m.directory.Run},
		{"agents' routes", m.whenServed(m.services.routes.Run)},
		{"sessions", m.sessions.Run},
		{"region loss", m.regions.Run},
		{"terminals", m.whenServed(m.terminals.Run)},
		{"automation API", m.whenServed(m.entrance.Run)},
	}
	parts = append(parts, m.services.parts(m)...)
	parts = append(parts, part{"leader work", m.runner.Run}, part{"audit heads", m.whenServed(m.publishAudit)}, part{"announcement", m.whenServed(m.announce)})
	defer func() { _ = m.lock.Close() }() // nothing is written to it
	defer m.routes.Close()
	defer m.clusters.Close()
	m.logger.Info("hub member is starting", "member", m.config.Name, "version", Version)
	if err := runParts(ctx, parts, m.logger); err != nil {
		return remedy(err, m.config.self())
	}
	return nil
}

// announce tells the operator that this member serves everything.
func (m *replica) announce(ctx context.Context) error {
	m.logger.Info("hub member is ready", "member", m.config.Name, "leader", m.store.Leadership().Leader,
		"kubeconfig", m.identity.Files().AdminKubeconfig)
	<-ctx.Done()
	return ctx.Err()
}
