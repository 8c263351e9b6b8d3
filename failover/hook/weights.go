package hook

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// weights sets all the hook's weights in one write, or none.
func (r *Runner) weights(ctx context.Context, c failover.HookCall) (string, error) {
	wanted, err := wantedWeights(c)
	if err != nil {
		return "", err
	}
	name := client.ObjectKey{Namespace: cmp.Or(c.Hook.Weights.Namespace, c.Application.Namespace), Name: c.Hook.Weights.Service}
	g := &v1alpha1.GlobalService{}
	if err := r.cfg.Hub.Get(ctx, name, g); err != nil {
		return "", fmt.Errorf("read GlobalService %s: %w", name, err)
	}
	// A patch, because an update would leave a weight of 0 out, and the default is 1.
	var patch, changes []string
	for _, cluster := range slices.Sorted(maps.Keys(wanted)) {
		before := len(patch)
		for i, e := range g.Spec.Endpoints {
			if e.Cluster == cluster {
				patch = append(patch,
					fmt.Sprintf(`{"op":"test","path":"/spec/endpoints/%d/cluster","value":%q},{"op":"add","path":"/spec/endpoints/%[1]d/weight","value":%[3]d}`,
						i, cluster, wanted[cluster]))
				changes = append(changes, fmt.Sprintf("%s from %d to %d", cluster, e.Weight, wanted[cluster]))
			}
		}
		if len(patch) == before {
			return "", fmt.Errorf("GlobalService %s has no endpoint in cluster %s: no weight was changed", name, cluster)
		}
	}
	if err := r.cfg.Hub.Patch(ctx, g, client.RawPatch(types.JSONPatchType, []byte("["+strings.Join(patch, ",")+"]")),
		client.FieldOwner(fieldManager)); err != nil {
		return "", fmt.Errorf("set the weights of GlobalService %s: %w", name, err)
	}
	return fmt.Sprintf("the hook changed the weights of GlobalService %s: %s", name, strings.Join(changes, ", ")), nil
}

// wantedWeights are the hook's weights by cluster.
func wantedWeights(c failover.HookCall) (map[string]v1alpha1.EndpointWeight, error) {
	h, wanted := c.Hook.Weights, map[string]v1alpha1.EndpointWeight{}
	maps.Copy(wanted, h.Clusters)
	for in, weight := range map[v1alpha1.HookPlace]*v1alpha1.EndpointWeight{v1alpha1.HookActive: h.Active, v1alpha1.HookTarget: h.Target} {
		if weight == nil {
			continue
		}
		cluster, err := placeOf(c, in)
		if err != nil {
			return nil, err
		}
		wanted[cluster] = *weight
	}
	return wanted, nil
}
