package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/network"
)

// Inject does f and returns when it is in force; the effect says since when. PowerOn
// also waits until the center is ready again.
func (l *Lab) Inject(ctx context.Context, f fault.Fault) (fault.Effect, error) {
	unlock, err := lock(ctx, l.root, l.name, l.report)
	if err != nil {
		return fault.Effect{}, err
	}
	defer unlock()
	// Another process may have changed the lab since it was opened.
	fresh, err := Open(l.root, l.name)
	if err != nil {
		return fault.Effect{}, err
	}
	l.state = fresh.state
	effect, err := l.inject(ctx, f)
	if err == nil && f.Kind == fault.PowerOff && l.state.Hub {
		for _, name := range f.Centers() {
			err = errors.Join(err, l.redirectKubeconfig(name))
		}
	}
	if err != nil {
		return fault.Effect{}, fmt.Errorf("inject %s: %w", f, err)
	}
	return effect, nil
}

func (l *Lab) inject(ctx context.Context, f fault.Fault) (fault.Effect, error) {
	switch f.Kind {
	case fault.Cut, fault.Heal:
		return l.injectCut(ctx, f)
	case fault.Delay, fault.Distances:
		return l.injectDelay(ctx, f)
	}
	nodes, err := l.targets(f)
	if err != nil {
		return fault.Effect{}, err
	}
	switch f.Kind {
	case fault.Isolate, fault.IsolateNode:
		return l.injectCut(ctx, f)
	case fault.PowerOff, fault.PowerOffNode:
		at, count, err := l.powerOff(ctx, nodes...)
		return effect(f, at, count), err
	case fault.PowerOn, fault.PowerOnNode:
		return l.injectPowerOn(ctx, f, nodes)
	case fault.SlowDisk:
		err := l.limitDisks(nodes, slowDiskWrites)
		return effect(f, now(), 0), err
	case fault.FillVolume, fault.FailVolume, fault.RepairVolume:
		return l.injectVolumeFault(ctx, f, nodes[0])
	}
	signals := map[fault.Kind]unix.Signal{fault.Kill: unix.SIGKILL, fault.Stop: unix.SIGSTOP, fault.Cont: unix.SIGCONT}
	if signal, ok := signals[f.Kind]; ok {
		return l.signal(ctx, f, nodes, signal)
	}
	return fault.Effect{}, fmt.Errorf("the lab does not know how to %s", f.Kind)
}

// targets returns the nodes that f affects.
func (l *Lab) targets(f fault.Fault) ([]center.Plan, error) {
	if f.Node == "" && f.Process == "" {
		var nodes []center.Plan
		for _, name := range f.Centers() {
			plan, err := l.plan(name)
			if err != nil {
				return nil, err
			}
			nodes = append(nodes, plan.Machines()...)
		}
		return nodes, nil
	}
	node, err := l.node(cmp.Or(f.Node, f.Center))
	if _, inPod := containerPrograms[f.Process]; inPod {
		return node.Machines(), err
	}
	return []center.Plan{node}, err
}

// injectCut changes which packets the bridge drops. Heal also ends slow disks.
func (l *Lab) injectCut(ctx context.Context, f fault.Fault) (fault.Effect, error) {
	cuts, isolated := l.cuts().With(f, l.state.Centers), l.state.IsolatedNodes
	switch {
	case f.Kind == fault.Heal:
		isolated = nil
	case f.Kind == fault.IsolateNode && !slices.Contains(isolated, f.Node):
		isolated = append(isolated, f.Node)
	}
	if err := network.Cut(ctx, l.state.Toolbox, l.machines(), cuts, isolated); err != nil {
		return fault.Effect{}, err
	}
	at := now()
	l.state.Cuts, l.state.IsolatedNodes = cuts.Sorted(), isolated
	err := l.save()
	if err == nil && f.Kind == fault.Heal {
		err = l.limitDisks(l.machines(), 0)
	}
	return effect(f, at, 0), err
}

func (l *Lab) injectPowerOn(ctx context.Context, f fault.Fault, nodes []center.Plan) (fault.Effect, error) {
	for _, node := range nodes {
		b, err := l.ensurePower(ctx, node)
		if err != nil {
			return fault.Effect{}, err
		}
		if err := b.Close(); err != nil {
			return fault.Effect{}, fmt.Errorf("close machine: %w", err)
		}
	}
	at := now()
	images := newImagery(l)
	close(images.done) // the disk has the images
	return effect(f, at, 0), l.bringUpMachines(ctx, nodes, images)
}

// signal strikes all victims, then takes the time: the fault is in force when the last
// of them was struck. It returns when the nodes, too, know of those that were
// killed: whoever repairs them at once would take them for running.
func (l *Lab) signal(ctx context.Context, f fault.Fault, nodes []center.Plan, signal unix.Signal) (fault.Effect, error) {
	var boxes []*box
	for _, node := range nodes {
		b, err := l.findBox(ctx, node)
		if err != nil {
			return fault.Effect{}, err
		}
		if b != nil {
			defer b.Close()
			boxes = append(boxes, b)
		}
	}
	if len(boxes) == 0 {
		return fault.Effect{}, fmt.Errorf("%s has no power", f.Center)
	}
	victims, err := l.victims(ctx, f.Process, boxes...)
	if err != nil {
		return fault.Effect{}, err
	}
	for _, pid := range victims {
		if err := unix.Kill(pid, signal); err != nil && !errors.Is(err, unix.ESRCH) {
			return fault.Effect{}, fmt.Errorf("signal process %d: %w", pid, err)
		}
	}
	struck := now()
	if signal == unix.SIGKILL {
		for _, b := range boxes {
			err = errors.Join(err, awaitEnd(ctx, b, f.Process))
		}
	}
	return effect(f, struck, len(victims)), err
}

func (l *Lab) cuts() fault.Cuts {
	cuts := fault.Cuts{}
	for _, direction := range l.state.Cuts {
		cuts[direction] = true
	}
	return cuts
}

func (l *Lab) plan(name string) (center.Plan, error) {
	i := slices.IndexFunc(l.plans, func(p center.Plan) bool { return p.Name == name })
	if i < 0 {
		return center.Plan{}, fmt.Errorf("lab %s has no center %q, only %v", l.name, name, l.state.Centers)
	}
	return l.plans[i], nil
}

func effect(f fault.Fault, at moment, processes int) fault.Effect {
	return fault.Effect{Fault: f, Monotonic: at.monotonic, Wall: at.wall, Processes: processes}
}
