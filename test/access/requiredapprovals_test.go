package access

import (
	"context"
	"fmt"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	forOrders        = "release: {trigger: Manual, debounceSeconds: 1, minHealthySeconds: 1, progressDeadlineSeconds: 3, pods: {}}"
	approvalRequired = `"reason":"` + v1alpha1.ReasonApprovalRequired
)

var pinned = "@sha256:" + strings.Repeat("0", 64)

func requireApprovals(value string) string {
	return "metadata: {annotations: {" + v1alpha1.AnnotationRequiredApprovals + ": " + value + "}}"
}

// gatewayTeam is a team that the cluster north-1 allows everything, so that only the hub can refuse its requests.
func (f *fleet) gatewayTeam(t *testing.T, name string) *actor {
	team := f.team(t, name)
	f.root.creates(t, grant("", name, "{apiGroups: [tripod.dev], resources: [clusters/proxy], verbs: [get, create, patch, delete]}")...)
	f.north.creates(t, binding("", name, "cluster-admin", name))
	f.root.rightsHold(t)
	return team
}

// enableApprovals returns when admission applies the setting.
func (f *fleet) enableApprovals(t *testing.T, team *actor, namespace string) {
	must(t, f.root.patch(t.Context(), "Namespace "+namespace, requireApprovals("'1'")))
	isRefused(t, v1alpha1.AnnotationRequiredApprovals, func(ctx context.Context) error {
		return team.onTrial().create(ctx, manifest("Placement "+namespace+"/probe", placing("ConfigMap", "none")))
	})
}

func (f *fleet) requiredApprovalsBind(t *testing.T) {
	team, ctx := f.gatewayTeam(t, "bank"), t.Context()
	team.creates(t, manifest("Deployment bank/legacy", workload("")), manifest("Placement bank/legacy", placing("Deployment", "legacy")))
	f.north.awaits(t, "Deployment bank/legacy", there)
	f.root.creates(t, grant("bank", "bank", "{apiGroups: [''], resources: [namespaces], verbs: [patch, delete]}")...)
	refused(t, f.root.patch(ctx, "Namespace bank", requireApprovals("'0'")), v1alpha1.AnnotationRequiredApprovals)
	f.enableApprovals(t, team, "bank")
	f.root.rightsHold(t)
	refused(t, team.patch(ctx, "Namespace bank", requireApprovals("null")), v1alpha1.VerbMandate)
	refused(t, team.delete(ctx, "Namespace bank"), v1alpha1.VerbMandate)

	t.Run("unstaged objects", func(t *testing.T) { f.unstagedObjectsNeedBreakGlass(t, team) })
	t.Run("other kinds", func(t *testing.T) {
		for kind, specs := range codeInOtherKinds {
			for _, spec := range specs {
				text := manifest(kind+" bank/a", strings.NewReplacer("CODE", "code", "NAMESPACE", "bank").Replace(spec))
				if err := team.onTrial().create(ctx, text); strings.Contains(spec, "CODE") {
					refused(t, err, v1alpha1.AnnotationRequiredApprovals)
				} else if err != nil {
					t.Errorf("%s: %v", text, err)
				}
			}
		}
	})
	t.Run("cluster-scoped objects", f.clusterScopedObjectsNeedBreakGlass)
	t.Run("Jobs of plans", f.planJobsNeedBreakGlass)
	t.Run("the gateway", func(t *testing.T) { f.gatewayNeedsBreakGlass(t, team) })
	t.Run("orders", func(t *testing.T) { f.ordersNeedApprovalsAndDigests(t, team) })
	t.Run("a first installation", func(t *testing.T) {
		const placement, template = "Placement bank/new", "ConfigMap bank/new"
		team.creates(t, manifest(template, "", "annotations: {helm.sh/hook: pre-install}"),
			manifest(placement, placing("ConfigMap", "new", "clusters: {names: [north-1]}", strings.Replace(forOrders, "Manual", "Automatic", 1))))
		team.awaits(t, placement, approvalRequired)
		refused(t, team.patch(ctx, placement, releaseRequest(2)), "tripodctl release create")
		must(t, team.patch(ctx, placement, "spec: {release: {trigger: Manual}}"))
		team.creates(t, manifest("ReleaseOrder bank/new", "spec: {applications: [{name: new, revision: 2}], "+approvalStage+"}"))
		order := f.awaitApprovalRequest(t, "ReleaseOrder bank/new")
		f.north.lacks(t, template)
		f.holder(t, "bank-approver", "tripod:approver").creates(t, decision(order, v1alpha1.DecisionApprove))
		f.north.awaits(t, template, there)
		team.awaitRelease(t, placement, 2)
		must(t, team.patch(ctx, placement, releaseRequest(1))) // A rollback needs no approval.
		f.north.awaits(t, template, gone)
	})
}

func (f *fleet) unstagedObjectsNeedBreakGlass(t *testing.T, team *actor) {
	const template, placement, edit = "Deployment bank/legacy", "Placement bank/legacy", "spec: {template: {spec: {containers: [{name: a, image: urgent}]}}}"
	ctx := t.Context()
	for _, err := range []error{
		team.patch(ctx, template, edit),
		team.patch(ctx, placement, "spec: {"+overriding("Deployment", "/spec/template/spec/containers/0/image", "other")+"}"),
		team.patch(ctx, placement, placing("Deployment", "")),
	} {
		refused(t, err, v1alpha1.AnnotationRequiredApprovals)
	}
	must(t, team.patch(ctx, template, "spec: {replicas: 2}"))
	must(t, team.patch(ctx, template, "spec: {replicas: 3}", "scale"))
	f.north.awaits(t, template, `"replicas":3`)

	must(t, f.holder(t, "firefighter", "tripod:break-glass", "oidc:bank").patch(ctx, template, edit))
	f.north.awaits(t, template, "urgent")
	contains(t, team.awaits(t, "Event bank/", `"reason":"ApprovalsBypassed"`), "firefighter")

	// Staging makes the running version the first revision. Afterwards, edits wait for an approval.
	must(t, team.patch(ctx, placement, "spec: {"+forOrders+"}"))
	team.awaitRelease(t, placement, 1)
	eventually(t, "the template can be edited", func(ctx context.Context) error {
		return team.patch(ctx, template, strings.Replace(edit, "urgent", "next", 1))
	})
	team.awaits(t, placement, approvalRequired)
	contains(t, f.north.awaits(t, template, there), "urgent")
	refused(t, team.patch(ctx, placement, "{metadata: {annotations: {tripod.dev/deploy-unreleased: 'true'}}, spec: {release: null}}"),
		v1alpha1.AnnotationRequiredApprovals)
}

func (f *fleet) clusterScopedObjectsNeedBreakGlass(t *testing.T) {
	f.root.creates(t, grant("", "bank-platform", "{apiGroups: [scheduling.k8s.io], resources: [priorityclasses], verbs: ['*']}")...)
	f.root.rightsHold(t)
	platform, ctx := f.person(t, "bank-platform", "oidc:bank"), t.Context()
	placement := manifest("Placement bank/class", placing("PriorityClass", "bank", "clusters: {names: [north-1]}", forOrders))
	refused(t, platform.create(ctx, placement), v1alpha1.AnnotationRequiredApprovals)
	f.root.creates(t, placement)
	class := manifest("PriorityClass bank", "value: 1")
	isRefused(t, v1alpha1.AnnotationRequiredApprovals, func(ctx context.Context) error { return platform.onTrial().create(ctx, class) })
	f.root.creates(t, class)
	refused(t, platform.patch(ctx, "PriorityClass bank", "{globalDefault: true}"), v1alpha1.AnnotationRequiredApprovals)
	must(t, platform.patch(ctx, "Placement bank/class", "spec: {whenLost: Move}"))
	must(t, platform.onTrial().create(ctx, manifest("PriorityClass unplaced", "value: 1")))
}

func (f *fleet) planJobsNeedBreakGlass(t *testing.T) {
	f.root.creates(t, grant("", "bank-planner", "{apiGroups: [tripod.dev, batch], resources: [recoveryplans, jobs], verbs: ['*']}", toUse(""))...)
	f.root.rightsHold(t)
	planner, ctx := f.person(t, "bank-planner"), t.Context()
	spec := func(applications, step, image string) string {
		return fmt.Sprintf("spec: {applications: {%s}, hooks: [{name: %s, at: BeforeRun, job: {in: Named, cluster: north-1, image: %s}}]}",
			applications, step, image)
	}
	const inBank, elsewhere, anywhere = "names: [{namespace: bank, name: a}]", "names: [{namespace: default, name: a}]", "labelSelector: {matchLabels: {in: none}}"
	for _, applications := range []string{inBank, anywhere} {
		refused(t, planner.create(ctx, manifest("RecoveryPlan bank", spec(applications, "job", "a"))), v1alpha1.AnnotationRequiredApprovals)
	}
	planner.creates(t, manifest("RecoveryPlan bank", spec(elsewhere, "job", "a")))
	defer func() { must(t, f.root.delete(ctx, "RecoveryPlan bank")) }()
	refused(t, planner.patch(ctx, "RecoveryPlan bank", spec(inBank, "job", "a")), v1alpha1.AnnotationRequiredApprovals)
	must(t, f.root.patch(ctx, "RecoveryPlan bank", spec(inBank, "job", "a")))
	must(t, planner.patch(ctx, "RecoveryPlan bank", spec(inBank, "renamed", "a")))
	refused(t, planner.patch(ctx, "RecoveryPlan bank", spec(inBank, "renamed", "b")), v1alpha1.AnnotationRequiredApprovals)
}

func (f *fleet) gatewayNeedsBreakGlass(t *testing.T, team *actor) {
	ctx, direct := t.Context(), team.through("/clusters/north-1")
	exec := func(ctx context.Context) error {
		return direct.rest.Get().AbsPath("/api/v1/namespaces/bank/pods/none/exec").Param("command", "sh").Do(ctx).Error()
	}
	refused(t, direct.create(ctx, manifest("Deployment bank/direct", workload(""))), v1alpha1.AnnotationRequiredApprovals)
	refused(t, direct.patch(ctx, "Deployment bank/legacy", "spec: {paused: true}"), v1alpha1.AnnotationRequiredApprovals)
	refused(t, exec(ctx), v1alpha1.AnnotationRequiredApprovals)
	direct.awaits(t, "Deployment bank/legacy", there)
	must(t, direct.onTrial().patch(ctx, "Deployment bank/legacy", "spec: {replicas: 1}", "scale"))
	must(t, direct.onTrial().create(ctx, manifest("ConfigMap default/direct", "")))
	f.root.through("/clusters/north-1").creates(t, manifest("ConfigMap bank/direct", ""))
	team.awaits(t, "Event bank/", "north-1")
	must(t, direct.delete(ctx, "ConfigMap bank/direct"))

	f.root.creates(t, manifest("TerminalPolicy bank", "spec: {clusters: [north-1], rules: [{name: r, users: [bank]}]}"))
	defer func() { must(t, f.root.delete(ctx, "TerminalPolicy bank")) }()
	if err := exec(ctx); !apierrors.IsBadRequest(err) { // The policy allows the command, but this client cannot stream.
		t.Errorf("the TerminalPolicy does not decide about exec: %v", err)
	}
}

func (f *fleet) ordersNeedApprovalsAndDigests(t *testing.T, team *actor) {
	const placement = "Placement bank/legacy"
	ctx, revision := t.Context(), 2
	order := func(application, spec string) error {
		return team.onTrial().create(ctx, manifest("ReleaseOrder bank/tried", fmt.Sprintf("spec: {applications: [{name: legacy, revision: %d, %s}], %s}", revision, application, spec)))
	}
	edit := func(name, change string) {
		must(t, team.patch(ctx, name, change))
		revision++
		team.awaits(t, placement, fmt.Sprintf(`"latestRevision":%d`, revision))
	}
	refused(t, order("", approvalStage), "next@sha256")
	edit("Deployment bank/legacy", "spec: {template: {spec: {containers: [{name: a, image: 'next"+pinned+"'}]}}}")
	must(t, order("", approvalStage))
	refused(t, order("", ""), "approval: {required: 1}")
	refused(t, order("", "stages: [{name: early}, {name: late, approval: {}}]"), "approval: {required: 1}")
	refused(t, order("", "stages: [{name: all, approval: {serviceAccounts: [bank/robot]}}]"), "approval.serviceAccounts")
	refused(t, order("migrations: [{name: schema, job: {image: migrate}}]", approvalStage), "migrate@sha256")
	refused(t, order("", approvalStage+", checks: [{name: smoke, job: {image: smoke}}]"), "smoke@sha256")
	edit(placement, "spec: {"+strings.Replace(overriding("Deployment", "/spec/template/spec/containers/0/image", "later"), "{}", "{names: [future-1]}", 1)+"}")
	refused(t, order("", approvalStage), "later@sha256")

	f.root.creates(t, manifest("ReleaseOrder bank/urgent",
		fmt.Sprintf("spec: {applications: [{name: legacy, revision: %d}], override: BreakGlass, reason: INC-2}", revision)))
	team.awaits(t, "Event bank/", "INC-2")
	team.awaits(t, "ReleaseOrder bank/urgent", `"type":"Update"`)
}
