package access

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/accessreview"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// enforce returns when the rules are enforced, or only warn, and the roles fit.
func (f *fleet) enforce(t *testing.T, on bool) {
	t.Helper()
	f.root.tripodctl(t, 0, fmt.Sprint("access enforce --undo=", !on))
	eventually(t, "the roles fit", func(ctx context.Context) error {
		admin, err := f.root.read(ctx, "ClusterRole admin")
		own, _ := f.root.rest.Get().AbsPath(accessreview.OwnPath).DoRaw(ctx)
		if strings.Contains(admin, `"move"`) != on || strings.Contains(admin, `["*"]`) == on || !strings.Contains(string(own), fmt.Sprint(`"enforced":`, on)) {
			return errors.New("they do not")
		}
		return err
	})
	f.root.rightsHold(t)
}

// upgradeStopsNobody has a team as released hubs have them. test/released/stored shows that such a
// hub begins with rules that only warn.
func (f *fleet) upgradeStopsNobody(t *testing.T) {
	const pipeline = "system:serviceaccount:old:pipeline"
	ctx := t.Context()
	f.enforce(t, false)
	must(t, f.members[0].client.Create(ctx, namespace("old"), client.FieldOwner(v1alpha1.FieldManager))) // as a released agent does
	f.south.creates(t, manifest("Namespace old", ""))
	f.root.creates(t, manifest("Namespace old", "", "labels: {pod-security.kubernetes.io/enforce: baseline}"),
		binding("old", "admin", "admin", "tom"), binding("old", "operator", "tripod:operator", "tom"), binding("old", "pipeline", "edit", pipeline))
	f.root.creates(t, grant("", pipeline, throughGateway)...)
	tom, operator, account := f.person(t, "tom"), f.holder(t, "oscar", "tripod:operator"), f.account(t, "old", "pipeline")
	tom.creates(t, manifest("Deployment old/app", workload(hostPath)), manifest("Placement old/app", placing("Deployment", "app")))
	must(t, operator.patch(ctx, "Placement old/app", "spec: {whenLost: Move}"))
	tom.awaits(t, "Placement old/app", applied)
	f.root.creates(t, manifest("BackupPolicy old/nightly", backingUp))
	name, _ := account.nameIn(ctx, "north-1")
	contains(t, name, pipeline)
	contains(t, fmt.Sprint(tom.rest.Delete().AbsPath("/apis/apps/v1/namespaces/old/deployments/app").Param("dryRun", "All").Do(ctx).Warnings()),
		"will be refused after")

	f.root.through("/fleet").awaits(t, "Namespace old", "south-1")
	review := f.root.tripodctl(t, 2, "access review")
	contains(t, review,
		`Placement old/app user tom use on clusters.tripod.dev "north-1" in namespace old`,
		`Placement old/app user system:serviceaccount:old:pipeline use on clusters.tripod.dev "south-1" in namespace old`,
		`BackupPolicy old/nightly user tom use on clusters.tripod.dev "north-1" in namespace old`,
		"Deployment app violates PodSecurity", "in cluster south-1, namespace old is not opted in to management by the hub",
		"user oscar create,delete,patch,update on placements.tripod.dev in the whole hub", "as tripod:serviceaccount:old:pipeline", "only warns about")
	grants := f.root.tripodctl(t, 2, "access review -n old -o yaml")

	f.enforce(t, true)
	for _, cluster := range []*actor{f.north, f.south} {
		must(t, cluster.delete(ctx, "Deployment old/app"))
		cluster.awaits(t, "Deployment old/app", "hostPath")
	}
	refused(t, operator.patch(ctx, "Placement old/app", "spec: {whenLost: Keep}"), "cannot patch")
	refused(t, tom.patch(ctx, "Placement old/app", "spec: {whenLost: Keep}"), "lacks an RBAC permission (use on")
	f.root.creates(t, strings.Split(grants, "---\n")[1:]...)
	must(t, f.south.patch(ctx, "Namespace old", "metadata: {labels: {tripod.dev/hub-namespace: 'true'}}"))
	f.root.rightsHold(t)
	eventually(t, "the pipeline mends the pod", func(ctx context.Context) error {
		return account.patch(ctx, "Deployment old/app", workload("volumes: null"))
	})
	must(t, tom.patch(ctx, "Placement old/app", "spec: {"+overriding("Deployment", "/spec/replicas", "7")+"}"))
	f.north.awaits(t, "Deployment old/app", `"replicas":7`)
	f.south.awaits(t, "Deployment old/app", `"replicas":7`)
	contains(t, f.root.tripodctl(t, 0, "access review -n old"), "no object in the hub violates")
}
