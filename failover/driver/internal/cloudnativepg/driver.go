package cloudnativepg

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5/pgconn"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/claims"
	"tripod.dev/tripod/internal/cnpg"
)

// Driver serves every CloudNativePG dataset of one agent. Its durable state is in the Clusters.
type Driver struct {
	api            *claims.Cluster
	agentNamespace string
	sources        *sourceCache
}

var _ interface {
	driver.Driver
	driver.Driller
	driver.WriteFencer
} = (*Driver)(nil)

// Identity implements driver.Driver.
func (*Driver) Identity() driver.Identity {
	return driver.Identity{Name: cnpg.Driver, Version: "1", Unfenced: true,
		Proof: "PostgreSQL committed an empty transaction or, before a switchover opened it for writes, had replayed all WAL of the old primary"}
}

func (d *Driver) change(ctx context.Context, c driver.Call, step func(*member) (string, error)) (driver.Observation, error) {
	err := d.reconcile(ctx, c.Dataset, step)
	return d.Observe(ctx, c.Dataset), err
}

// Promote implements driver.Driver. The target of a switchover remains a replica cluster until SetSyncSet opens it.
func (d *Driver) Promote(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return d.change(ctx, c, func(m *member) (string, error) {
		next, err := m.state.promote(c, m.IsReplica())
		switch {
		case err != nil:
			return "", err
		case next.Phase == phasePrimary:
			return m.open(ctx, next, "")
		case next.Token == "":
			if next.Token, err = m.promotionToken(ctx, next.Source); err != nil {
				return pendingOn(err)
			}
		}
		m.setState(next)
		return "", nil
	})
}

// SetSyncSet implements driver.Driver. The primary waits for no other member, so the call only opens a switchover's target.
func (d *Driver) SetSyncSet(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return d.change(ctx, c, func(m *member) (string, error) {
		next, err := m.state.asPrimary(c, phasePrepared, phasePrimary)
		if err != nil {
			return "", err
		}
		return m.open(ctx, next, m.state.Token)
	})
}

// open is one step toward a writable primary. The state changes together with the spec, so the hub repeats an interrupted request.
func (m *member) open(ctx context.Context, next state, token string) (string, error) {
	if m.IsReplica() {
		// The operator cannot abandon a demotion, and would leave its fence in place.
		local, err := m.inspect(ctx)
		if err != nil {
			return pendingOn(err)
		}
		if m.IsDemoting() || !local.inRecovery {
			return "the operator must finish demoting the Cluster before it can promote it", nil
		}
		m.Promote(token)
	} else if m.IsFenced() && m.state.in(phaseClosed, phaseFenced) {
		m.Unfence()
	}
	m.setState(next)
	return pendingOn(m.tryWrite(ctx))
}

// Demote implements driver.Driver. It stops PostgreSQL before it requests the demotion, because the operator would otherwise check
// the shutdown only every ten seconds. The operator then publishes the token, lifts the fence and starts a replica cluster.
func (d *Driver) Demote(ctx context.Context, c driver.Call) (driver.Observation, error) {
	var final driver.Position
	o, err := d.change(ctx, c, func(m *member) (string, error) {
		next, err := m.state.asPrimary(c, phasePrimary, phaseClosed)
		token := m.Text("status", "demotionToken")
		switch {
		case err != nil:
			return "", err
		case m.IsReplica() && token != "":
			m.setState(next)
			final, err = finalPosition(token)
			return "", err
		case m.IsReplica():
		case token != "":
			return "the operator has not yet removed the token of the previous demotion", nil
		case !m.IsFenced():
			// The operator would wait forever for the shutdown checkpoint of an instance that has crashed.
			if err := m.tryWrite(ctx); err != nil {
				return pendingOn(err)
			}
			m.Fence()
		default:
			if err := m.checkNoWriter(ctx); err != nil {
				return pendingOn(err)
			}
			m.Detach()
		}
		m.setState(next)
		return "the operator has not yet published the Cluster's status.demotionToken", nil
	})
	o.Position = final
	return o, err
}

// Probe implements driver.Driver.
func (d *Driver) Probe(ctx context.Context, c driver.Call) (driver.Probed, error) {
	m, err := d.load(ctx, c.Dataset)
	if err == nil {
		_, err = m.state.Admit(c)
	}
	if err != nil {
		return driver.Probed{}, err
	}
	probed := driver.Probed{Writable: true, Listening: true}
	if err := m.tryWrite(ctx); err != nil {
		probed = driver.Probed{Listening: errors.As(err, new(*pgconn.PgError)), Message: err.Error()}
	}
	return probed, nil
}
