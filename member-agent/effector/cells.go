package effector

import (
	"context"
	"fmt"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/guardclient"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// cellForwarder passes the commands of a KeySpace to the dataset's guard. It does not take the operation lock, so no
// role change waits for it. It neither logs nor caches them, because they are polled and may contain a password.
type cellForwarder struct{ *Effector }

func (e cellForwarder) forward(ctx context.Context, d *agentv1.Directive) *agentv1.DirectiveResult {
	response, err := e.ask(ctx, d)
	r := resultOf(d, err)
	r.Cell = response
	return r
}

func (e cellForwarder) ask(ctx context.Context, d *agentv1.Directive) ([]byte, error) {
	set := driver.Dataset{Namespace: d.GetDataset().GetNamespace(), Name: d.GetDataset().GetName()}
	name := d.GetRole().GetDriver()
	if e.cfg.Catalog.Find(name).Guard == nil {
		return nil, fmt.Errorf("dataset %s cannot be a cell of a KeySpace because it uses driver %q. A cell requires PostgreSQL: %w",
			set.Key(), name, driver.ErrRefused)
	}
	g, err := guardclient.Begin(e.guards, driver.Call{Incarnation: d.GetIncarnation(), Epoch: d.GetEpoch(), Dataset: set})
	if err != nil {
		return nil, err
	}
	if !g.Status.GetCanOwnSlots() {
		return nil, fmt.Errorf("dataset %s (driver %s) cannot be a cell of a KeySpace. "+
			"A cell requires PostgreSQL with the current tripod-guard image in the database pod: %w",
			set.Key(), name, driver.ErrRefused)
	}
	r, err := g.Do(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_Cell{Cell: d.GetCell()}})
	return r.GetCell(), err
}
