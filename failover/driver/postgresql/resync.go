package postgresql

import (
	"context"
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/postgresql/wal"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// attachGrace is how long a replica that was started may take to receive.
const attachGrace = 3 * time.Second

// Resync makes this copy a replica of the call's primary: it asks the source,
// stops this copy, measures, decides, and only then changes anything.
func (d *Driver) Resync(ctx context.Context, c driver.Call, discard bool) (_ driver.Resynced, err error) {
	defer func() { d.noteOutcome(ctx, c.Dataset, err) }()
	g, err := d.beginIdle(ctx, c)
	if err != nil {
		return driver.Resynced{}, err
	}
	if c.Primary == "" || c.Primary == c.Dataset.Cluster || c.PrimaryAddress == "" {
		return driver.Resynced{}, fmt.Errorf("dataset %s: cannot set up replication, "+
			"because the hub's request lacks the name or address of a primary in another cluster (cluster %q, address %q): %w",
			c.Dataset.Key(), c.Primary, c.PrimaryAddress, driver.ErrRefused)
	}
	if o, well, err := d.followsAlready(ctx, &g); err != nil || well {
		return driver.Resynced{Method: driver.MethodNone, Observation: o}, err
	}
	own := d.lineage().ownOrigins(ctx, &g)
	src, err := d.haltBeside(ctx, &g)
	if err != nil {
		return driver.Resynced{}, err
	}
	found, err := g.measure(ctx, src.facts)
	if err != nil {
		return driver.Resynced{}, err
	}
	kin, err := d.lineage().kinship(ctx, c, found)
	if err != nil {
		return driver.Resynced{}, err
	}
	rewritten, err := d.lineage().rewritten(ctx, &g, found)
	if err != nil {
		return driver.Resynced{}, err
	}
	result := driver.Resynced{Divergence: divergence(found)}
	result.Divergence.Measured = result.Divergence.Measured && !rewritten
	evidence := gather(g.Status, own, found, src, c, discard)
	evidence.kin, evidence.rewritten = kin, rewritten
	chosen := decide(evidence)
	if chosen.refusal != "" {
		diverged := &driver.Diverged{Dataset: c.Dataset.Key(), Divergence: result.Divergence, Reason: chosen.refusal}
		d.record(c.Dataset.Key(), func(r *record) { r.diverged = diverged })
		result.Observation = d.Observe(ctx, c.Dataset)
		return result, diverged
	}
	d.record(c.Dataset.Key(), func(r *record) { r.diverged, r.account = nil, account(chosen, result.Divergence, c.Primary) })
	if chosen.method == driver.MethodRewind {
		if err := d.lineage().checkpointSource(ctx, c); err != nil {
			return result, err
		}
	}
	if result.Method, err = g.apply(ctx, chosen, src.facts); err != nil {
		return result, err
	}
	result.Observation, err = d.attach(ctx, &g, src.facts.GetOrigins())
	return result, err
}

// followsAlready is true for a replica that needs no stop. A receiver that lost its primary
// for a moment connects again by itself, and a stop of a synchronous standby would hold up
// every write. A stop during a replay would make that replay begin anew.
func (d *Driver) followsAlready(ctx context.Context, g *guarded) (o driver.Observation, well bool, err error) {
	if !follows(g.Status, g.Call.PrimaryAddress) || g.Status.GetSettings().GetBelowPrimary() {
		return o, false, nil
	}
	o, replaying := d.awaitStream(ctx, g.Call.Dataset)
	for replaying && ctx.Err() == nil {
		o, replaying = d.awaitStream(ctx, g.Call.Dataset)
	}
	if o.State != driver.StateStreaming && o.State != driver.StateCatchingUp {
		return o, false, ctx.Err()
	}
	origins, err := d.lineage().sharedOrigins(ctx, g)
	if err == nil && origins != nil {
		err = g.note(ctx, origins)
	}
	return o, origins != nil, err
}

// follows is true for a replica that was told to follow address.
func follows(s *agentv1.GuardStatus, address string) bool {
	return s.GetMode() == agentv1.DatabaseMode_DATABASE_MODE_REPLICA && s.GetFollows() == address
}

// haltBeside stops this copy and returns the source to measure it against. The source is asked
// first, so that no copy is stopped for a primary that cannot be followed. A replica receives
// until it stops, also through another replica, and would seem ahead of that first answer.
func (d *Driver) haltBeside(ctx context.Context, g *guarded) (source, error) {
	src, err := d.lineage().provenSource(ctx, g.Call)
	if err != nil {
		return src, err
	}
	received := g.Status.GetMode() == agentv1.DatabaseMode_DATABASE_MODE_REPLICA
	if err := g.halt(ctx); err != nil || !received {
		return src, err
	}
	return d.lineage().provenSource(ctx, g.Call)
}

// halt stops what runs. A former primary is killed: stopping it in order would
// let it write on.
func (g *guarded) halt(ctx context.Context) error {
	var err error
	switch g.Status.GetMode() {
	case agentv1.DatabaseMode_DATABASE_MODE_PRIMARY:
		err = g.Fence(ctx)
	case agentv1.DatabaseMode_DATABASE_MODE_REPLICA:
		_, err = g.Do(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_Stop{Stop: &agentv1.StopDatabase{}}})
	}
	return err
}

func (g *guarded) measure(ctx context.Context, facts *agentv1.SourceFacts) (*agentv1.Divergence, error) {
	if !g.Status.GetFormed() {
		return &agentv1.Divergence{Measured: true, Empty: true}, nil
	}
	if g.Status.GetTorn() {
		return &agentv1.Divergence{}, nil
	}
	r, err := g.Do(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_Measure{Measure: &agentv1.MeasureDivergence{Source: facts}}})
	return r.GetDivergence(), err
}

func gather(s *agentv1.GuardStatus, own map[int64]string, found *agentv1.Divergence, src source, c driver.Call, discard bool) evidence {
	e := evidence{cluster: c.Dataset.Cluster, status: s, found: found, source: c.Primary, epoch: c.Epoch, timeline: src.history.Current,
		own: own, theirs: src.facts.GetOrigins(),
		begun: src.lineage[found.GetEndTimeline()].cluster, oldest: src.oldest, discard: discard, answers: src.told(s)}
	if o, ok := src.lineage[src.history.Next(found.GetForkTimeline())]; ok {
		e.promoter, e.promoted, e.lossless = o.cluster, o.epoch, slices.Contains(c.LosslessEpochs, o.epoch)
	}
	return e
}

// account says what will be taken back, and what that may lose.
func account(chosen choice, found driver.Divergence, primary string) string {
	if found.Bytes == 0 {
		return ""
	}
	why := "none of these transactions can have been acknowledged to a client"
	switch {
	case chosen.keepAside:
		why = "the loss of these transactions was approved"
	case found.Commits == 0:
		return fmt.Sprintf("the replica had %d bytes of WAL after position %s that the primary in cluster %s does not have. "+
			"That WAL contains no committed transaction, so Tripod moves it to tripod/aside on the replica's volume", found.Bytes, found.Fork, primary)
	}
	return fmt.Sprintf("the replica had %d transactions (%d bytes) after position %s that the primary in cluster %s does not have. "+
		"Tripod removes them from the database, because %s. For inspection, they are saved in tripod/aside on the replica's volume",
		found.Commits, found.Bytes, found.Fork, primary, why)
}

func divergence(found *agentv1.Divergence) driver.Divergence {
	return driver.Divergence{Measured: found.GetMeasured() && !found.GetForeign(), Fork: found.GetForkPosition(),
		Bytes: found.GetBytes(), Commits: found.GetCommits()}
}

// apply does what was chosen. A rewind that cannot be done, because the log it
// needs is gone, becomes a copy: what it would discard is aside already.
func (g *guarded) apply(ctx context.Context, chosen choice, facts *agentv1.SourceFacts) (driver.Method, error) {
	switch chosen.method {
	case driver.MethodRewind:
		_, err := g.Do(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_Rewind{Rewind: &agentv1.RewindCopy{Source: facts}}})
		if err == nil || isRefusal(err) || !g.Status.GetTorn() {
			return driver.MethodRewind, err
		}
		return driver.MethodCopy, g.copy(ctx, facts, false)
	case driver.MethodCopy:
		return driver.MethodCopy, g.copy(ctx, facts, chosen.keepAside)
	}
	return chosen.method, nil
}

func (g *guarded) copy(ctx context.Context, facts *agentv1.SourceFacts, keepAside bool) error {
	_, err := g.Do(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_Copy{Copy: &agentv1.FreshCopy{Source: facts, KeepAside: keepAside}}})
	return err
}

// attach starts the copy as replica and waits a little for the log to flow.
func (d *Driver) attach(ctx context.Context, g *guarded, origins map[int64]string) (driver.Observation, error) {
	if err := g.follow(ctx, origins); err != nil {
		return driver.Observation{}, err
	}
	o, _ := d.awaitStream(ctx, g.Call.Dataset)
	return o, nil
}

// follow has the copy run as a replica of the call's primary, whose origins its volume
// remembers from then on.
func (g *guarded) follow(ctx context.Context, origins map[int64]string) error {
	s := g.Settings()
	s.PrimaryAddress = g.Call.PrimaryAddress
	_, err := g.Do(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_StartReplica{
		StartReplica: &agentv1.StartReplica{Settings: s, Origins: origins}}})
	return err
}

// awaitStream waits a little until a replica receives the log.
func (d *Driver) awaitStream(ctx context.Context, set driver.Dataset) (_ driver.Observation, replaysLocalWAL bool) {
	var o observation
	graced(ctx, func(context.Context) bool {
		o = d.observe(ctx, set)
		return o.State == driver.StateStreaming || o.State == driver.StateCatchingUp
	})
	return o.Observation, o.replaysLocalWAL
}

// graced asks until it is met, for attachGrace at most.
func graced(ctx context.Context, met func(ctx context.Context) bool) {
	ctx, cancel := context.WithTimeout(ctx, attachGrace)
	defer cancel()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for !met(ctx) {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// lsnOf reads a position that PostgreSQL printed.
func lsnOf(text string) wal.LSN {
	lsn, err := wal.ParseLSN(text)
	if err != nil {
		return 0
	}
	return lsn
}
