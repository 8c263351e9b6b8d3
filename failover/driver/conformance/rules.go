package conformance

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/internal/netprobe"
)

type (
	check  = func(context.Context) error
	change = func(context.Context, driver.Call) (driver.Observation, error)
)

func (r Rig) call(epoch, revision int64) driver.Call {
	return driver.Call{Incarnation: 1, Epoch: epoch, Revision: revision, Dataset: r.Dataset, Primary: r.Dataset.Cluster, SyncSet: []string{r.Dataset.Cluster}}
}

// expect makes a call until its answer is final, and compares that with want.
func (r Rig) expect(ctx context.Context, method string, do change, c driver.Call, want string, fits func(driver.Observation) bool) error {
	var o driver.Observation
	err := r.again(ctx, func(ctx context.Context) (err error) { o, err = do(ctx, c); return err })
	switch {
	case err != nil:
		return fmt.Errorf("%s failed: %w", spell(method, c), err)
	case !fits(o):
		return fmt.Errorf("%s returned %s; expected %s", spell(method, c), describe(o), want)
	}
	return nil
}

// seen asks until Observe says what a call has answered.
func (r Rig) seen(ctx context.Context, state driver.State) error {
	return r.again(ctx, func(ctx context.Context) error {
		if o := r.Driver.Observe(ctx, r.Dataset); o.State != state || state == driver.StateRunning && o.Role != driver.RolePrimary {
			return fmt.Errorf("after the call, Observe returned %s; expected the state that the call had returned", describe(o))
		}
		return nil
	})
}

func spell(method string, c driver.Call) string {
	return fmt.Sprintf("%s(epoch %d, revision %d)", method, c.Epoch, c.Revision)
}

func describe(o driver.Observation) string {
	return strings.TrimSpace(fmt.Sprintf("role %s, state %q, epoch %d, position %d %s", o.Role, o.State, o.Epoch, o.Position.Bytes, o.Message))
}

// rejected compares an answer with the final error that it must be.
func rejected(method string, c driver.Call, err, want error) error {
	if errors.Is(err, want) {
		return nil
	}
	answer, forms := "succeeded", "FAILED_PRECONDITION, HTTP 412 or exit code 4"
	if err != nil {
		answer = fmt.Sprintf("failed with %q", err)
	}
	if errors.Is(want, driver.ErrOlder) {
		forms = "ABORTED, HTTP 409 or exit code 3"
	}
	return fmt.Errorf("%s %s; expected %s", spell(method, c), answer, forms)
}

func (r Rig) identifies(ctx context.Context) error {
	o := r.Driver.Observe(ctx, r.Dataset)
	if id := r.Driver.Identity(); id.Name != r.Name || id.Version == "" {
		return fmt.Errorf("the driver reports the name %q, version %q; expected %q with a version. %s", id.Name, id.Version, r.Name, o.Message)
	}
	return nil
}

func (r Rig) promotes(epoch, revision int64) check {
	return func(ctx context.Context) error {
		r.Grant(epoch, true)
		err := r.expect(ctx, "Promote", r.Driver.Promote, r.call(epoch, revision), `role Primary (in JSON "ROLE_PRIMARY") and state "Running" at that epoch`,
			func(o driver.Observation) bool {
				return o.Role == driver.RolePrimary && o.State == driver.StateRunning && o.Epoch == epoch
			})
		if err != nil {
			return err
		}
		if _, pods := r.Driver.(driver.Onlooker); pods { // they start after the promotion
			err = r.again(ctx, func(ctx context.Context) error { return r.probes(ctx, epoch, true) })
		} else {
			err = r.probes(ctx, epoch, true)
		}
		if err != nil {
			return err
		}
		return r.seen(ctx, driver.StateRunning)
	}
}

func (r Rig) probes(ctx context.Context, epoch int64, writable bool) error {
	c := r.call(epoch, 0)
	p, err := r.Driver.Probe(ctx, c)
	_, mayListen := r.Driver.(driver.WriteFencer)
	switch {
	case err != nil:
		return fmt.Errorf("%s failed: %w", spell("Probe", c), err)
	case writable && !p.Writable:
		return fmt.Errorf("%s found the primary not writable: %s", spell("Probe", c), p.Message)
	case !writable && (p.Writable || p.Listening && !mayListen):
		return fmt.Errorf("%s returned writable %t, listening %t; expected neither", spell("Probe", c), p.Writable, p.Listening)
	}
	return nil
}

func (r Rig) fences(epoch, revision int64) check {
	return func(ctx context.Context) error {
		r.Grant(epoch, false)
		err := r.expect(ctx, "Fence", r.Driver.Fence, r.call(epoch, revision), `state "Fenced" and a role other than Primary`, func(o driver.Observation) bool {
			return o.Role != driver.RolePrimary && o.State == driver.StateFenced
		})
		if err != nil {
			return err
		}
		if err := errors.Join(r.probes(ctx, epoch, false), r.stoppedFromOutside(ctx)); err != nil {
			return err
		}
		return r.seen(ctx, driver.StateFenced)
	}
}

// staysFenced tries the old promotion before the fence is repeated, which would teach a driver
// that has forgotten it.
func (r Rig) staysFenced(epoch, revision int64) check {
	return func(ctx context.Context) error {
		old := r.call(epoch-1, revision-1)
		err := r.again(ctx, func(ctx context.Context) error { _, err := r.Driver.Promote(ctx, old); return err })
		return errors.Join(rejected("Promote", old, err, driver.ErrOlder), r.fences(epoch, revision)(ctx))
	}
}

// stoppedFromOutside is the agent's own look at a copy that nobody of Tripod's guards.
func (r Rig) stoppedFromOutside(ctx context.Context) error {
	if fencer, can := r.Driver.(driver.WriteFencer); can {
		_, err := fencer.WritesDenied(ctx, r.Dataset)
		return err
	}
	if onlooker, can := r.Driver.(driver.Onlooker); can {
		if _, err := onlooker.Unused(ctx, r.Dataset); err != nil {
			return err
		}
	}
	if r.Address == "" {
		return nil
	}
	switch err := netprobe.TCP(ctx, r.Address, time.Second); {
	case err == nil:
		return fmt.Errorf("%s still accepts connections after the replica was stopped; expected connection refused", r.Address)
	case !errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("%s must refuse connections after the replica was stopped: %w", r.Address, err)
	}
	return nil
}

func (r Rig) refuses(epoch, revision int64) check {
	return func(ctx context.Context) error {
		c := r.call(epoch, revision)
		_, promoted := r.Driver.Promote(ctx, c)
		_, demoted := r.Driver.Demote(ctx, c)
		_, fenced := r.Driver.Fence(ctx, c)
		_, set := r.Driver.SetSyncSet(ctx, c)
		_, probed := r.Driver.Probe(ctx, c)
		return errors.Join(rejected("Promote", c, promoted, driver.ErrOlder), rejected("Demote", c, demoted, driver.ErrOlder),
			rejected("Fence", c, fenced, driver.ErrOlder), rejected("SetSyncSet", c, set, driver.ErrOlder), rejected("Probe", c, probed, driver.ErrOlder))
	}
}

func (r Rig) closes(epoch, revision int64) check {
	return func(ctx context.Context) error {
		err := r.expect(ctx, "Demote", r.Driver.Demote, r.call(epoch, revision), `state "Closed" and a position (in JSON "positionBytes") above 0`,
			func(o driver.Observation) bool {
				return o.State == driver.StateClosed && o.Position.Bytes > 0
			})
		if err != nil {
			return err
		}
		return r.stoppedFromOutside(ctx)
	}
}

func (r Rig) staysClosed(epoch, revision int64) check {
	return func(ctx context.Context) error {
		_, err := r.Driver.Promote(ctx, r.call(epoch, revision))
		return rejected("Promote", r.call(epoch, revision), err, driver.ErrRefused)
	}
}

func (r Rig) followsNobody(epoch, revision int64) check {
	return func(ctx context.Context) error {
		c := r.call(epoch, revision)
		c.Primary = ""
		_, err := r.Driver.Resync(ctx, c, false)
		return rejected("Resync", c, err, driver.ErrRefused)
	}
}
