package access

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func (f *fleet) revisionsGrantNothing(t *testing.T) {
	team, ctx := f.team(t, "staged"), t.Context()
	const placement = "Placement staged/app"
	request := func(text string) string {
		return "metadata: {annotations: {tripod.dev/release-request: '" + text + "'}}"
	}
	team.creates(t, manifest("Secret staged/login", ""), manifest("ConfigMap staged/app", ""),
		manifest(placement, placing("Secret", "login", "release: {trigger: Manual, debounceSeconds: 1, minHealthySeconds: 1}")))
	status := team.awaitRelease(t, placement, 1)
	stored := "Secret staged/tripod-revision-" + regexp.MustCompile(`"digest":"(\w{32})`).FindStringSubmatch(status)[1]
	for _, err := range []error{
		team.create(ctx, manifest("Secret staged/own", "type: tripod.dev/revision.v1")),
		team.patch(ctx, stored, "metadata: {labels: null}"),
		f.root.delete(ctx, stored),
	} {
		refused(t, err, "only the hub may write")
	}
	refused(t, team.patch(ctx, placement, request("now")), "must be JSON")
	refused(t, team.patch(ctx, placement, request(`{"id":"a","revision":2}`)), "has no revision 2")

	// This user has the permissions for what the Placement selects now, but not for the Secret in revision 1.
	must(t, team.patch(ctx, placement, "spec: {resources: [{apiVersion: v1, kind: ConfigMap, name: app}]}"))
	f.root.creates(t, grant("staged", "deployer", toUse("north-1"), "{apiGroups: [tripod.dev, ''], resources: [placements, configmaps], verbs: ['*']}")...)
	f.root.rightsHold(t)
	deployer := f.person(t, "deployer")
	refused(t, deployer.patch(ctx, placement, "spec: {whenLost: Move}"), "placing Secret login")
	must(t, team.patch(ctx, placement, request(`{"id":"b"}`)))
	team.awaitRelease(t, placement, 2)
	must(t, deployer.patch(ctx, placement, "spec: {whenLost: Move}"))
	refused(t, deployer.patch(ctx, placement, request(`{"id":"c","revision":1}`)), "placing Secret login")
	must(t, team.onTrial().patch(ctx, placement, request(`{"id":"c","revision":1}`)))

	f.root.creates(t, manifest("ValidatingAdmissionPolicy logins", `spec: {
		matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], resources: [secrets], resourceNames: [login], operations: [CREATE]}]},
		validations: [{expression: "false", message: this login is retired}]}`),
		manifest("ValidatingAdmissionPolicyBinding logins", "spec: {policyName: logins, validationActions: [Deny]}"))
	isRefused(t, "this login is retired", func(ctx context.Context) error {
		return team.onTrial().patch(ctx, placement, request(`{"id":"c","revision":1}`))
	})

	// Permissions, databases and the objects of `tripodctl protect` need no release.
	team.creates(t, manifest("RoleBinding staged/ann", binds("ClusterRole", "view", "ann")),
		manifest("Dataset staged/db", database), manifest("Secret staged/db-credentials", ""),
		manifest("ConfigMap staged/db", "", "annotations: {tripod.dev/created-by: protect}"))
	must(t, team.patch(ctx, placement,
		"spec: {resources: [{apiVersion: v1, kind: ConfigMap, labelSelector: {}}, {apiVersion: v1, kind: Secret, name: db-credentials}, "+
			"{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, name: ann}]}"))
	f.north.awaits(t, "RoleBinding staged/ann", there)
	f.north.awaits(t, "ConfigMap staged/db", there)
	f.north.awaits(t, "Secret staged/db-credentials", there)
	must(t, team.delete(ctx, "Dataset staged/db"))
	must(t, team.delete(ctx, placement))
	f.north.awaits(t, "ConfigMap staged/app", gone)
	f.root.awaits(t, stored, gone)
}

func (f *fleet) revisionsAreCheckedForNewClusters(t *testing.T) {
	const placement = "Placement widened/app"
	f.root.creates(t, manifest("Namespace widened", ""), manifest("ConfigMap widened/widened", ""),
		manifest("ValidatingAdmissionPolicy widened", `spec: {
		matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], resources: [configmaps], resourceNames: [widened], operations: [CREATE]}]},
		validations: [{expression: "!has(object.data)", message: this data is forbidden}]}`),
		manifest("ValidatingAdmissionPolicyBinding widened", "spec: {policyName: widened, validationActions: [Deny]}"),
		manifest(placement, placing("ConfigMap", "widened", "clusters: {names: [north-1]}", "release: {trigger: Manual, debounceSeconds: 1}",
			"overrides: [{clusters: {names: [south-1]}, patches: [{kind: ConfigMap, jsonPatch: [{op: add, path: /data, value: {a: b}}]}]}]")))
	f.root.awaitRelease(t, placement, 1)
	isRefused(t, "this data is forbidden", func(ctx context.Context) error {
		return f.root.onTrial().patch(ctx, placement, "spec: {overrides: null, clusters: {names: [north-1, south-1]}}")
	})
	must(t, f.root.delete(t.Context(), placement))
}

// awaitRelease waits until a Placement has released a revision to all clusters, and returns the Placement as JSON.
func (a *actor) awaitRelease(t *testing.T, placement string, revision int64) (text string) {
	t.Helper()
	eventually(t, fmt.Sprint("the release of revision ", revision), func(ctx context.Context) (err error) {
		var p v1alpha1.Placement
		if text, err = a.read(ctx, placement); err == nil {
			err = json.Unmarshal([]byte(text), &p)
		}
		c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReleased)
		if c == nil || c.Reason != "Released" || p.Status.Release == nil || p.Status.Release.StableRevision != revision {
			return errors.Join(err, errors.New(text))
		}
		return err
	})
	return text
}
