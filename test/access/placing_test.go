package access

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const backingUp = `spec: {application: app, schedules: [{cron: "@daily", keepHours: 48}], stores: [a, b], maxAgeSeconds: 90000, check: {clusters: [north-1], image: check, command: [check]}}`

const applied = `"status":"True","type":"Applied"`

func (f *fleet) teamStaysInItsClusters(t *testing.T) {
	team, ctx := f.team(t, "near"), t.Context()
	team.creates(t, manifest("Deployment near/app", workload("")),
		manifest("Placement near/app", placing("Deployment", "app"), "annotations: {tripod.dev/clusters: '*'}"))
	contains(t, team.awaits(t, "Placement near/app", applied), "has no permission to use this cluster")
	f.south.lacks(t, "Deployment near/app")
	refused(t, team.create(ctx, manifest("Dataset near/db", strings.ReplaceAll(database, "north-1", "south-1"))), "cluster south-1")
	refused(t, team.create(ctx, manifest("GlobalService near/db", strings.ReplaceAll(serving("near.example.test"), "north-1", "south-1"))), "cluster south-1")
	refused(t, team.create(ctx, manifest("BackupPolicy near/db", strings.ReplaceAll(backingUp, "north-1", "south-1"))), "cluster south-1")
	refused(t, team.create(ctx, manifest("BackupPolicy near/db", strings.ReplaceAll(backingUp, "@daily", "nightly"))), "five fields")

	must(t, f.root.patch(ctx, "Placement near/app", "spec: {whenLost: Move}"))
	contains(t, team.awaits(t, "Placement near/app", "Move"), `"tripod.dev/clusters":"north-1"`)

	must(t, f.root.patch(ctx, "Placement near/app", "metadata: {annotations: {tripod.dev/clusters: '*'}}"))
	f.south.awaits(t, "Deployment near/app", there)
	deployments, _ := team.at(manifest("Deployment near/", ""))
	for _, err := range []error{
		team.patch(ctx, "Deployment near/app", "spec: {replicas: 2}"),
		team.patch(ctx, "Deployment near/app", "spec: {replicas: 2}", "scale"),
		team.delete(ctx, "Deployment near/app"),
		deployments.DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{}),
		team.patch(ctx, "Placement near/app", "spec: {clusters: {names: [north-1]}}"),
		team.patch(ctx, "Placement near/app", "metadata: {annotations: {tripod.dev/clusters: null}}"),
		team.patch(ctx, "Placement near/app", "metadata: {ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: none, uid: none}]}"),
		team.delete(ctx, "Placement near/app"),
	} {
		refused(t, err, `lacks an RBAC permission (use on clusters.tripod.dev "south-1" in namespace near`)
	}

	f.root.creates(t, binding("near", "all", "cluster-admin", "near"))
	f.root.rightsHold(t)
	for _, err := range []error{
		team.create(ctx, manifest("Tombstone near/t", "spec: {object: {apiVersion: v1, kind: Secret, namespace: far, name: db}, clusters: [north-1]}")),
		team.patch(ctx, "Placement near/app", "status: {revision: 1}", "status"),
		team.patch(ctx, "Namespace near", "metadata: {annotations: {tripod.dev/hosts: example.test}}"),
	} {
		refused(t, err, "in the whole hub")
	}
}

func (f *fleet) datasetRestartsPods(t *testing.T) {
	f.team(t, "restarts")
	f.root.creates(t, grant("restarts", "keeper", toUse("north-1"), "{apiGroups: [tripod.dev, ''], resources: [datasets, secrets], verbs: [create, get]}")...)
	f.root.rightsHold(t)
	refused(t, f.person(t, "keeper").create(t.Context(), manifest("Dataset restarts/db", database)), "restart a database's pod")
}

func (f *fleet) overridesAreJudged(t *testing.T) {
	team, ctx := f.team(t, "pods"), t.Context()
	team.creates(t, manifest("Placement pods/early", placing("Deployment", "late", asRoot)))
	isRefused(t, "violates PodSecurity", func(ctx context.Context) error {
		return team.onTrial().create(ctx, manifest("Deployment pods/late", workload("")))
	})

	// An override for a label that no cluster has yet.
	sleeping := strings.Replace(asRoot, "clusters: {}", "clusters: {labelSelector: {matchLabels: {tier: new}}}", 1)
	team.creates(t, manifest("Deployment pods/app", workload("")), manifest("Placement pods/app", placing("Deployment", "app", sleeping)))
	team.awaits(t, "Placement pods/app", applied)
	refused(t, team.patch(ctx, "Deployment pods/app", workload(hostPath)), "hostPath")
	must(t, f.root.patch(ctx, "Cluster north-1", "metadata: {labels: {tier: new}}"))
	team.awaits(t, "Placement pods/app", "1 of 1 objects are not applied. Deployment app violates PodSecurity")
	if strings.Contains(f.north.awaits(t, "Deployment pods/app", there), "privileged") {
		t.Error("a privileged pod has reached north-1")
	}

	f.root.creates(t, manifest("ValidatingAdmissionPolicy images", `spec: {
		matchConstraints: {resourceRules: [{apiGroups: [apps], apiVersions: [v1], resources: [deployments], operations: [CREATE]}]},
		validations: [{expression: "object.spec.template.spec.containers.all(c, c.image != 'foreign')", message: no image of the bank}]}`),
		manifest("ValidatingAdmissionPolicyBinding images", "spec: {policyName: images, validationActions: [Deny]}"))
	isRefused(t, "no image of the bank", func(ctx context.Context) error {
		return team.onTrial().patch(ctx, "Placement pods/app", "spec: {"+overriding("Deployment", "/spec/template/spec/containers/0/image", "foreign")+"}")
	})
}

func (f *fleet) namespaceMustBeLent(t *testing.T) {
	ctx := t.Context()
	f.north.creates(t, manifest("Namespace payroll", ""), manifest("ConfigMap payroll/salaries", ""))
	f.root.through("/fleet").awaits(t, "ConfigMap payroll/salaries", there)
	f.root.through("/fleet").awaits(t, "Namespace payroll", there)
	team := f.team(t, "payroll")
	team.creates(t, manifest("ConfigMap payroll/app", ""), manifest("Placement payroll/app", placing("ConfigMap", "app", "whenRemoved: KeepAll")))
	told := team.awaits(t, "Placement payroll/app", "is not opted in to management by the hub")
	f.north.lacks(t, "ConfigMap payroll/app")
	team.through("/fleet").lacks(t, "ConfigMap payroll/salaries")
	contains(t, fmt.Sprint(team.rest.Get().AbsPath("/fleet/api/v1/namespaces/payroll/configmaps").Do(ctx).Warnings()), "omit 1 of the clusters")
	refused(t, team.create(ctx, manifest("Dataset payroll/db", database)), "is not opted in to management by the hub")

	label := regexp.MustCompile(`kubectl label namespace payroll (\S+)=(\S+)`).FindStringSubmatch(told)
	must(t, f.north.patch(ctx, "Namespace payroll", fmt.Sprintf("metadata: {labels: {%s: %s}}", label[1], label[2])))
	team.through("/fleet").awaits(t, "ConfigMap payroll/app", there)

	// The next team of that name neither reads nor deletes what the first has left.
	must(t, f.root.delete(ctx, "Namespace payroll"))
	f.root.awaits(t, "Namespace payroll", gone)
	team = f.team(t, "payroll")
	team.creates(t, manifest("ConfigMap payroll/app", ""), manifest("Placement payroll/app", placing("ConfigMap", "app", "whenRemoved: DeleteAll")))
	team.awaits(t, "Placement payroll/app", "re-created after the opt-in")
	team.through("/fleet").lacks(t, "ConfigMap payroll/salaries")
	must(t, team.delete(ctx, "ConfigMap payroll/app"))
	team.awaits(t, "Placement payroll/app", "NothingSelected")
	f.root.awaits(t, "Tombstone tripod-system/", `"items":[]`)
	_, err := f.north.read(ctx, "ConfigMap payroll/app")
	must(t, err)
}

func (f *fleet) bindingsMeanWhatWasJudged(t *testing.T) {
	const meant = "labels: {tripod.dev/place: 'true'}"
	team, ctx := f.team(t, "roles"), t.Context()
	team.creates(t, manifest("RoleBinding roles/meant", binds("ClusterRole", "view", "ann"), meant), manifest("Placement roles/all", placing("RoleBinding", "")))
	team.awaits(t, "Placement roles/all", applied)
	f.north.lacks(t, "RoleBinding roles/team")

	f.root.creates(t, manifest("ClusterRole capacity", ""), manifest("Role roles/quotas", ""), binding("roles", "big", "cluster-admin", "boss"))
	f.root.rightsHold(t)
	refused(t, team.create(ctx, manifest("RoleBinding roles/capacity", binds("ClusterRole", "capacity", "ann"), meant)), "the hub cannot inspect")
	refused(t, team.create(ctx, manifest("Placement roles/big", placing("RoleBinding", "big"))), "grants permissions that the user does not have")

	f.north.creates(t, manifest("Role roles/quotas", `rules: [{apiGroups: [""], resources: [resourcequotas], verbs: [delete]}]`))
	team.creates(t, manifest("RoleBinding roles/quotas", binds("Role", "quotas", "ann"), meant))
	team.awaits(t, "Placement roles/all", "which Tripod does not manage")
	f.north.lacks(t, "RoleBinding roles/quotas")
	must(t, f.north.patch(ctx, "Role roles/quotas", "metadata: {"+meant+"}"))
	f.north.awaits(t, "RoleBinding roles/quotas", there)
}

func (f *fleet) forgedRevision(t *testing.T) {
	f.team(t, "stamp").creates(t, manifest("ConfigMap stamp/policy", "data: {door: closed}"), manifest("Placement stamp/policy", placing("ConfigMap", "policy")))
	for _, annotation := range []string{v1alpha1.AnnotationRevision, v1alpha1.AnnotationIncarnation} {
		f.north.awaits(t, "ConfigMap stamp/policy", "closed")
		must(t, f.north.patch(t.Context(), "ConfigMap stamp/policy", "{data: {door: open}, metadata: {annotations: {"+annotation+": '9000000000000000000'}}}"))
	}
	f.north.awaits(t, "ConfigMap stamp/policy", "closed")
}

func (f *fleet) hostHasOneNamespace(t *testing.T) {
	first, second, ctx := f.team(t, "first"), f.team(t, "second"), t.Context()
	first.creates(t, manifest("GlobalService first/db", serving("db.free.test")), manifest("GlobalService first/read", serving("read.db.free.test")))
	second.creates(t, manifest("GlobalService second/db", serving("mydb.free.test")))
	for _, host := range []string{"db.free.test", "DB.Free.Test.", "_postgresql._tcp.db.free.test", "north-2.db.free.test",
		"free.test", "unused.first.example.test"} {
		refused(t, second.create(ctx, manifest("GlobalService second/other", serving(host))), "belongs to namespace first")
		refused(t, second.patch(ctx, "GlobalService second/db", serving(host)), "belongs to namespace first")
	}
	must(t, f.root.patch(ctx, "Namespace second", "metadata: {annotations: {tripod.dev/hosts: 'a.test, Lent.first.example.test'}}"))
	second.creates(t, manifest("GlobalService second/lent", serving("lent.first.example.test")))

	const throughGateway = "spec: {drivers: [Gateway], http: {gateway: {namespace: edge, name: public}, backend: {name: api, port: 80}}}"
	refused(t, second.patch(ctx, "GlobalService second/db", throughGateway), "a host must be reserved for the namespace")
	must(t, second.patch(ctx, "GlobalService second/lent", throughGateway))
	refused(t, second.patch(ctx, "GlobalService second/lent", "spec: {host: other.test}"), "a host must be reserved for the namespace")
	refused(t, second.patch(ctx, "GlobalService second/lent", "spec: {clientClusters: [elsewhere]}"), "cluster elsewhere")
}
