package lab

import (
	"context"
	"fmt"

	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/internal/volume"
)

func (l *Lab) volume(b *box) volume.Volume {
	return volume.Volume{
		Image: l.path(b.plan.Name, "volume.img"), Directory: l.state.Volume, Node: b.plan.Address.String(), PID: b.pid, Toolbox: l.state.Toolbox,
	}
}

// repairVolume makes the node's volume healthy, if the lab has volumes.
func (l *Lab) repairVolume(ctx context.Context, b *box) error {
	if l.state.Volume == "" {
		return nil
	}
	processes, err := b.plan.Cgroup.Processes()
	if err != nil {
		return err
	}
	return l.volume(b).Repair(ctx, processes)
}

func (l *Lab) injectVolumeFault(ctx context.Context, f fault.Fault, node center.Plan) (fault.Effect, error) {
	if l.state.Volume == "" {
		return fault.Effect{}, fmt.Errorf("lab %s has no volumes; run multikind down, then multikind up --volume DIRECTORY", l.name)
	}
	b, err := l.runningBox(ctx, node)
	if err != nil {
		return fault.Effect{}, err
	}
	defer b.Close()
	switch f.Kind {
	case fault.FillVolume:
		err = l.volume(b).Fill()
	case fault.FailVolume:
		err = l.volume(b).Fail()
	default:
		err = l.repairVolume(ctx, b)
	}
	return effect(f, now(), 0), err
}
