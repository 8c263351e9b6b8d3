package pledging

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"tripod.dev/tripod/internal/retry"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// probeRounds is how often the pledgers of a healthy primary are asked for nothing,
// to know beforehand that they would answer: every ten ticks.
const probeRounds = 20

// Pledges are those that one replica of the agent asks for and gives. Its methods
// are safe for concurrent use; Run is called once.
type Pledges struct {
	config  Config
	asker   *asker
	pledger *pledger
	peers   *peers
	prober  *prober
}

// New starts nothing.
func New(config Config) (*Pledges, error) {
	config = config.withDefaults()
	if err := config.Validate(); err != nil {
		return nil, err
	}
	p := &Pledges{config: config, asker: newAsker(config), pledger: newPledger(config), peers: newPeers(config), prober: &prober{config: config}}
	p.asker.discovered = p.prober.address
	return p, nil
}

// Register adds the service for other agents to a server whose clients show a
// certificate of the hub's CA.
func (p *Pledges) Register(server grpc.ServiceRegistrar) {
	agentv1.RegisterPledgesServer(server, &service{config: p.config, pledger: p.pledger, peers: p.peers})
}

// Run asks and keeps the record until ctx ends.
func (p *Pledges) Run(ctx context.Context) error {
	defer p.peers.close()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return p.pledger.run(ctx) })
	group.Go(func() error { return p.rounds(ctx) })
	return group.Wait()
}

// SetActive takes this replica's part. When it has returned false this replica
// gives no pledge any more.
func (p *Pledges) SetActive(active bool) { p.pledger.setActive(active) }

// Granted takes in a grant whose lease ends in remaining. It replaces what an
// earlier one said; the caller keeps their order.
func (p *Pledges) Granted(g *agentv1.Grant, remaining time.Duration) {
	p.pledger.granted(g)
	p.asker.granted(g, remaining)
}

// SetPeers replaces the agents that are probed. Their addresses are also used for pledges,
// unless a grant names an address.
func (p *Pledges) SetPeers(peers []*agentv1.PeerAgent) { p.prober.setPeers(peers) }

// Probes returns the latest result for each peer that has one, sorted by cluster.
func (p *Pledges) Probes() []*agentv1.PeerProbe { return p.prober.results() }

// Saw takes in an epoch that a guard's volume holds.
func (p *Pledges) Saw(dataset *agentv1.DatasetKey, epoch int64) {
	p.pledger.saw(keyOf(dataset), epoch)
}

// Kept is for how much longer pledges keep the primary role at epoch that the
// newest grant names, for a copy that surely waits for waits; 0 if they do not. It
// is good only for a proof that answers a question which was asked no later than
// the waits were looked at.
func (p *Pledges) Kept(dataset *agentv1.DatasetKey, epoch int64, waits []string) time.Duration {
	return p.asker.kept(keyOf(dataset), epoch, waits)
}

// Yield returns when this cluster may accept a promotion at epoch, or acknowledge
// one elsewhere: the epoch is durable here and every pledge for an older one is
// over. A replica that is not the active one needs the dataset's guard for that.
func (p *Pledges) Yield(ctx context.Context, incarnation uint64, dataset *agentv1.DatasetKey, epoch int64) error {
	return p.pledger.withhold(ctx, &agentv1.PledgedRole{Dataset: dataset, Incarnation: incarnation, Epoch: epoch})
}

// Pledgers are whose pledge a primary of this cluster needs, and those of them
// that did not answer when they were last asked.
func (p *Pledges) Pledgers(dataset *agentv1.DatasetKey) (needed, missing []string) {
	needed, missing, _ = p.asker.pledgers(keyOf(dataset))
	return needed, missing
}

// rounds asks each half tick what is due, as pledge.Collector wants it. A pledger that does not answer holds up no
// other, and a question that is still open is not waited for.
func (p *Pledges) rounds(ctx context.Context) error {
	var asking sync.WaitGroup
	defer asking.Wait()
	said := map[string]string{}
	for round := 0; ; round++ {
		p.probe(ctx, &asking)
		wanted := p.asker.endpoints()
		p.prober.addEndpoints(wanted)
		p.peers.only(wanted)
		p.ask(ctx, p.asker.due(round%probeRounds == 0), &asking)
		said = p.report(said)
		if err := retry.Sleep(ctx, retry.UntilTick(min(p.config.Lease.Tick, p.asker.tick())/2)); err != nil {
			return err
		}
	}
}

func (p *Pledges) ask(ctx context.Context, questions []question, asking *sync.WaitGroup) {
	for _, q := range questions {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, 2*p.config.Lease.Tick)
			defer cancel()
			response, err := p.peers.ask(ctx, q.cluster, q.address, q.request)
			if ctx.Err() != context.Canceled {
				p.asker.answered(q, response, err)
			}
		})
	}
}

func (p *Pledges) probe(ctx context.Context, asking *sync.WaitGroup) {
	for _, target := range p.prober.due() {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, probeTimeoutTicks*p.config.Lease.Tick)
			defer cancel()
			_, err := p.peers.ask(ctx, target.cluster, target.address, &agentv1.PledgeRequest{})
			p.prober.finished(target, err)
		})
	}
}

// report logs what has changed of who does not pledge.
func (p *Pledges) report(said map[string]string) map[string]string {
	now := p.asker.reasons()
	for who, why := range now {
		if said[who] == "" {
			p.config.Log.Warn("the primary would stop accepting writes during a hub outage, "+
				"because a standby cluster has not agreed to let it run without the hub (failsafe mode)", "role", who, "reason", why)
		}
	}
	for who := range said {
		if now[who] == "" {
			p.config.Log.Info("the standby cluster again agrees to let the primary run without the hub (failsafe mode)", "role", who)
		}
	}
	return now
}
