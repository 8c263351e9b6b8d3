package guard

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Admit decides whether a command may be done at now, and remembers its
// incarnation and epoch. What Memory returns afterwards must be durable before
// the command has an effect, also when it was refused.
func (c *Core) Admit(cmd *agentv1.GuardCommand, now Instant) error {
	if err := c.checkCurrent(cmd); err != nil {
		return err
	}
	c.advance(cmd.GetIncarnation(), cmd.GetEpoch())
	if l := lineageOf(cmd); len(l) > 0 && !json.Valid(l) {
		// The memory could never be saved again.
		return fmt.Errorf("internal error: the replication history in command %s is not valid JSON: %w", cmd.GetId(), ErrRefused)
	}
	if r := cmd.GetRevision(); r != 0 && r < c.memory.Revision {
		return fmt.Errorf("a newer command from the hub has superseded this command: %w", ErrOlder)
	}
	c.memory.Revision = max(c.memory.Revision, cmd.GetRevision())
	switch work := cmd.GetWork().(type) {
	case *agentv1.GuardCommand_StartPrimary:
		return errors.Join(c.admitOpen(cmd.GetRevision()), c.admitPrimary(cmd.GetEpoch(), now, work.StartPrimary.GetForm()))
	case *agentv1.GuardCommand_Promote:
		return errors.Join(c.admitOpen(cmd.GetRevision()), c.admitPromote(cmd.GetEpoch(), now))
	case *agentv1.GuardCommand_StartReplica:
		return c.admitReplica()
	case *agentv1.GuardCommand_Fence:
		c.memory.Fenced = true
		return nil
	case *agentv1.GuardCommand_Close:
		return c.admitClose(cmd.GetEpoch(), cmd.GetRevision())
	case *agentv1.GuardCommand_Stop, *agentv1.GuardCommand_SetOptions:
		return nil
	case *agentv1.GuardCommand_ServeWal:
		return c.admitServeWAL()
	case *agentv1.GuardCommand_Measure:
		return c.admitStopped()
	case *agentv1.GuardCommand_Rewind:
		if !c.memory.Formed || c.memory.Torn {
			return fmt.Errorf("the replica cannot be rewound, because its volume holds no complete database. Re-clone the replica: %w", ErrRefused)
		}
		return c.admitReplace(cmd.GetEpoch())
	case *agentv1.GuardCommand_Copy:
		return c.admitReplace(cmd.GetEpoch())
	case *agentv1.GuardCommand_InstallRestore:
		return c.admitInstall(cmd.GetEpoch(), now)
	case *agentv1.GuardCommand_WaitFor:
		return c.admitWaitFor(work.WaitFor)
	}
	return fmt.Errorf("tripod-guard is older than the agent and does not recognize its command; "+
		"update the tripod-guard image in the StatefulSet (command ID %s): %w",
		cmd.GetId(), ErrRefused)
}

// checkCurrent rejects a command that is older than what the guard has seen.
func (c *Core) checkCurrent(cmd *agentv1.GuardCommand) error {
	if cmd.GetIncarnation() < c.memory.Incarnation {
		return fmt.Errorf("the hub was recovered in the meantime: %w", ErrOlder)
	}
	if cmd.GetEpoch() < c.memory.Epoch {
		return fmt.Errorf("the hub reassigned the primary role in the meantime: %w", ErrOlder)
	}
	return nil
}

func lineageOf(cmd *agentv1.GuardCommand) []byte {
	if start := cmd.GetStartReplica(); start != nil {
		return start.GetLineage()
	}
	return cmp.Or(cmd.GetRewind().GetSource(), cmd.GetCopy().GetSource()).GetLineage()
}

// admitClose remembers that this primary is closed, before it is: whatever
// happens to the guard then, nothing starts it again by itself.
func (c *Core) admitClose(epoch, revision int64) error {
	if c.memory.Held != epoch || c.memory.Standby || c.mode == agentv1.DatabaseMode_DATABASE_MODE_REPLICA {
		return fmt.Errorf("a switchover can shut down only the current primary (failover epoch %d), and this replica is not that primary: %w", epoch, ErrRefused)
	}
	c.memory.Closed = max(1, revision)
	return nil
}

// admitOpen refuses to make a closed copy writable but for a later decision. What
// an agent does by itself has no revision.
func (c *Core) admitOpen(revision int64) error {
	if c.memory.Closed != 0 && revision <= c.memory.Closed {
		return fmt.Errorf("this former primary stays stopped, "+
			"because a switchover shut it down (at hub revision %d) and the command to start it is not newer than that: %w",
			c.memory.Closed, ErrRefused)
	}
	return nil
}

func (c *Core) proven(epoch int64, now Instant) error {
	if !c.MayBePrimary(now) || c.claim.GetEpoch() != epoch {
		return fmt.Errorf("the database cannot run as the primary, because %w", ErrNoProof)
	}
	return nil
}

func (c *Core) admitPrimary(epoch int64, now Instant, form bool) error {
	if err := c.proven(epoch, now); err != nil {
		return err
	}
	switch {
	case c.memory.Torn:
		return fmt.Errorf("the data directory is unusable, because a rewind did not finish. Re-clone the replica: %w", ErrRefused)
	case form && c.memory.Formed:
		return fmt.Errorf("the volume already contains a database, so it cannot be initialized again: %w", ErrRefused)
	case form && epoch > 1:
		return fmt.Errorf("the primary was not started, because its volume is empty although the dataset has had a primary before (failover epoch %d). A new, "+
			"empty database would lack that data: %w", epoch, ErrRefused)
	case !form && !c.memory.Formed:
		return fmt.Errorf("the volume is empty, so there is no database to start as the primary: %w", ErrRefused)
	case !form && c.memory.Standby:
		return fmt.Errorf("the database is a standby, so it must be promoted instead of started as the primary: %w", ErrRefused)
	}
	return nil
}

func (c *Core) admitPromote(epoch int64, now Instant) error {
	if err := c.proven(epoch, now); err != nil {
		return err
	}
	if c.mode == agentv1.DatabaseMode_DATABASE_MODE_STOPPED {
		return fmt.Errorf("the replica cannot be promoted, because it is not running: %w", ErrRefused)
	}
	return nil
}

func (c *Core) admitReplica() error {
	switch {
	case c.mode == agentv1.DatabaseMode_DATABASE_MODE_PRIMARY:
		return fmt.Errorf("the database is still running as the primary, and must be stopped before it can become a standby: %w", ErrRefused)
	case !c.memory.Formed || c.memory.Torn:
		return fmt.Errorf("the volume does not contain a complete database; re-clone the replica: %w", ErrRefused)
	}
	return nil
}

func (c *Core) admitServeWAL() error {
	if !c.memory.Standby {
		return fmt.Errorf("the database is not a standby, so tripod-guard does not serve its WAL: %w", ErrRefused)
	}
	return c.admitReplica()
}

func (c *Core) admitStopped() error {
	if c.mode != agentv1.DatabaseMode_DATABASE_MODE_STOPPED {
		return fmt.Errorf("this operation requires a stopped database, but the database is running: %w", ErrRefused)
	}
	return nil
}

// admitReplace guards what may destroy: only a stopped copy that is not the
// primary of the epoch, so that a resynchronisation has the epoch's direction.
func (c *Core) admitReplace(epoch int64) error {
	if err := c.admitStopped(); err != nil {
		return err
	}
	primary := c.claim.GetRole() == agentv1.Role_ROLE_PRIMARY && c.claim.GetEpoch() == c.memory.Epoch
	if primary || (c.memory.Held != 0 && c.memory.Held >= epoch) {
		return fmt.Errorf("this replica is the current primary (failover epoch %d), so it cannot be rewound or re-cloned: %w", epoch, ErrRefused)
	}
	return nil
}

// admitInstall lets a restored database replace the data of a stopped replica that has been granted the primary role, but
// has not used it yet.
func (c *Core) admitInstall(epoch int64, now Instant) error {
	if err := cmp.Or(c.proven(epoch, now), c.admitStopped()); err != nil {
		return err
	}
	if c.memory.Held >= epoch {
		return fmt.Errorf("this replica has already been the primary (failover epoch %d), so a restored database cannot replace it: %w", epoch, ErrRefused)
	}
	return nil
}

// admitWaitFor lets an unconfirmed change only add or replace; a confirmed one becomes the
// memory, durable before the database stops waiting for anyone.
func (c *Core) admitWaitFor(w *agentv1.WaitFor) error {
	if c.mode != agentv1.DatabaseMode_DATABASE_MODE_PRIMARY {
		return fmt.Errorf("synchronous standbys can be set only on a running primary: %w", ErrRefused)
	}
	if len(c.memory.Alternates)+len(w.GetAlternates()) > 0 {
		return c.admitQuorum(w)
	}
	if w.GetConfirmed() {
		c.memory.WaitsFor, c.memory.Incoming = slices.Clone(w.GetStandbys()), nil
		return nil
	}
	if w.GetReplace() || len(c.memory.Incoming) > 0 {
		c.memory.Incoming = slices.Clone(w.GetStandbys())
	}
	if w.GetReplace() {
		c.memory.WaitsFor = slices.DeleteFunc(slices.Clone(c.memory.WaitsFor), func(s string) bool { return !slices.Contains(w.GetStandbys(), s) })
	}
	for _, s := range c.memory.WaitsFor {
		if !slices.Contains(w.GetStandbys(), s) {
			return fmt.Errorf("synchronous standby %s cannot be removed yet, because the new list of synchronous standbys has not been confirmed to work: %w",
				s, ErrRefused)
		}
	}
	return nil
}

// admitQuorum begins or ends a quorum. It ends in two steps, and the second one is proven only if the
// database has waited for those standbys since the first.
func (c *Core) admitQuorum(w *agentv1.WaitFor) error {
	standbys, alternates := slices.Clone(w.GetStandbys()), slices.Clone(w.GetAlternates())
	switch {
	case len(alternates) > 0 && (!w.GetConfirmed() || len(standbys) != 1 || !slices.Equal(standbys, c.memory.WaitsFor)):
		return fmt.Errorf("quorum commit cannot be enabled yet. The primary must first have exactly one confirmed synchronous standby, but it has %v: %w",
			c.memory.WaitsFor, ErrRefused)
	case !w.GetConfirmed() && len(standbys) == 0:
		return fmt.Errorf("the list of synchronous standbys cannot be empty while quorum commit is enabled: %w", ErrRefused)
	case !w.GetConfirmed():
		c.narrowed = standbys
		return nil
	case len(alternates) == 0 && slices.ContainsFunc(standbys, func(s string) bool { return !slices.Contains(c.narrowed, s) }):
		return fmt.Errorf("the running primary has not been reconfigured to wait for standbys %v yet", standbys)
	}
	c.memory.WaitsFor, c.memory.Alternates, c.narrowed = standbys, alternates, nil
	return nil
}
