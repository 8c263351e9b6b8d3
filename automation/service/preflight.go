package service

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/automation/forecast"
	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

const assessmentTimeout = 3 * time.Second

func (r *recovery) Preflight(ctx context.Context, asked *hubv1.PreflightRequest) (*hubv1.PreflightResponse, error) {
	if strings.Contains(asked.GetName(), "/"+keySpaces+"/") {
		return r.preflightKeySpace(ctx, asked.GetName())
	}
	if strings.HasPrefix(asked.GetName(), "namespaces/") {
		return r.preflightApplication(ctx, asked.GetName())
	}
	plan := &v1alpha1.RecoveryPlan{}
	if err := r.get(ctx, plans, "name", asked.GetName(), plan); err != nil {
		return nil, err
	}
	answer := showChecks(plan.Status.Preflight, plan.Status.Conditions)
	if plan.Status.ObservedGeneration != plan.Generation {
		answer.Ready = nil
	}
	answer.Passed = answer.GetReady().GetStatus() == string(metav1.ConditionTrue)
	var apps v1alpha1.ApplicationList
	var earlier v1alpha1.RecoveryRunList
	switch err := cmp.Or(r.Objects.List(ctx, &apps), r.Objects.List(ctx, &earlier)); {
	case apierrors.IsForbidden(err): // the checks take the right to the plan alone
		return answer, nil
	case err != nil:
		return nil, err
	}
	for _, e := range forecast.Of(plan, apps.Items, earlier.Items) {
		answer.Estimates = append(answer.Estimates, &hubv1.PreflightResponse_Estimate{Part: e.Part, Action: showAction(e.Action), RunCount: int32(e.Runs),
			Median: durationpb.New(e.Median), Longest: durationpb.New(e.Longest)})
	}
	return answer, nil
}

// assessedApplication waits briefly until an application's checks reflect its latest change. A script that has just seen
// StandbyReady would otherwise get the failed checks from before.
func (r *recovery) assessedApplication(ctx context.Context, name string) (app *v1alpha1.Application, err error) {
	deadline := time.Now().Add(assessmentTimeout)
	err = wait.PollUntilContextCancel(ctx, 100*time.Millisecond, true, func(ctx context.Context) (done bool, err error) {
		app, err = r.application(ctx, "name", name)
		return err == nil && (isAssessed(app) || time.Now().After(deadline)), err
	})
	return app, err
}

func isAssessed(app *v1alpha1.Application) bool {
	if app.Spec.Standby != nil && app.Status.Standby != nil {
		for _, cluster := range app.Status.Standby.Clusters {
			if slices.ContainsFunc(cluster.Checks, func(c v1alpha1.PreflightCheck) bool { return !slices.Contains(app.Status.Preflight, c) }) {
				return false
			}
		}
	}
	return app.Status.ObservedGeneration == app.Generation
}

func (r *recovery) preflightKeySpace(ctx context.Context, name string) (*hubv1.PreflightResponse, error) {
	k, err := r.keySpace(ctx, "name", name)
	if err != nil {
		return nil, err
	}
	answer := showChecks(k.Status.Preflight, k.Status.Conditions)
	answer.Passed = answer.Passed && meta.IsStatusConditionTrue(k.Status.Conditions, v1alpha1.ConditionReady)
	return answer, nil
}

func (r *recovery) preflightApplication(ctx context.Context, name string) (*hubv1.PreflightResponse, error) {
	app, err := r.assessedApplication(ctx, name)
	if err != nil {
		return nil, err
	}
	answer := showChecks(app.Status.Preflight, app.Status.Conditions)
	// An older hub has no KeySpaces, and the caller may lack the permission to list them.
	var spaces v1alpha1.KeySpaceList
	if err := r.Objects.List(ctx, &spaces, client.InNamespace(app.Namespace)); client.IgnoreNotFound(err) != nil && !apierrors.IsForbidden(err) {
		return nil, err
	}
	for _, k := range spaces.Items {
		if k.Cell(app.Name) != nil {
			answer.KeySpace, answer.KeySpaceChecks = KeySpaceName(k.Namespace, k.Name), showChecks(k.Status.Preflight, nil).GetChecks()
		}
	}
	return answer, nil
}

// showChecks has passed when there are checks and none has failed.
func showChecks(checks []v1alpha1.PreflightCheck, conditions []metav1.Condition) *hubv1.PreflightResponse {
	answer := &hubv1.PreflightResponse{Passed: len(checks) > 0,
		Ready: showCondition(meta.FindStatusCondition(conditions, v1alpha1.ConditionReady), hubv1.View_BASIC)}
	for _, c := range checks {
		answer.Checks = append(answer.Checks, &hubv1.PreflightResponse_Check{Check: c.Check, Target: c.Target, Result: string(c.Result), Message: c.Message})
		answer.Passed = answer.Passed && c.Result != v1alpha1.PreflightFailed
	}
	return answer
}
