package access

import (
	"context"
	"fmt"
	"strings"
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/client-go/kubernetes"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// nameIn is who a cluster takes a for.
func (a *actor) nameIn(ctx context.Context, cluster string) (string, error) {
	review, err := kubernetes.NewForConfigOrDie(a.through("/clusters/"+cluster).config).AuthenticationV1().SelfSubjectReviews().
		Create(ctx, &authenticationv1.SelfSubjectReview{}, metav1.CreateOptions{})
	return fmt.Sprint(review.Status.UserInfo.Username, review.Status.UserInfo.Groups), err
}

const throughGateway = "{apiGroups: [tripod.dev], resources: [clusters/proxy], verbs: [get, create]}"

func (f *fleet) accountsAreRenamed(t *testing.T) {
	const name = "system:serviceaccount:bots:backup"
	f.root.creates(t, grant("", name, throughGateway)...)
	team := f.team(t, "bots")
	for _, a := range []*actor{f.account(t, "bots", "backup"), team.as(name)} {
		got, err := a.nameIn(t.Context(), "north-1")
		if want := "tripod:serviceaccount:bots:backup[tripod:serviceaccounts tripod:serviceaccounts:bots system:authenticated]"; err != nil || got != want {
			t.Errorf("arrived as %s, %v, want %s", got, err, want)
		}
	}
	f.north.creates(t, binding("", "backup", "cluster-admin", name))
	contains(t, f.root.tripodctl(t, 2, "access explain "+name+" get secrets --cluster north-1"), "no binding of user tripod:serviceaccount:bots:backup")
}

func (f *fleet) approvalsArePeople(t *testing.T) {
	const ordersAs, approvesAs = "system:serviceaccount:ci:orders", "system:serviceaccount:ci:approves"
	ctx := t.Context()
	f.root.creates(t, manifest("Namespace ci", ""), manifest("Application ci/app", "spec: {}"), binding("ci", "eve", "edit", "eve"),
		binding("", "orders", "tripod:operator", ordersAs), binding("", "approves", "tripod:approver", approvesAs),
		manifest("RecoveryPlan people", "spec: {applications: {}, approvals: {groups: [wanted]}}"),
		manifest("RecoveryPlan robots", "spec: {applications: {}, approvals: {serviceAccounts: [ci/approves]}}"))
	eve, orders, approves := f.holder(t, "eve", "tripod:approver"), f.account(t, "ci", "orders"), f.account(t, "ci", "approves")
	yes := func(run string) string {
		return manifest("Approval "+strings.Split(run, ",")[0], "spec: {decision: Approve, run: "+run+"}")
	}

	eve.as(ordersAs).creates(t, manifest("RecoveryRun masked", ordering("ci", "people")))
	contains(t, f.root.awaits(t, "RecoveryRun masked", "Aborted"), `"impersonator":"eve"`, `"requester":"`+ordersAs)
	refused(t, eve.create(ctx, yes("masked")), "cannot approve it")
	refused(t, eve.as(approvesAs).create(ctx, yes("masked")), "do not impersonate")
	refused(t, approves.create(ctx, yes("masked")), "spec.approvals.serviceAccounts")
	refused(t, f.root.as(user.APIServerUser).create(ctx, manifest("RecoveryRun nameless", ordering("ci", ""))), "reserved for the hub")

	orders.creates(t, manifest("RecoveryRun token", ordering("ci", "robots")))
	refused(t, eve.create(ctx, yes("token")), "can act as service account ci/orders")
	f.root.awaits(t, "RecoveryRun token", "Aborted")
	contains(t, fmt.Sprint(approves.create(ctx, yes("token"))), "is not waiting for an approval of step") // the right is there

	var groups []string
	for i := range 70 {
		groups = append(groups, fmt.Sprint("g", i))
	}
	f.asking(t, orders, "asking", "{groups: [wanted]}")
	f.holder(t, "busy", "tripod:approver", append(groups, "wanted")...).creates(t, yes("asking, step: hook.ask"))
	contains(t, f.root.awaits(t, "Approval asking", there), `"wanted"`)
}

func (f *fleet) stepsAreJudged(t *testing.T) {
	const own, job = "names: [{namespace: jobs, name: app}]", "job: {in: Named, cluster: north-1, image: a"
	ctx := t.Context()
	f.team(t, "jobs")
	f.root.creates(t, grant("", "olga", "{apiGroups: [tripod.dev], resources: [recoveryplans], verbs: [runjobs]}")...)
	olga := f.holder(t, "olga", "tripod:operator", "oidc:jobs")
	olga.creates(t, manifest("RecoveryPlan nightly", stepping(own, job+"}")))
	contains(t, olga.awaits(t, "RecoveryPlan nightly", there), v1alpha1.AnnotationJudged)
	for change, says := range map[string]string{
		stepping(own, job+", namespace: other}"):                                         "create on jobs.batch in namespace other",
		stepping("labelSelector: {}", job+"}"):                                           "create on jobs.batch in the whole hub",
		stepping(own, "scale: {in: Named, cluster: north-1, name: a, namespace: other}"): "patch on deployments",
		stepping(own, "scale: {in: Named, cluster: south-1, name: a}"):                   "use on clusters",
		stepping(own, "weights: {service: a, target: 1, namespace: other}"):              "patch on globalservices",
		stepping(own, "job: {in: Active, image: a}"):                                     "use on clusters.tripod.dev in namespace jobs",
		stepping(own, "http: {url: 'http://[::1]:80'}"):                                  "stepAccess.allow",
	} {
		refused(t, olga.patch(ctx, "RecoveryPlan nightly", change), says)
	}
	f.root.creates(t, manifest("Namespace unselected", ""), manifest("Application unselected/app", "spec: {}"))
	refused(t, olga.create(ctx, manifest("RecoveryRun borrowed", ordering("unselected", "nightly"))), "plan nightly does not select")

	// A step with a Secret stays as its author has written it.
	f.root.creates(t, manifest("RecoveryPlan told", stepping("", "http: {url: 'https://a.example.test', headerSecret: token}")))
	must(t, olga.patch(ctx, "RecoveryPlan told", "spec: {approvals: {required: 2}}"))
	refused(t, olga.patch(ctx, "RecoveryPlan told", stepping("", "http: {url: 'https://b.example.test', headerSecret: token}")), `get on secrets "token"`)
}

func (f *fleet) commandsWork(t *testing.T) {
	team, operator := f.team(t, "shop"), f.holder(t, "otto", "tripod:operator")
	team.creates(t, manifest("Application shop/app", "spec: {}"))
	refused(t, team.create(t.Context(), manifest("RecoveryRun pay.ledger.7", ordering("shop", ""))), "must begin with that namespace")
	team.creates(t, manifest("RecoveryRun shop.run", ordering("shop", "")))
	f.root.awaits(t, "ConfigMap tripod-system/evidence-shop.run", there)
	for _, a := range []*actor{team, operator, f.holder(t, "anna", "tripod:approver")} {
		for command, want := range map[string]string{
			"apps -n shop -o json": `"namespace": "shop"`, "runs": "shop.run", "runs -n shop": "shop.run", "run shop.run -w": "Aborted",
			"report shop.run": "verified", "evidence verify": "shop.run", "kubeconfig": "name: shop/app",
		} {
			contains(t, a.tripodctl(t, map[string]int{"run shop.run -w": 2}[command], command), want)
		}
	}
	contains(t, team.tripodctl(t, 0, "apps"), "shop app")
	for _, selector := range []string{"", v1alpha1.FieldRunNamespace + "!=shop", v1alpha1.FieldRunNamespace + "="} {
		runs, _ := team.at(manifest("RecoveryRun ", ""))
		_, err := runs.List(t.Context(), metav1.ListOptions{FieldSelector: selector})
		refused(t, err, "cluster scope")
	}
	f.root.creates(t, manifest("ConfigMap tripod-system/private", ""))
	_, err := operator.read(t.Context(), "ConfigMap tripod-system/private")
	refused(t, err, "private")
	operator.tripodctl(t, 0, "audit heads")
	contains(t, operator.tripodctl(t, 1, "hub transfer hub-a"), "no built-in Tripod role has that verb")
	contains(t, operator.tripodctl(t, 1, "access who-can get secrets"), "tripod:auditor")
	contains(t, f.holder(t, "audrey", "tripod:auditor").tripodctl(t, 0, "access who-can get secrets -n shop"), "group oidc:shop")
	contains(t, operator.tripodctl(t, 1, "join-token north-8 --region r --center c"), "nothing was changed")
	f.root.lacks(t, "Cluster north-8")
}
