package service

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// order checks the names in a request against the fleet, and fills in what the request leaves open.
type order struct {
	Config
	asked *hubv1.StartRunRequest
	// run is the draft that StartRun creates, and spec points into it.
	run  *v1alpha1.RecoveryRun
	spec *v1alpha1.RecoveryRunSpec
	// needless says that the datasets are where the order would bring them.
	needless error
}

func (o *order) complete(ctx context.Context) error {
	if o.asked.GetRepeat() != "" {
		return o.repeat(ctx)
	}
	if o.spec.Action == v1alpha1.ActionMoveSlots {
		return o.planSlotMoves(ctx)
	}
	if o.spec.Plan != "" {
		// A team may use a plan that it may not read. The engine then refuses a misspelt one.
		if err := o.get(ctx, plans, "plan", o.asked.GetPlan(), &v1alpha1.RecoveryPlan{}); err != nil && !apierrors.IsForbidden(err) {
			return err
		}
	}
	if o.spec.InsteadOf != "" {
		if err := o.get(ctx, runs, "instead_of", o.asked.GetInsteadOf(), &v1alpha1.RecoveryRun{}); err != nil {
			return err
		}
	}
	if o.spec.ForPlan() {
		return o.ofPlace(ctx)
	}
	return o.ofApplication(ctx)
}

// repeat takes a run's order once more, of a new requester and part of no other run.
func (o *order) repeat(ctx context.Context) error {
	run := &v1alpha1.RecoveryRun{}
	if err := o.get(ctx, runs, "repeat", o.asked.GetRepeat(), run); err != nil {
		return err
	}
	if run.Status.Phase != v1alpha1.RunAborted {
		return Failure(codes.FailedPrecondition, "", "only an aborted run can be repeated, and run %s is in phase %q%s", run.Name, run.Status.Phase, run.Signpost())
	}
	*o.spec = run.Spec
	o.spec.Requester, o.spec.Impersonator, o.spec.Parent, o.spec.ParentUID = "", "", "", ""
	justify(o.spec, o.asked)
	if run.Spec.Slots != nil {
		return o.planRemainingMoves(ctx, run)
	}
	return nil
}

func (o *order) ofPlace(ctx context.Context) error {
	var list v1alpha1.ClusterList
	if err := o.Objects.List(ctx, &list); err != nil {
		return fmt.Errorf("cannot list clusters: %w", err)
	}
	if from := o.spec.From; from.Name() != "" && len(within(list.Items, from)) == 0 {
		return noClusterIn(fieldOf(from), from)
	}
	if o.spec.Action.Drains() {
		o.spec.To = o.spec.From
		return nil
	}
	to := o.asked.GetTo()
	for _, o.spec.To = range []v1alpha1.Place{{Cluster: to}, {Center: to}, {Region: to}} {
		if to == "" || len(within(list.Items, o.spec.To)) > 0 {
			return nil
		}
	}
	return invalid("to", "the target %s is not a known cluster, data center or region: `tripodctl clusters` lists them", to)
}

// fieldOf is the field of the request that names a place.
func fieldOf(from v1alpha1.Place) string {
	switch {
	case from.Cluster != "":
		return "from_cluster"
	case from.Center != "":
		return "from_center"
	}
	return "from_region"
}

func (o *order) ofApplication(ctx context.Context) error {
	app, err := o.application(ctx, "application", o.asked.GetApplication())
	if err != nil {
		return err
	}
	name := client.ObjectKeyFromObject(app)
	datasets, err := o.datasetsOf(ctx, app)
	switch {
	case err != nil:
		return err
	case len(app.DatasetNames()) == 0:
		return Failure(codes.FailedPrecondition, "",
			"application %s has no dataset, so there is no primary to move. The application's traffic is routed to the healthy clusters automatically", name)
	case len(datasets) == 0:
		return Failure(codes.FailedPrecondition, "",
			"the run was not started, because dataset %s of application %s does not exist. Create the Dataset first", app.DatasetNames()[0], name)
	case datasets[0].Status.Primary == "":
		return Failure(codes.FailedPrecondition, "",
			"the run was not started, because dataset %s of application %s has no primary yet. Check the Dataset's conditions", datasets[0].Name, name)
	}
	from, to, already := datasets[0].Status.Primary, o.asked.GetTo(), "there is nothing to move, because application %s is active in cluster %s already"
	for _, d := range datasets {
		if to != "" && d.Status.Primary == from && !slices.Contains(membersOf(d), to) {
			return invalid("to", "the target cluster %s has no replica of dataset %s of application %s. Choose one of the clusters that have a replica: %s",
				to, d.Name, name, strings.Join(membersOf(d), ", "))
		}
	}
	if o.spec.RestoredDatabase != nil {
		return o.ofRestoredDatabase(datasets)
	}
	if o.spec.Backup != "" {
		return o.ofRestore(ctx, app, datasets)
	}
	if o.spec.Action == v1alpha1.ActionFailback {
		d := datasets[max(0, slices.IndexFunc(datasets, func(d *v1alpha1.Dataset) bool { return d.Status.Primary != "" && d.Status.Primary != d.Home() }))]
		from, to, already = d.Status.Primary, d.Home(),
			"there is nothing to fail back, because every dataset of application %s already has its primary in its home cluster "+
				"(%s for dataset "+d.Name+")"
	}
	o.spec.From.Cluster, o.spec.To.Cluster = from, to
	if from == to && o.spec.Action != v1alpha1.ActionDrill {
		o.needless = Failure(codes.FailedPrecondition, hubv1.ReasonNothingToDo, already, name, from)
	}
	return nil
}
