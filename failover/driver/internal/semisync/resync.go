package semisync

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/guardclient"
	"tripod.dev/tripod/failover/internal/mysqlserver"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	// attachGrace is how long a replica that was started or reconnected may take to receive.
	attachGrace = 3 * time.Second
	// reconnectLimit is how long the guard may take to reconnect a replica before that is restarted.
	reconnectLimit = 15 * time.Second
)

// Resync makes this copy a replica of the call's primary: it asks the source, stops this copy,
// measures, decides, and only then changes anything.
func (d *Driver) Resync(ctx context.Context, c driver.Call, discard bool) (driver.Resynced, error) {
	g, err := d.beginIdle(ctx, c)
	if err == nil {
		err = g.MayFollow()
	}
	if err != nil {
		return driver.Resynced{}, err
	}
	// A replica with a transaction that the source lacks does not stream. MariaDB refuses it, and so does MySQL's guard.
	if g.Follows() && d.streams(ctx, c.Dataset) {
		return driver.Resynced{Method: driver.MethodNone, Observation: d.Observe(ctx, c.Dataset)}, nil
	}
	r := resync{Driver: d, copy: g, discard: discard}
	err = r.run(ctx)
	d.note(ctx, c.Dataset, finding{account: r.account()}, err)
	r.result.Observation = d.Observe(ctx, c.Dataset)
	return r.result, err
}

// streams waits until the replica receives. The guard reconnects a healthy replica whenever it becomes synchronous or asynchronous.
func (d *Driver) streams(ctx context.Context, set driver.Dataset) (streaming bool) {
	attached := time.Now()
	within(ctx, reconnectLimit, func() bool {
		state := d.Observe(ctx, set).State
		if streaming = state == driver.StateStreaming || state == driver.StateCatchingUp; !streaming && d.isReconnecting(ctx, set) {
			attached = time.Now()
		}
		return streaming || time.Since(attached) >= attachGrace
	})
	return streaming
}

func (d *Driver) isReconnecting(ctx context.Context, set driver.Dataset) bool {
	ctx, cancel := context.WithTimeout(ctx, observationTimeout)
	defer cancel()
	_, address, _ := d.guards.Host(set.Namespace, set.Name).Status()
	var held server.Row
	err := d.ask(ctx, set, address, func(c *server.Client) (err error) {
		held, err = c.Row(ctx, "SELECT 1 FROM DUAL WHERE IS_USED_LOCK(?) IS NOT NULL", mysqlserver.ReconnectLock)
		return err
	})
	return err == nil && held != nil
}

// resync is one call of Resync.
type resync struct {
	*Driver
	copy    *guardclient.Copy
	discard bool
	source  *agentv1.SourceFacts
	result  driver.Resynced
	// applyFailure is the error for which the copy could not apply its relay log, or empty.
	applyFailure string
	// found is the last measurement.
	found *agentv1.Divergence
	// sourceIntact is true if the source has the row mysqlserver.PromotedIntact.
	sourceIntact bool
}

func (r *resync) run(ctx context.Context) error {
	if err := r.readSource(ctx); err != nil {
		return err
	}
	if r.reattach(ctx) {
		r.result.Method = driver.MethodAttach
		return nil
	}
	if err := r.mend(ctx); err != nil {
		return err
	}
	if err := r.copy.Follow(ctx, nil); err != nil || r.streams(ctx, r.copy.Call.Dataset) || !r.logGone(ctx) {
		return err
	}
	// It was measured that the copy holds nothing of its own.
	r.result.Method = driver.MethodCopy
	return r.clone(ctx, false)
}

// reattach points a standby that a failover has detached at the new primary. That saves a restart, during
// which the primary would commit alone. The guard does not connect a replica with errant transactions.
func (r *resync) reattach(ctx context.Context) bool {
	s := r.copy.Status
	return s.GetSupportsSemisyncQuorum() && s.GetMode() == guardclient.Replica && s.GetFollows() == "" &&
		r.copy.Follow(ctx, nil) == nil && r.streams(ctx, r.copy.Call.Dataset)
}

// clone replaces the copy by a clone of the source, and starts it as a replica.
func (r *resync) clone(ctx context.Context, keepAside bool) error {
	if err := r.copy.Halt(ctx); err != nil {
		return err
	}
	if err := r.copy.Replace(ctx, r.source, keepAside); err != nil {
		return err
	}
	return r.copy.Follow(ctx, nil)
}

// readSource believes only the primary that has proven the call's epoch: an address says little
// about who is behind it.
func (r *resync) readSource(ctx context.Context) error {
	c := r.copy.Call
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	source, err := r.connect(ctx, c.Dataset, server.Login{Address: c.PrimaryAddress, User: server.MonitorUser})
	if err != nil {
		return fmt.Errorf("dataset %s: cannot query the primary at %s: %w", c.Dataset.Key(), c.PrimaryAddress, err)
	}
	defer source.Close()
	proof, err := source.Row(ctx, "SELECT epoch, (SELECT count(*) FROM tripod.probe WHERE cluster = ?) AS intact FROM tripod.probe WHERE cluster = ?",
		mysqlserver.PromotedIntact, c.Primary)
	var state State
	if err == nil {
		state, err = r.flavor.ReadState(ctx, source)
	}
	switch {
	case err != nil:
		return fmt.Errorf("dataset %s: cannot query the primary at %s: %w", c.Dataset.Key(), c.PrimaryAddress, err)
	case !state.Writable || proof.Int("epoch") != c.Epoch:
		return fmt.Errorf("dataset %s: the database at %s in cluster %s is not yet the primary. Replication can start after its promotion",
			c.Dataset.Key(), c.PrimaryAddress, c.Primary)
	}
	r.sourceIntact = proof.Int("intact") > 0
	r.source = &agentv1.SourceFacts{Address: c.PrimaryAddress, Position: state.Position.Text, Facts: []byte(state.GTIDs)}
	return nil
}

// mend leaves a stopped copy that holds nothing but the source's history.
func (r *resync) mend(ctx context.Context) error {
	if err := r.copy.Halt(ctx); err != nil {
		return err
	}
	// A replica has received on until it stopped.
	if err := r.readSource(ctx); err != nil {
		return err
	}
	chosen, err := r.measure(ctx)
	if err != nil {
		return err
	}
	if !r.discard && r.mayDiscard() {
		// After a failure, for example of an older guard, the approval may still be needed.
		if needsClone, err := r.discardUnacknowledged(ctx); err == nil && needsClone {
			chosen = choice{method: driver.MethodCopy}
		} else if err == nil || ctx.Err() != nil {
			r.result.Method = driver.MethodRewind
			return err
		}
	}
	switch r.result.Method = chosen.method; chosen.method {
	case driver.MethodAttach:
		return nil
	case driver.MethodCopy:
		return r.copy.Replace(ctx, r.source, chosen.keepAside)
	case driver.MethodRewind:
		failure := r.copy.Rewind(ctx, r.source)
		if failure == nil || ctx.Err() != nil || errors.Is(failure, driver.ErrRefused) {
			return failure
		}
		if chosen, err = r.measure(ctx); err != nil || chosen.method == driver.MethodAttach {
			return errors.Join(failure, err)
		}
		if chosen.refusal == "" {
			chosen.refusal = fmt.Sprintf("those transactions could not be rolled back (%v)", failure)
		}
	}
	if statements := r.found.GetStatements(); len(statements) > 0 {
		chosen.refusal += " (they include: " + strings.Join(statements, "; ") + ")"
	}
	return &driver.Diverged{Dataset: r.copy.Call.Dataset.Key(), Divergence: r.result.Divergence, Reason: chosen.refusal}
}

// mayDiscard is true for a former primary whose errant transactions were provably never acknowledged.
func (r *resync) mayDiscard() bool {
	return r.result.Divergence.Measured && r.found.GetCommits() > 0 && !r.found.GetHarmless() &&
		neverAcknowledged(r.copy.Status, r.copy.Call, r.sourceIntact)
}

// discardUnacknowledged makes the guard save the binlog, and roll back what it can. It leaves the rest to a clone.
func (r *resync) discardUnacknowledged(ctx context.Context) (needsClone bool, err error) {
	proven := proto.CloneOf(r.source)
	proven.BeganWithEveryAcknowledgedCommit = true
	if err := r.copy.Rewind(ctx, proven); err != nil {
		return false, err
	}
	left, err := r.copy.Measure(ctx, r.source)
	return applyFailure(left) != "", err
}

func (r *resync) measure(ctx context.Context) (choice, error) {
	found, err := r.copy.Measure(ctx, r.source)
	r.result.Divergence = driver.Divergence{Measured: found.GetMeasured() && !found.GetForeign(), Fork: found.GetForkPosition(),
		Bytes: found.GetBytes(), Commits: found.GetCommits()}
	r.applyFailure, r.found = applyFailure(found), found
	return decide(r.copy.Status, found, r.discard), err
}

func (r *resync) logGone(ctx context.Context) (gone bool) {
	_ = r.ask(ctx, r.copy.Call.Dataset, r.copy.Address, func(c *server.Client) error { // the next call looks again
		state, err := r.flavor.ReadState(ctx, c)
		gone = state.Replication.LogGone && r.result.Method != driver.MethodCopy
		return err
	})
	return gone
}

// account says what was taken back.
func (r *resync) account() string {
	found, why := r.result.Divergence, "none of these transactions can have been acknowledged to a client"
	if r.applyFailure != "" {
		return fmt.Sprintf(
			"the replica was cloned again to repair a replication error. Its former data is in tripod/aside/apply-failure on its volume. The error was: %s",
			r.applyFailure)
	}
	if found.Commits == 0 {
		return ""
	}
	if r.found.GetHarmless() && !r.discard {
		return fmt.Sprintf("the replica had %d errant transactions that changed no data (%s), so their GTIDs were removed from its history. "+
			"Add the keyword LOCAL to such statements on a replica", found.Commits, strings.Join(r.found.GetStatements(), "; "))
	}
	if r.discard {
		why = "the loss of these transactions was approved"
	}
	return fmt.Sprintf("the replica had %d transactions (%d bytes) after position %s that the primary in cluster %s does not have. "+
		"They were removed from the database, because %s. For inspection, they are saved in tripod/aside on the replica's volume",
		found.Commits, found.Bytes, found.Fork, r.copy.Call.Primary, why)
}
