package pledging

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"tripod.dev/tripod/failover/pledge"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// errInactive is what a replica that is not the active one answers.
var errInactive = errors.New("this replica of the agent is not the active one")

// named is what the newest grant says of one dataset of this cluster.
type named struct {
	incarnation uint64
	epoch       int64
	primary     string
	peers       []string
}

// pledger is the side that promises. It is safe for concurrent use.
type pledger struct {
	config Config
	guards Guards // or nil
	// storing is held during a write of the record.
	storing chan struct{}

	mu      sync.Mutex
	wanted  bool // this replica is the active one, as far as it was told
	terms   int  // counts the times that it became active
	book    *pledge.Book
	longest time.Duration // that the book pledges for
	durable Promises      // stored
	// What the hub has said since this process started; it outlives a book.
	incarnation uint64
	seen        Promises
	grant       map[string]named // nil before the first grant, of this life or an earlier one
	wake        chan struct{}    // there is something to store
	// guardPledges is true if, according to the newest grant, no replica of the agent pledges without the guard.
	guardPledges bool
}

func newPledger(c Config) *pledger {
	return &pledger{config: c, seen: Promises{Epochs: map[string]int64{}, TTL: c.Lease.TTL}, wake: make(chan struct{}, 1), storing: make(chan struct{}, 1)}
}

func keyOf(d *agentv1.DatasetKey) string { return d.GetNamespace() + "/" + d.GetName() }

func (p *pledger) touch() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// setActive takes this replica's part. After it has returned false no pledge is
// given; after true, none before the record was read.
func (p *pledger) setActive(active bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if active == p.wanted {
		return
	}
	p.wanted, p.book = active, nil
	p.terms++
	p.touch()
}

// run reads the record when this replica has become active, and stores what was
// seen since, until ctx ends.
func (p *pledger) run(ctx context.Context) error {
	for {
		if err := p.open(ctx); err != nil && ctx.Err() == nil {
			p.config.Log.Warn("cannot access the agent's saved failsafe state, "+
				"so this cluster cannot help primaries in other clusters keep running during a hub outage", "error", err)
		}
		retry := time.NewTimer(p.config.Lease.Tick)
		select {
		case <-ctx.Done():
			retry.Stop()
			return ctx.Err()
		case <-p.wake:
		case <-retry.C:
		}
		retry.Stop()
	}
}

// open begins the book of a replica that has just become active, and stores what
// it has learnt since. It does nothing when there is nothing to do.
func (p *pledger) open(ctx context.Context) error {
	p.mu.Lock()
	term, begun, wanted := p.terms, p.book != nil, p.wanted
	_, unstored := p.durable.with(p.seen)
	p.mu.Unlock()
	if !wanted || begun && !unstored {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, p.config.Lease.TTL)
	defer cancel()
	if err := p.store(ctx, func() bool { return false }); err != nil { // a new term must also read the record
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.terms == term && !begun {
		p.beginLocked()
	}
	return nil
}

// store merges everything that this replica has seen into the record, unless doneLocked is true. One write is in progress
// at a time, and serves all callers that were waiting for it. So a thousand promotions need a few writes without conflicts.
func (p *pledger) store(ctx context.Context, doneLocked func() bool) error {
	done := func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return doneLocked()
	}
	if done() {
		return nil
	}
	select {
	case p.storing <- struct{}{}:
		defer func() { <-p.storing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if done() {
		return nil
	}
	p.mu.Lock()
	seen, _ := Promises{}.with(p.seen) // a copy
	p.mu.Unlock()
	all, err := p.config.Record.Keep(ctx, seen)
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.durable = all
	return nil
}

// beginLocked counts a pledge from now: what the replica before this one has
// promised is not known.
func (p *pledger) beginLocked() {
	all, _ := p.durable.with(p.seen)
	times := p.config.Lease
	times.TTL = all.TTL
	p.longest = times.TTL
	p.book = pledge.NewBook(times, p.config.Clock())
	p.book.Granted(p.incarnation)
	for dataset, epoch := range all.Epochs {
		p.book.Saw(dataset, epoch)
	}
	p.config.Log.Info("this agent replica can now help primaries in other clusters keep running during a hub outage (failsafe mode)",
		"datasets", len(p.grant), "ttl", times.TTL)
}

// granted takes in what the hub gives this cluster, now or in an earlier life of
// the agent.
func (p *pledger) granted(g *agentv1.Grant) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.incarnation = max(p.incarnation, g.GetIncarnation())
	p.seen.TTL = max(p.seen.TTL, time.Duration(g.GetTtlMillis())*time.Millisecond)
	p.grant, p.guardPledges = map[string]named{}, g.GetGuardPledges()
	restart := p.seen.TTL > p.longest // a pledge is longer than the start was counted for
	for _, role := range g.GetRoles() {
		dataset, owner := keyOf(role.GetDataset()), Owner{UID: role.GetUid(), Incarnation: g.GetIncarnation(), Revision: g.GetRevision()}
		replaced := owner.replaces(p.seen.Owners[dataset]) || owner.replaces(p.durable.Owners[dataset])
		if p.seen.assign(dataset, owner) && replaced { // the book has the epoch of a deleted Dataset
			restart = true
		}
		n := named{incarnation: g.GetIncarnation(), epoch: role.GetEpoch(), primary: role.GetPrimary()}
		for _, peer := range role.GetPeers() {
			n.peers = append(n.peers, peer.GetCluster())
		}
		p.grant[dataset] = n
		p.sawLocked(dataset, role.GetEpoch())
	}
	if p.book != nil && restart {
		p.book = nil
		p.terms++
	}
	if p.book != nil {
		p.book.Granted(p.incarnation)
	}
	p.touch()
}

// saw takes in an epoch that a directive or a guard's volume names.
func (p *pledger) saw(dataset string, epoch int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sawLocked(dataset, epoch)
}

func (p *pledger) sawLocked(dataset string, epoch int64) {
	p.seen.Epochs[dataset] = max(p.seen.Epochs[dataset], epoch)
	if p.book != nil {
		p.book.Saw(dataset, epoch)
	}
}

// answer gives pledges to the agent of cluster, or says why not. It fails when
// this replica is not the active one.
func (p *pledger) answer(cluster string, request *agentv1.PledgeRequest) (*agentv1.PledgeResponse, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// Tenure is looked at after the lock is taken and before the time is: a process
	// that stops in between has promised nothing, or before the next one begins.
	if p.book == nil || !p.config.Tenure() {
		return nil, errInactive
	}
	response := &agentv1.PledgeResponse{}
	for _, role := range request.GetRoles() {
		reason := p.refusalLocked(cluster, role)
		if reason == "" {
			r := pledge.Request{Incarnation: role.GetIncarnation(), Epoch: role.GetEpoch(), For: time.Duration(request.GetTtlMillis()) * time.Millisecond}
			if verdict := p.book.Ask(keyOf(role.GetDataset()), r, p.config.Clock()); verdict != pledge.Pledged {
				reason = verdict.String()
			}
		}
		response.Answers = append(response.Answers, &agentv1.PledgeAnswer{Pledged: reason == "", Reason: reason})
	}
	return response, nil
}

// refusalLocked is why cluster cannot hold the role that it asks for, as far as
// the newest grant of this cluster tells.
func (p *pledger) refusalLocked(cluster string, role *agentv1.PledgedRole) string {
	n, ok := p.grant[keyOf(role.GetDataset())]
	switch {
	case !ok:
		return "the standby cluster has no replica of the dataset"
	case !slices.Contains(n.peers, cluster):
		return "according to the standby, " + cluster + " has no replica of the dataset"
	case role.GetIncarnation() == n.incarnation && role.GetEpoch() == n.epoch && n.primary != "" && n.primary != cluster:
		return fmt.Sprintf("according to the standby, cluster %s has the dataset's current primary", n.primary)
	}
	return ""
}

// yield returns when this cluster may take part in epoch of a dataset, as its
// primary or by acknowledging another's: the epoch is durable here, and every
// pledge for an older one is over. From the call on none is given any more.
func (p *pledger) yield(ctx context.Context, incarnation uint64, dataset string, epoch int64) error {
	p.mu.Lock()
	term, book := p.terms, p.book
	if book == nil {
		p.mu.Unlock()
		return fmt.Errorf("dataset %s: %w. Try again after the agent's leader election", dataset, errInactive)
	}
	p.incarnation = max(p.incarnation, incarnation)
	book.Granted(incarnation)
	p.sawLocked(dataset, epoch)
	p.mu.Unlock()
	durable := func() bool {
		return p.durable.Epochs[dataset] >= epoch && !p.seen.Owners[dataset].replaces(p.durable.Owners[dataset])
	}
	if err := p.store(ctx, durable); err != nil {
		return fmt.Errorf("dataset %s: the agent cannot save the change of primary (failover epoch %d) in its ConfigMap: %w", dataset, epoch, err)
	}
	for {
		free, err := p.free(term, dataset)
		if err != nil || free <= 0 {
			return err
		}
		if err := awaitPledges(ctx, dataset, free); err != nil {
			return err
		}
	}
}

// awaitPledges waits for pledges that end after remaining.
func awaitPledges(ctx context.Context, dataset string, remaining time.Duration) error {
	select {
	case <-time.After(remaining):
		return nil
	case <-ctx.Done():
		return fmt.Errorf("dataset %s: this standby cannot be promoted for another %v, "+
			"because the former primary may still accept writes until then (failsafe mode): %w",
			dataset, remaining.Round(time.Millisecond), ctx.Err())
	}
}

// free is how long until every pledge given is over. Tenure is looked at after the
// epoch was stored: whoever becomes active later reads it.
func (p *pledger) free(term int, dataset string) (time.Duration, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.terms != term || p.book == nil || !p.config.Tenure() {
		return 0, fmt.Errorf("dataset %s: %w any more", dataset, errInactive)
	}
	return p.book.FreeAt(dataset) - p.config.Clock(), nil
}
