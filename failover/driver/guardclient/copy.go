// Package guardclient is the driver's end of the guard's protocol: what every driver of a database
// under tripod-guard does in the same way.
package guardclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover/driver"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// The modes in which a guard runs its database.
const (
	Stopped = agentv1.DatabaseMode_DATABASE_MODE_STOPPED
	Replica = agentv1.DatabaseMode_DATABASE_MODE_REPLICA
	Primary = agentv1.DatabaseMode_DATABASE_MODE_PRIMARY
)

const notConnected = "tripod-guard in the database pod is not connected to the agent. Check that the pod is running and can reach the agent"

// Host is the guard beside one database.
type Host interface {
	// Status is the guard's latest; ok is false while none is connected.
	// address is where the database is reached from here.
	Status() (status *agentv1.GuardStatus, address string, ok bool)
	// Do has the guard carry a command out and waits for its result.
	Do(ctx context.Context, command *agentv1.GuardCommand) (*agentv1.GuardResult, error)
}

// Hosts finds the guard of a dataset.
type Hosts interface {
	Host(namespace, name string) Host
}

// Copy is one dataset's copy during one call. It is not safe for concurrent use.
type Copy struct {
	Call driver.Call
	// Status is the guard's as of the last command.
	Status *agentv1.GuardStatus
	// Address is where the database is reached from here.
	Address string
	// Options are the database's settings for a start.
	Options map[string]string
	// Served is how long a primary kept running between Begin and the shutdown that Close has begun.
	Served time.Duration

	host  Host
	began time.Time
	// lastChange is the guard's at Begin, or this call's own last change. Unlike Status, it never includes a change by another call.
	lastChange string
}

// Begin finds the guard, and refuses an older call before anything happens. The guard refuses
// it again, from the volume's own memory.
func Begin(hosts Hosts, c driver.Call) (*Copy, error) {
	host := hosts.Host(c.Dataset.Namespace, c.Dataset.Name)
	status, address, ok := host.Status()
	if !ok {
		return nil, fmt.Errorf("dataset %s: %s", c.Dataset.Key(), notConnected)
	}
	if c.Incarnation < status.GetIncarnation() {
		return nil, fmt.Errorf("dataset %s: the hub was recovered in the meantime: %w", c.Dataset.Key(), driver.ErrOlder)
	}
	if c.Epoch < status.GetEpoch() {
		return nil, fmt.Errorf("dataset %s: the hub reassigned the primary role in the meantime: %w", c.Dataset.Key(), driver.ErrOlder)
	}
	return &Copy{Call: c, Status: status, Address: address, host: host, began: time.Now(), lastChange: status.GetLastChange()}, nil
}

// BeginIdle is Begin, once the guard has ended the work of an earlier call. That work goes on
// after its caller's deadline, and the next command must be chosen by its result.
func BeginIdle(ctx context.Context, hosts Hosts, c driver.Call) (*Copy, error) {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		g, err := Begin(hosts, c)
		if err != nil || g.Status.GetBusy() == "" {
			return g, err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil, fmt.Errorf("dataset %s: tripod-guard in the database pod is still busy with an earlier %q operation (tripodctl apps shows "+
				"the progress): %w", c.Dataset.Key(), g.Status.GetBusy(), ctx.Err())
		}
	}
}

// Do sends one command at the call's incarnation, epoch and revision. A refusal of the guard's
// is driver.ErrRefused. A measurement, a rewind and a clone fail if another call has changed the
// database since Begin, because they rest on what this call has read from the database and its source.
func (g *Copy) Do(ctx context.Context, cmd *agentv1.GuardCommand) (*agentv1.GuardResult, error) {
	key := g.Call.Dataset.Key()
	cmd.Incarnation, cmd.Epoch, cmd.Revision = g.Call.Incarnation, g.Call.Epoch, g.Call.Revision
	// An older guard ends every command at its deadline, or after 30 s without one.
	cmd.DeadlineMillis = (30 * time.Minute).Milliseconds()
	if cmd.GetCopy() != nil || cmd.GetRewind() != nil {
		cmd.DeadlineMillis = driver.Never.Milliseconds()
	}
	if deadline, ok := ctx.Deadline(); ok {
		cmd.DeadlineMillis = max(1, time.Until(deadline).Milliseconds())
	}
	if cmd.GetMeasure() != nil || cmd.GetRewind() != nil || cmd.GetCopy() != nil {
		cmd.IfLastChange = g.lastChange
	}
	r, err := g.host.Do(ctx, cmd)
	if err != nil {
		return nil, fmt.Errorf("dataset %s: %w", key, err)
	}
	if s := r.GetStatus(); s != nil {
		g.Status = s
	}
	if r.GetStatus().GetLastChange() == r.GetId() {
		g.lastChange = r.GetId()
	}
	switch r.GetOutcome() {
	case agentv1.Outcome_OUTCOME_DONE:
		return r, nil
	case agentv1.Outcome_OUTCOME_REFUSED:
		// The text of guard.ErrRefused would only repeat driver.ErrRefused.
		return r, fmt.Errorf("dataset %s: %s: %w", key, strings.TrimSuffix(r.GetMessage(), ": not allowed"), driver.ErrRefused)
	}
	return r, fmt.Errorf("dataset %s: %s", key, r.GetMessage())
}

func (g *Copy) order(ctx context.Context, cmd *agentv1.GuardCommand) error {
	_, err := g.Do(ctx, cmd)
	return err
}

// Settings are those of a start that waits for nobody and follows nobody.
func (g *Copy) Settings() *agentv1.DatabaseSettings {
	return &agentv1.DatabaseSettings{Cluster: g.Call.Dataset.Cluster, Options: g.Options}
}

// Standbys is the call's sync set without this copy.
func (g *Copy) Standbys() []string {
	return slices.DeleteFunc(slices.Clone(g.Call.SyncSet), func(cluster string) bool { return cluster == g.Call.Dataset.Cluster })
}

// BecomePrimary forms, starts or promotes the copy, whichever it needs, to wait for Standbys.
func (g *Copy) BecomePrimary(ctx context.Context) error {
	s := g.Settings()
	s.WaitFor = g.Standbys()
	if mode := g.Status.GetMode(); mode == Primary || mode == Stopped && (!g.Status.GetFormed() || !g.Status.GetStandby()) {
		return g.order(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_StartPrimary{
			StartPrimary: &agentv1.StartPrimary{Form: !g.Status.GetFormed(), Settings: s}}})
	}
	err := g.promote(ctx, s)
	if errors.Is(err, driver.ErrRefused) && g.Status.GetMode() == Stopped {
		// A resynchronisation that this call has interrupted had just stopped the copy.
		err = g.promote(ctx, s)
	}
	return err
}

func (g *Copy) promote(ctx context.Context, s *agentv1.DatabaseSettings) error {
	if g.Status.GetMode() == Stopped {
		if err := g.order(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_StartReplica{
			StartReplica: &agentv1.StartReplica{Settings: g.Settings()}}}); err != nil {
			return err
		}
	}
	return g.order(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_Promote{Promote: &agentv1.PromoteReplica{Settings: s}}})
}

// Close stops the primary in order; Status then tells where its log ends.
func (g *Copy) Close(ctx context.Context) error {
	running, waited := g.Status.GetMode() == Primary && g.Status.GetBusy() == "", time.Since(g.began)
	r, err := g.Do(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_Close{Close: &agentv1.CloseDatabase{}}})
	if running {
		g.Served = waited + time.Duration(r.GetServedMillis())*time.Millisecond
	}
	return err
}

// Fence kills the database.
func (g *Copy) Fence(ctx context.Context) error {
	return g.order(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_Fence{Fence: &agentv1.FenceDatabase{}}})
}

// WaitFor sets the standbys of a running primary. Unconfirmed it may only add; confirmed, the
// volume remembers them as surely waited for.
func (g *Copy) WaitFor(ctx context.Context, standbys []string, confirmed bool) error {
	return g.order(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_WaitFor{
		WaitFor: &agentv1.WaitFor{Standbys: standbys, Confirmed: confirmed}}})
}

// WaitForAny makes a running primary wait for any one of its confirmed standbys and the alternates.
// The volume remembers that first.
func (g *Copy) WaitForAny(ctx context.Context, standbys, alternates []string) error {
	return g.order(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_WaitFor{
		WaitFor: &agentv1.WaitFor{Standbys: standbys, Confirmed: true, Alternates: alternates}}})
}

// WaitInstead makes a running primary wait for other standbys, which are not confirmed yet. The
// volume forgets the present ones. A guard of release 7db1377 or older refuses it.
func (g *Copy) WaitInstead(ctx context.Context, standbys []string) error {
	return g.order(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_WaitFor{
		WaitFor: &agentv1.WaitFor{Standbys: standbys, Replace: true}}})
}

// SetOptions gives Options to the running database.
func (g *Copy) SetOptions(ctx context.Context) error {
	return g.order(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_SetOptions{SetOptions: &agentv1.SetOptions{Options: g.Options}}})
}
