package placement

import (
	"fmt"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// drain adapts a finished division to a maintenance. The clusters in service get enough replicas to
// run the template without the others, whose maintenance counts as one of the lost centers of
// spec.replicas.survive. A cluster under maintenance keeps its share until its workloads are to
// stop, and has it again while it is restored, so that capacity never falls below what is declared.
func (w *work) drain(d *division, t Template) {
	inService := slices.DeleteFunc(slices.Clone(d.clusters), func(c Cluster) bool { return c.Maintenance != "" })
	if len(inService) == len(d.clusters) {
		return
	}
	rest := w.division(nil, inService, t)
	rest.survive = max(0, rest.survive-1)
	switch {
	case t.Ref.Kind == "StatefulSet":
		w.notDrained = fmt.Sprintf("the pods of %s cannot move to another cluster, because they must stay with their volumes", t.Key())
		return
	case len(inService) == 0:
		w.notDrained = "the pods cannot move to another cluster, because all of the placement's clusters are under maintenance"
		return
	case !rest.run():
		w.notDrained = fmt.Sprintf("the pods cannot leave the cluster under maintenance, because the other clusters lack the capacity for %s", t.Key())
		return
	}
	added := rest.shares
	for i, c := range d.clusters {
		switch c.Maintenance {
		case "":
			d.shares[i], added = max(d.shares[i], added[0]), added[1:]
		case v1alpha1.MaintenanceStoppingWorkloads, v1alpha1.MaintenanceDrained:
			d.shares[i] = 0
		}
	}
}
