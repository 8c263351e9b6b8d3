package hook

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/trafficshift"
)

// weights shifts a GlobalService to the hook's weights. Each step sets all weights in one write.
func (r *Runner) weights(ctx context.Context, c failover.HookCall) (string, error) {
	wanted, err := wantedWeights(c)
	if err != nil {
		return "", err
	}
	h, g := c.Hook.Weights, &v1alpha1.GlobalService{}
	name := client.ObjectKey{Namespace: cmp.Or(h.Namespace, c.Application.Namespace), Name: h.Service}
	if err := r.cfg.Hub.Get(ctx, name, g); err != nil {
		return "", fmt.Errorf("cannot read GlobalService %s: %w", name, err)
	}
	shift, err := planShift(c, g, wanted)
	if err != nil {
		return "", fmt.Errorf("no weight was changed, because the traffic shift is not possible: %w", err)
	}
	message := fmt.Sprintf("the hook changed the traffic weights of GlobalService %s: %s", name, describeWeights(g, shift, wanted))
	runner := trafficshift.Runner{
		Client: client.WithFieldOwner(r.cfg.Hub, fieldManager), Interval: time.Duration(h.IntervalSeconds) * time.Second, Timeout: c.Bound,
	}
	switch {
	case !g.Spec.Mode.ServesEverywhere():
		// The run may be holding this route back, so waiting for its proof could block the run.
		if err = runner.WriteStep(ctx, shift); h.Steps > 1 {
			message += ". The change was made in one step instead of gradually, because the GlobalService sends all traffic to one cluster (mode ActiveOnly)"
		}
	case g.ClusterDriver() == "" && h.Steps <= 1:
		err = runner.WriteStep(ctx, shift)
	default:
		err = runner.Run(ctx, shift)
	}
	if err != nil && shift.Step == 0 {
		return "", fmt.Errorf("cannot set the traffic weights of GlobalService %s: %w", name, err)
	}
	if err != nil {
		return "", fmt.Errorf("the gradual traffic shift stopped at step %d of %d (to undo it, run `%s`): %w", shift.Step, shift.Steps, shift.UndoCommand(), err)
	}
	return message, nil
}

// planShift continues the shift of an earlier attempt or leader, or starts from the present weights.
func planShift(c failover.HookCall, g *v1alpha1.GlobalService, wanted map[string][]int32) (*trafficshift.Shift, error) {
	// The ID includes the weights, because a run can change its target between two attempts.
	id := fmt.Sprintf("%s/%s/%s/%v", c.Run.Name, c.Run.UID, c.Hook.Name, wanted)
	gradual := c.Hook.Weights.Steps > 1 && g.Spec.Mode.ServesEverywhere()
	if shift := trafficshift.Resume(g, id); gradual && shift != nil {
		return shift, nil
	}
	shift, err := trafficshift.ToWeights(g, wanted, int(c.Hook.Weights.Steps))
	if err != nil {
		return nil, err
	}
	if shift.ID = id; !gradual {
		// A plan may set the weights before it starts the target's pods.
		shift.Steps, shift.Receivers = 1, nil
	}
	return shift, nil
}

func describeWeights(g *v1alpha1.GlobalService, shift *trafficshift.Shift, wanted map[string][]int32) string {
	var changes []string
	for _, cluster := range slices.Sorted(maps.Keys(wanted)) {
		for i, e := range g.Spec.Endpoints {
			if e.Cluster == cluster {
				changes = append(changes, fmt.Sprintf("%s from %d to %d", cluster, shift.Original[i], shift.Final[i]))
			}
		}
	}
	return strings.Join(changes, ", ")
}

// wantedWeights are the hook's weights by cluster. If the active cluster is also the target, the target's weight applies.
func wantedWeights(c failover.HookCall) (map[string][]int32, error) {
	h, wanted := c.Hook.Weights, map[string][]int32{}
	for cluster, weight := range h.Clusters {
		wanted[cluster] = []int32{int32(weight)}
	}
	for _, role := range []struct {
		in     v1alpha1.HookPlace
		weight *v1alpha1.EndpointWeight
	}{{v1alpha1.HookActive, h.Active}, {v1alpha1.HookTarget, h.Target}} {
		if role.weight == nil {
			continue
		}
		cluster, err := placeOf(c, role.in)
		if err != nil {
			return nil, err
		}
		wanted[cluster] = []int32{int32(*role.weight)}
	}
	return wanted, nil
}
