package service

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// annotationRequest is the digest of the request that has made a run.
const annotationRequest = "tripod.dev/request"

var actions = map[hubv1.Run_Action]v1alpha1.Action{
	hubv1.Run_SWITCHOVER: v1alpha1.ActionSwitchover, hubv1.Run_FAILOVER: v1alpha1.ActionFailover,
	hubv1.Run_FAILBACK: v1alpha1.ActionFailback, hubv1.Run_DRILL: v1alpha1.ActionDrill, hubv1.Run_RESTORE: v1alpha1.ActionFailover,
	hubv1.Run_MAINTENANCE: v1alpha1.ActionMaintenance, hubv1.Run_EVACUATE: v1alpha1.ActionEvacuate,
}

func (r *recovery) StartRun(ctx context.Context, asked *hubv1.StartRunRequest) (*hubv1.Run, error) {
	run, err := draft(asked)
	if err != nil {
		return nil, err
	}
	// The key comes first: its run may have changed all that the order is checked against.
	if earlier, err := r.started(ctx, run); !apierrors.IsNotFound(err) && !apierrors.IsForbidden(err) {
		return earlier, err
	}
	o := order{Config: r.Config, asked: asked, run: run, spec: &run.Spec}
	if err := o.complete(ctx); err != nil {
		return nil, err
	}
	var options []client.CreateOption
	if o.needless != nil || asked.GetValidateOnly() { // the hub still says whether a move is under way
		options = append(options, client.DryRunAll)
	}
	switch err := r.Objects.Create(ctx, run, options...); {
	case apierrors.IsAlreadyExists(err):
		return r.started(ctx, run)
	case err != nil && run.Spec.Slots != nil:
		return nil, ofWrite(fmt.Errorf("cannot request the move of key slots between cells: %w", err))
	case err != nil:
		return nil, ofWrite(fmt.Errorf("cannot request the %s: %w", strings.ToLower(string(run.Spec.Action)), err))
	}
	shown := showRun(run, hubv1.View_BASIC)
	if asked.GetValidateOnly() { // no such run exists
		shown.Name, shown.Uid, shown.State, shown.CreateTime, shown.Ways = "", "", hubv1.Run_STATE_UNSPECIFIED, nil, nil
	}
	return shown, o.needless
}

// started returns the run that the same request has made before.
func (c Config) started(ctx context.Context, wanted *v1alpha1.RecoveryRun) (*hubv1.Run, error) {
	run := &v1alpha1.RecoveryRun{}
	if err := c.Objects.Get(ctx, client.ObjectKeyFromObject(wanted), run); err != nil {
		return nil, err
	}
	if run.Annotations[annotationRequest] != wanted.Annotations[annotationRequest] {
		return nil, &failure{error: fmt.Errorf("no new run was started, because the idempotency key already started run %s with a different request. "+
			"Use a new key for each request", run.Name),
			code: codes.AlreadyExists, reason: hubv1.ReasonKeyReused, run: run.Name}
	}
	return showRun(run, hubv1.View_BASIC), nil
}

// draft is the run of a request, as far as the request alone says it.
func draft(asked *hubv1.StartRunRequest) (run *v1alpha1.RecoveryRun, err error) {
	if asked.GetAction() == hubv1.Run_MOVE_SLOTS || asked.GetMoveSlots() != nil {
		return draftSlotMoves(asked)
	}
	optional := func(collection, field, text string) (name string) {
		if text != "" && err == nil {
			name, err = nameIn(collection, field, text)
		}
		return name
	}
	spec := v1alpha1.RecoveryRunSpec{Action: actions[asked.GetAction()],
		From: v1alpha1.Place{Center: asked.GetFromCenter(), Region: asked.GetFromRegion(), Cluster: asked.GetFromCluster()},
		To:   v1alpha1.Place{Cluster: asked.GetTo()}, PauseLimitSeconds: int32(asked.GetPauseLimit().GetSeconds()),
		Plan: optional(plans, "plan", asked.GetPlan()), InsteadOf: optional(runs, "instead_of", asked.GetInsteadOf()), Backup: asked.GetBackup(),
		RestoredDatabase: restoredDatabase(asked)}
	prefix := cmp.Or(spec.Plan, nameOfPlace(spec.From)) + ".ordered-"
	if spec.Action.Drains() {
		prefix = nameOfPlace(spec.From) + "." + strings.ToLower(string(spec.Action)) + "-"
	}
	if asked.GetApplication() != "" && err == nil {
		var key client.ObjectKey
		key, err = applicationKey("application", asked.GetApplication())
		spec.Application, prefix = v1alpha1.ApplicationReference(key), key.Namespace+"."+key.Name+".ordered-"
	}
	if repeated := optional(runs, "repeat", asked.GetRepeat()); repeated != "" {
		prefix = repeated + ".again-"
	}
	if err := cmp.Or(err, contradiction(asked, spec)); err != nil {
		return nil, err
	}
	justify(&spec, asked)
	run = &v1alpha1.RecoveryRun{Spec: spec}
	run.Annotations = map[string]string{annotationRequest: digest(spec.Action, spec.Plan, spec.From.Center, spec.From.Region,
		asked.GetTo()+spec.From.Cluster, spec.InsteadOf+spec.Backup+asked.GetRestoredDatabase().GetUid(), spec.PauseLimit())}
	run.Name, err = keyedName(prefix, asked.GetRequestId())
	return run, err
}

// justify takes the reason and the change number from a request, where it has them. Break-glass is
// never inherited from a repeated run.
func justify(spec *v1alpha1.RecoveryRunSpec, asked *hubv1.StartRunRequest) {
	spec.Reason = cmp.Or(strings.TrimSpace(asked.GetReason()), spec.Reason)
	spec.ChangeNumber = cmp.Or(strings.TrimSpace(asked.GetChangeNumber()), spec.ChangeNumber)
	if spec.Override = ""; asked.GetBreakGlass() {
		spec.Override = v1alpha1.OverrideBreakGlass
	}
}

// nameOfPlace can begin the name of an object, whatever a center or a region is called.
func nameOfPlace(p v1alpha1.Place) string {
	if len(validation.IsDNS1123Subdomain(p.Name())) > 0 {
		return "place-" + digest(p.Name())
	}
	return p.Name()
}

func contradiction(asked *hubv1.StartRunRequest, spec v1alpha1.RecoveryRunSpec) error {
	limitErr, restoreErr, place := validatePauseLimit(asked), validateRestore(asked, spec), spec.From.Name() != ""
	switch {
	case asked.GetBreakGlass() && strings.TrimSpace(asked.GetReason()) == "":
		return invalid("reason",
			"a break-glass request bypasses mandatory recovery plans, so it needs a reason. Add --reason, or set the \"reason\" field")
	case asked.GetRepeat() != "" && spec != (v1alpha1.RecoveryRunSpec{}):
		return invalid("repeat", "the \"repeat\" field resubmits an earlier run's request, so it cannot be combined with a new request: omit the other fields")
	case asked.GetRepeat() != "":
	case spec.Action == "":
		return invalid("action", "the request has no action: specify SWITCHOVER, FAILOVER, FAILBACK, DRILL, RESTORE, MAINTENANCE, MOVE_SLOTS or EVACUATE")
	case spec.Action == v1alpha1.ActionEvacuate && (spec.From.Region == "" || spec.From.Center+asked.GetTo() != ""):
		return invalid("from_region", "an evacuation must specify a region, and must not specify a data center or a target")
	case spec.Action != v1alpha1.ActionMaintenance && spec.From.Cluster != "":
		return invalid("from_cluster", "from_cluster is valid only for the action MAINTENANCE. Specify an application, a data center or a region instead")
	case spec.Action == v1alpha1.ActionMaintenance && ((spec.From.Center == "") == (spec.From.Cluster == "") || spec.From.Region+asked.GetTo() != ""):
		return invalid("from_center", "a maintenance request must specify either a data center or a cluster, and must not specify a region or a target")
	case restoreErr != nil:
		return restoreErr
	case limitErr != nil:
		return limitErr
	case spec.From.Center != "" && spec.From.Region != "":
		return invalid("from_region", "both a data center and a region were given. Specify only the one to move applications out of")
	case place && !spec.ForPlan():
		return invalid("application", "both an application and a data center or region were given. Specify only one of them")
	case !place && spec.ForPlan() && (spec.Plan == "" || spec.Action == v1alpha1.ActionFailover || spec.Action == v1alpha1.ActionSwitchover):
		return invalid("application", "the request does not say what to move. Name one application, or the data center or region to evacuate. "+
			"A drill or a failback also accepts a recovery plan alone")
	case spec.Action == v1alpha1.ActionFailback && asked.GetTo() != "":
		return invalid("to",
			"a failback takes no target, because it always returns the application to its home cluster. Omit the target, or request a switchover")
	}
	return nil
}

func validatePauseLimit(request *hubv1.StartRunRequest) error {
	if limit := request.GetPauseLimit().AsDuration(); request.GetPauseLimit() != nil && (limit < time.Second || limit > time.Hour || limit%time.Second != 0) {
		return invalid("pause_limit", "the pause limit %s (how long writes may be blocked) is invalid. Specify whole seconds from 1s to 1h", limit)
	}
	return nil
}
