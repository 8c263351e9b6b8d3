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
	"tripod.dev/tripod/internal/release/releaseorder"
)

// checkRun limits a plan to the applications that it selects, and a team to its own.
func checkRun(ctx context.Context, c *check, before, run *v1alpha1.RecoveryRun) error {
	if before != nil {
		return nil
	}
	anyRun, ref := onTripod("create", "recoveryruns", "", run.Name), run.Spec.Application
	byTeam := !c.may(ctx, anyRun)
	if run.Spec.ForPlan() || ref.Namespace == "" {
		c.require(ctx, anyRun, "moving the applications of a whole data center or region")
		return nil
	}
	if byTeam {
		c.require(ctx, onTripod(v1alpha1.VerbMove, "applications", ref.Namespace, ref.Name), "requesting a recovery run")
	}
	if len(c.refusals) > 0 || !byTeam && run.Spec.Plan == "" {
		return nil
	}
	app, err1 := get[v1alpha1.Application](ctx, c.rules, tripod("applications"), ref.Namespace, ref.Name)
	plan, err2 := get[v1alpha1.RecoveryPlan](ctx, c.rules, tripod("recoveryplans"), "", run.Spec.Plan)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	switch {
	case app == nil:
		c.refuse(fmt.Sprintf("there is no application %s/%s: `tripodctl apps` lists them", ref.Namespace, ref.Name))
	case plan != nil && !plan.Spec.Applications.Selects(app):
		c.refuse(fmt.Sprintf("plan %s does not select application %s/%s: specify a plan that selects it, or omit the plan", plan.Name, ref.Namespace, ref.Name))
	case byTeam:
		return checkTeamRun(ctx, c, run, app)
	}
	return nil
}

// checkTeamRun limits a team to its clusters, and to run names that no other team can use.
func checkTeamRun(ctx context.Context, c *check, run *v1alpha1.RecoveryRun, app *v1alpha1.Application) error {
	if !strings.HasPrefix(run.Name, app.Namespace+".") {
		c.refuse(fmt.Sprintf("you may only request runs for your own namespace, so the run's name must begin with that namespace. Name the run %s.%s",
			app.Namespace, run.Name))
	}
	if run.Spec.Slots != nil {
		return checkSlotMoves(ctx, c, run)
	}
	return requireDatasetClusters(ctx, c, app)
}

func requireDatasetClusters(ctx context.Context, c *check, app *v1alpha1.Application) error {
	for _, name := range app.DatasetNames() {
		dataset, err := get[v1alpha1.Dataset](ctx, c.rules, tripod("datasets"), app.Namespace, name)
		if err != nil {
			return err
		}
		if dataset != nil {
			c.requireClusters(ctx, app.Namespace, membersOf(dataset))
		}
	}
	return nil
}

// checkApproval ensures that an approval comes from another person. A token does not say who requested it,
// so a service account counts as everybody who may request its token.
func checkApproval(ctx context.Context, c *check, before, approval *v1alpha1.Approval) error {
	if before != nil || approval.Spec.Decision != v1alpha1.DecisionApprove {
		return nil
	}
	if order, ok := releaseorder.ParseResourceName(approval.Spec.Run); ok {
		return checkOrderApproval(ctx, c, order, approval.Spec.Step)
	}
	if approval.Spec.Step == v1alpha1.StepRetry {
		return nil
	}
	run, err := get[v1alpha1.RecoveryRun](ctx, c.rules, tripod("recoveryruns"), "", approval.Spec.Run)
	if run == nil || run.Spec.OrderedBy(c.user.GetName()) { // the engine ignores the requester's own approval
		return err
	}
	for _, account := range accountsOpenTo(ctx, c, run.Spec.Requester, run.Spec.Impersonator) {
		c.refuse(fmt.Sprintf("user %q can act as service account %s, which requested run %s. "+
			"Self-approval is not allowed, so a different user must approve the run", c.user.GetName(), account, run.Name))
	}
	account, ok := accountOf(c.user)
	if !ok {
		return nil
	}
	plan, err := get[v1alpha1.RecoveryPlan](ctx, c.rules, tripod("recoveryplans"), "", run.Spec.Plan)
	if !slices.Contains(run.ApprovalPolicy(plan).ServiceAccounts, account) {
		c.refuse(serviceAccountRefusal(account))
	}
	return err
}

// accountsOpenTo returns NAMESPACE/NAME of each requester that is a service account whose token the user may request.
func accountsOpenTo(ctx context.Context, c *check, requesters ...string) (accounts []string) {
	if slices.Contains(c.user.GetGroups(), user.SystemPrivilegedGroup) { // an administrator can impersonate anybody
		return nil
	}
	for _, requester := range requesters {
		namespace, name, err := serviceaccount.SplitUsername(requester)
		if err == nil && c.may(ctx, permission{Verb: "create", Resource: "serviceaccounts/token", Namespace: namespace, Name: name}) {
			accounts = append(accounts, namespace+"/"+name)
		}
	}
	return accounts
}

// accountOf returns NAMESPACE/NAME of a service account.
func accountOf(u user.Info) (string, bool) {
	namespace, name, err := serviceaccount.SplitUsername(u.GetName())
	return namespace + "/" + name, err == nil
}

func serviceAccountRefusal(account string) string {
	return fmt.Sprintf(
		"a service account can approve a run only if the run's plan lists the account in spec.approvals.serviceAccounts. "+
			"Have a user approve, or add %s to that list for later runs",
		account)
}
