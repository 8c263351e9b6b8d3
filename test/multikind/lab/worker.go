package lab

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/test/multikind/center"
)

// machines returns every node of the lab.
func (l *Lab) machines() []center.Plan {
	var all []center.Plan
	for _, plan := range l.plans {
		all = append(all, plan.Machines()...)
	}
	return all
}

// node finds a node by its name. A center's first node has the center's name.
func (l *Lab) node(name string) (center.Plan, error) {
	var names []string
	for _, node := range l.machines() {
		if node.Name == name {
			return node, nil
		}
		names = append(names, node.Name)
	}
	return center.Plan{}, fmt.Errorf("lab %s has no node %q, only %v", l.name, name, names)
}

// bringUpMachines makes nodes of one center ready: the first node, if it is among them, and
// then the workers.
func (l *Lab) bringUpMachines(ctx context.Context, nodes []center.Plan, images *imagery) error {
	if !nodes[0].IsWorker() {
		if err := l.bringUp(ctx, nodes[0], images); err != nil {
			return err
		}
		nodes = nodes[1:]
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, worker := range nodes {
		group.Go(func() error { return l.bringUpWorker(ctx, worker, images) })
	}
	return group.Wait()
}

// bringUpWorker takes a worker from any condition to Ready.
func (l *Lab) bringUpWorker(ctx context.Context, worker center.Plan, images *imagery) error {
	b, err := l.repairMachine(ctx, worker)
	if err != nil {
		return err
	}
	defer b.Close()
	if l.state.Nodes == NodesBare {
		return nil
	}
	first, err := l.plan(worker.Center)
	if err != nil {
		return err
	}
	cluster, err := l.prepareCluster(first)
	if err != nil {
		return err
	}
	if err := worker.PrepareWorker(l.path(worker.Name, "lib"), l.path(first.Name, "lib")); err != nil {
		return err
	}
	if err := l.bringUpNode(ctx, b, cluster, images); err != nil {
		return err
	}
	proxy := worker.HealthURLs()[center.Proxy]
	if err := await(ctx, b, center.Proxy, center.Proxy, func(ctx context.Context) error { return cluster.healthy(ctx, proxy) }); err != nil {
		return err
	}
	l.report(worker.Name + ": node is ready")
	return nil
}
