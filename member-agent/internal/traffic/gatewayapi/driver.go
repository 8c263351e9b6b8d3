// Package gatewayapi is the traffic driver Gateway. In each cluster it renders a GlobalService into an entry route,
// which divides the requests of clients among clusters, and a peer route, which passes the requests of other gateways
// to the local backend. docs/gateway-api.md describes the objects and the proof.
package gatewayapi

import (
	"cmp"
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/member-agent/internal/traffic/certificates"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/peerhealth"
	"tripod.dev/tripod/member-agent/internal/traffic/poll"
	"tripod.dev/tripod/member-agent/internal/traffic/proof"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// removalTimeout limits how long a gateway pod that the agent cannot reach delays the deletion of backends.
const removalTimeout = 30 * time.Second

// Driver implements reconcile.Driver.
type Driver struct {
	prover *proof.Prover
	// backendProver has its own limit of concurrent probes, so that an application that hangs delays no route's proof.
	backendProver *proof.Prover
	certificates  certificates.Poller
	health        *poll.Group[peerTarget, peerhealth.Health]
	mutualTLS     *poll.Group[peerTarget, listenerCheck]
	// states maps a route's key to its *routeState.
	states sync.Map
}

// routeState is what the driver remembers between the passes of one route.
type routeState struct {
	// addresses were last reported. The hub's copy can be older.
	addresses []string
	// loadedAt is the time from which the gateway pods count as having the backend of a peer cluster.
	loadedAt      map[string]time.Time
	removingSince time.Time
	preloading    httproute.ChangeTimer
	copy          copyState
	// loadedLimiters are the limiters that every gateway pod has.
	loadedLimiters []types.UID
}

// update is one pass, with the objects that all its steps need.
type update struct {
	*reconcile.Pass
	driver  *Driver
	state   *routeState
	gateway *gateway
	backend localBackend
	// entryServed means that every gateway pod has the entry route of this pass.
	entryServed bool
}

// New returns a Driver. The caller must call Run.
func New() *Driver {
	d := &Driver{prover: proof.New(), backendProver: proof.New(), certificates: certificates.NewPoller("create it, as docs/gateway-api.md describes")}
	d.health, d.mutualTLS = peerhealth.New(d.checkPeer), poll.New(time.Second, d.newListenerCheck)
	return d
}

// Run runs probes and health checks until ctx ends.
func (d *Driver) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, run := range []func(context.Context) error{d.prover.Run, d.backendProver.Run, d.certificates.Run, d.health.Run, d.mutualTLS.Run} {
		group.Go(func() error { return run(ctx) })
	}
	return group.Wait()
}

func (d *Driver) newUpdate(p *reconcile.Pass) *update {
	state, _ := d.states.LoadOrStore(p.Key, &routeState{addresses: p.Status.Addresses})
	return &update{Pass: p, driver: d, state: state.(*routeState)}
}

// requeue returns a callback that does not keep the update's objects in memory.
func (u *update) requeue() func() {
	pass := u.Pass
	return func() { pass.Requeue(0) }
}

// Apply implements reconcile.Driver. Once the Gateway is known, every step runs even if another one fails,
// so that no problem with a certificate, the backend or the peer route keeps the entry route from following a failover.
func (d *Driver) Apply(ctx context.Context, p *reconcile.Pass) (err error) {
	u := d.newUpdate(p)
	p.Status.Addresses, u.state.removingSince = u.state.addresses, time.Time{}
	if u.gateway, err = readGateway(ctx, p); err != nil {
		return err
	}
	if u.backend, err = u.applyBackend(ctx); err != nil {
		return err
	}
	p.Status.BackendReady = u.backend.ready
	listeners, listenerErr := u.gateway.clientListeners(p.Service)
	certificateErr := u.checkCertificates(listeners)
	peers, peersErr := u.applyPeerBackends(ctx)
	entryErr := listenerErr
	if listenerErr == nil {
		entryErr = u.applyEntryRoute(ctx, listeners, peers)
	} else if pool := u.backend.split.Preload; pool != "" { // Only the peer route can use the pool.
		p.Split.Preloaded = u.state.preloading.Elapsed(p, pool, loadTimeout)
	}
	peerErr, conflictErr, copyErr := u.applyPeerRoute(ctx), u.checkBackendConflicts(ctx, peers), u.proveCopy(ctx, listeners)
	if err := reconcile.MostSevere(certificateErr, u.backend.problem, peersErr, entryErr, peerErr, conflictErr, copyErr); err != nil {
		return p.PrunePools(ctx, err)
	}
	return cmp.Or(pruneRoutes(ctx, p), pruneBackends(ctx, p))
}

// Remove implements reconcile.Driver. It deletes the backends after the gateway pods have dropped the entry route.
func (d *Driver) Remove(ctx context.Context, p *reconcile.Pass) error {
	if err := pruneRoutes(ctx, p); err != nil {
		return err
	}
	u := d.newUpdate(p)
	u.state.loadedAt, u.state.addresses = nil, nil
	if u.state.removingSince.IsZero() {
		u.state.removingSince = time.Now()
	}
	if err := u.proveRemoved(ctx); err != nil && time.Since(u.state.removingSince) < removalTimeout {
		return err
	}
	return pruneBackends(ctx, p)
}

// Forget stops the background work of a route that has been removed.
func (d *Driver) Forget(key string) {
	for _, role := range []string{entryRole, peerRole, keysRole, peerKeysRole, preloadRole} {
		d.prover.Forget(key + "/" + role)
	}
	d.backendProver.Forget(key)
	d.health.Forget(key)
	d.mutualTLS.Forget(key)
	d.certificates.Forget(key)
	d.states.Delete(key)
}

func pruneRoutes(ctx context.Context, p *reconcile.Pass) error {
	return p.Prune(ctx, reconcile.Empty(httpRouteKind), reconcile.Empty(grpcRouteKind))
}
