package access

import (
	"fmt"
	"testing"
)

// standingBy is an application that is kept in north-1 and in another cluster.
func standingBy(other, more string) string {
	return fmt.Sprintf("spec: {standby: {selector: {}, clusters: [{name: north-1}, {name: %s}], %s}}", other, more)
}

func (f *fleet) standbyCopiesWhatItsAuthorCould(t *testing.T) {
	team, ctx := f.team(t, "copies").onTrial(), t.Context()
	const app = "Application copies/shop"
	must(t, team.create(ctx, manifest(app, standingBy("north-2", ""))))
	refused(t, team.create(ctx, manifest(app, standingBy("south-1", ""))), "cluster south-1")
	refused(t, team.create(ctx, manifest(app, standingBy("north-2", "include: [{apiVersion: v1, resource: resourcequotas}]"))), "copying resourcequotas")
	refused(t, team.create(ctx, manifest(app, standingBy("north-2", "include: [{apiVersion: rbac.authorization.k8s.io/v1, resource: rolebindings}]"))), "escalate")
	refused(t, f.root.create(ctx, manifest("Application kube-system/shop", standingBy("north-2", ""))), "never copied")

	f.root.creates(t, grant("copies", "blind", toUse("north-1, north-2"),
		"{apiGroups: [tripod.dev, apps, batch, autoscaling, policy, networking.k8s.io], resources: ['*'], verbs: [get, list, create, patch, delete]}",
		"{apiGroups: [''], resources: [configmaps, services, serviceaccounts, persistentvolumeclaims], verbs: ['*']}")...)
	f.root.rightsHold(t)
	blind := f.person(t, "blind").onTrial()
	refused(t, blind.create(ctx, manifest(app, standingBy("north-2", ""))), "copying secrets")
	must(t, blind.create(ctx, manifest(app, standingBy("north-2", "exclude: [secrets]"))))
}
