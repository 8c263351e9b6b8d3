package access

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apiserver/pkg/authentication/serviceaccount"
	"k8s.io/apiserver/pkg/authentication/user"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// judgeOrder keeps a plan to the applications that it selects, and a team to its own.
func judgeOrder(ctx context.Context, j *judgement, before, order *v1alpha1.RecoveryRun) error {
	if before != nil {
		return nil
	}
	anyRun, ref := onTripod("create", "recoveryruns", "", order.Name), order.Spec.Application
	byTeam := !j.may(ctx, anyRun)
	if order.Spec.ForPlan() || ref.Namespace == "" {
		j.need(ctx, anyRun, "moving a whole place")
		return nil
	}
	if byTeam {
		j.need(ctx, onTripod(v1alpha1.VerbMove, "applications", ref.Namespace, ref.Name), "ordering a run")
	}
	if len(j.refusals) > 0 || !byTeam && order.Spec.Plan == "" {
		return nil
	}
	app, err1 := get[v1alpha1.Application](ctx, j.rules, tripod("applications"), ref.Namespace, ref.Name)
	plan, err2 := get[v1alpha1.RecoveryPlan](ctx, j.rules, tripod("recoveryplans"), "", order.Spec.Plan)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	switch {
	case app == nil:
		j.refuse(fmt.Sprintf("there is no application %s/%s: `tripodctl apps` lists them", ref.Namespace, ref.Name))
	case plan != nil && !plan.Spec.Applications.Selects(app):
		j.refuse(fmt.Sprintf("plan %s does not select application %s/%s: name a plan that does, or none", plan.Name, ref.Namespace, ref.Name))
	case byTeam:
		return judgeTeamsOrder(ctx, j, order, app)
	}
	return nil
}

// judgeTeamsOrder keeps a team to its clusters, and to names that no other team's run has.
func judgeTeamsOrder(ctx context.Context, j *judgement, order *v1alpha1.RecoveryRun, app *v1alpha1.Application) error {
	if !strings.HasPrefix(order.Name, app.Namespace+".") {
		j.refuse(fmt.Sprintf("the name of a team's run begins with its namespace: call it %s.%s", app.Namespace, order.Name))
	}
	for _, name := range app.DatasetNames() {
		dataset, err := get[v1alpha1.Dataset](ctx, j.rules, tripod("datasets"), app.Namespace, name)
		if err != nil {
			return err
		}
		if dataset != nil {
			j.needClusters(ctx, app.Namespace, membersOf(dataset))
		}
	}
	return nil
}

// judgeApproval sees to it that a yes is another person's. A token does not say who has asked
// for it, so a service account is the same person as everybody who may ask.
func judgeApproval(ctx context.Context, j *judgement, before, word *v1alpha1.Approval) error {
	if before != nil || word.Spec.Decision != v1alpha1.DecisionApprove || word.Spec.Step == v1alpha1.StepRetry {
		return nil
	}
	run, err := get[v1alpha1.RecoveryRun](ctx, j.rules, tripod("recoveryruns"), "", word.Spec.Run)
	if run == nil || run.Spec.OrderedBy(j.user.GetName()) { // the engine counts no word of the requester's
		return err
	}
	for _, requester := range []string{run.Spec.Requester, run.Spec.Impersonator} {
		namespace, name, err := serviceaccount.SplitUsername(requester)
		administrator := slices.Contains(j.user.GetGroups(), user.SystemPrivilegedGroup) // who can be anybody
		if err == nil && !administrator && j.may(ctx, right{Verb: "create", Resource: "serviceaccounts/token", Namespace: namespace, Name: name}) {
			j.refuse(fmt.Sprintf("%q may get tokens of service account %s/%s, which ordered run %s: another person has to approve", j.user.GetName(), namespace, name, run.Name))
		}
	}
	account, ok := accountOf(j.user)
	if !ok {
		return nil
	}
	plan, err := get[v1alpha1.RecoveryPlan](ctx, j.rules, tripod("recoveryplans"), "", run.Spec.Plan)
	if !slices.Contains(run.ApprovalPolicy(plan).ServiceAccounts, account) {
		j.refuse(noPerson(account))
	}
	return err
}

// accountOf is NAMESPACE/NAME of a service account.
func accountOf(u user.Info) (string, bool) {
	namespace, name, err := serviceaccount.SplitUsername(u.GetName())
	return namespace + "/" + name, err == nil
}

func noPerson(account string) string {
	return fmt.Sprintf("a service account approves only runs whose plan names it in spec.approvals.serviceAccounts: have a person approve, or add %s there for later runs", account)
}
