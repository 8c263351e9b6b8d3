package cronjobs

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// owner is the Application or Placement that decides where a CronJob runs.
type owner struct {
	// found is false if there is none. Any cluster may then start a Job.
	found bool
	// placement is the Placement's name, and empty for an Application.
	placement string
	// clusters should have the CronJob, and those in eligible may start its Jobs.
	clusters, eligible []string
	// removeGate is true if the CronJob's application no longer asks for a start gate.
	removeGate bool
}

func (o owner) isEligible(cluster string) bool {
	return !o.found || slices.Contains(o.eligible, cluster)
}

func (t *term) applicationOwner(ctx context.Context, k key) (owner, error) {
	var app v1alpha1.Application
	if err := t.Client.Get(ctx, client.ObjectKey{Namespace: k.namespace, Name: k.application}, &app); client.IgnoreNotFound(err) != nil {
		return owner{}, fmt.Errorf("cannot read application %s: %w", k.application, err)
	}
	if app.Spec.Standby == nil {
		return owner{removeGate: true}, nil
	}
	o := owner{found: true, clusters: app.Spec.Standby.ClusterNames(), removeGate: !app.Spec.Standby.GatesCronJobs()}
	if app.Status.Standby == nil {
		return o, nil
	}
	// status.standby.active changes only after a move. No Job starts during the move.
	for _, name := range app.DatasetNames() {
		var d v1alpha1.Dataset
		if err := t.Client.Get(ctx, client.ObjectKey{Namespace: k.namespace, Name: name}, &d); client.IgnoreNotFound(err) != nil {
			return owner{}, fmt.Errorf("cannot read dataset %s: %w", name, err)
		}
		if d.Status.Primary != app.Status.Standby.Active || d.Status.Phase != v1alpha1.DatasetSteady && d.Status.Phase != v1alpha1.DatasetClosing {
			return o, nil
		}
	}
	o.eligible = []string{app.Status.Standby.Active}
	return o, nil
}

// placementOwner combines the Placements that exist. There are several only while one takes the CronJob over from another.
func (t *term) placementOwner(ctx context.Context, namespace string, names []string) (o owner, _ error) {
	for _, name := range names {
		var p v1alpha1.Placement
		if err := t.Client.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, &p); apierrors.IsNotFound(err) {
			continue
		} else if err != nil {
			return owner{}, fmt.Errorf("cannot read placement %s: %w", name, err)
		}
		o.found, o.placement = true, name
		for _, decision := range p.Status.Decisions {
			o.clusters = append(o.clusters, decision.Cluster)
		}
	}
	o.eligible = o.clusters
	return o, nil
}
