package hub

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	hubstore "tripod.dev/tripod/hub/store"
	"tripod.dev/tripod/test/exhaustive"
	"tripod.dev/tripod/test/hubprocess"
)

func TestOrdersAreRefusedWhileAMemberIsOlder(t *testing.T) {
	exhaustive.Only(t)
	if testing.Short() {
		t.Skip("starts a hub of three members")
	}
	t.Setenv(levelVariable, fmt.Sprint(hubstore.LevelReleases))
	f := startFleet(t)
	for _, p := range f.members {
		f.api(p)
	}
	// The upgraded member gets the requests.
	f.members[0].Stop()
	t.Setenv(levelVariable, "")
	f.start(f.members[0])
	api := kubernetes.NewForConfigOrDie(f.api(f.members[0])).RESTClient()
	expect := func(path, kind, spec, response string) {
		t.Helper()
		hubprocess.Eventually(t, time.Minute, kind+" gets the response "+response, func(ctx context.Context) error {
			body, err := api.Patch(types.ApplyPatchType).AbsPath("/apis/tripod.dev/v1alpha1", path, "web").Param("fieldManager", "test").
				Body(fmt.Appendf(nil, "apiVersion: tripod.dev/v1alpha1\nkind: %s\nmetadata: {name: web}\nspec: %s", kind, spec)).DoRaw(ctx)
			if !strings.Contains(string(body), response) {
				return fmt.Errorf("got %s (%s)", body, fmt.Sprint(err))
			}
			return nil
		})
	}
	const (
		placements = "namespaces/default/placements"
		resources  = "resources: [{apiVersion: v1, kind: ConfigMap, name: web}]"
		refusal    = "until every hub member supports release orders"
	)
	f.eventually("the template is stored", func(ctx context.Context) error {
		return api.Patch(types.ApplyPatchType).AbsPath("/api/v1/namespaces/default/configmaps/web").Param("fieldManager", "test").
			Body([]byte("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web}")).Do(ctx).Error()
	})
	expect(placements, "Placement", "{"+resources+", release: {trigger: Manual, debounceSeconds: 1}}", "revision 1 is released")
	expect(placements, "Placement", "{"+resources+", release: {trigger: Manual, pods: {}}}", refusal)
	expect(placements, "Placement", "{"+resources+", release: {trigger: Manual}, replicas: {strategy: Divide, autoscalers: Divide}}", refusal)
	expect("namespaces/default/fleetquotas", "FleetQuota", "{hard: {pods: 1}}", refusal)
	expect("namespaces/default/releaseorders", "ReleaseOrder", "{applications: [{name: web, revision: 1}], stages: [{name: all}]}", refusal)
	expect("namespaces/default/isolations", "Isolation", "{cluster: north-1, kind: Pod, name: web, cause: test}", refusal)
	expect("namespaces/default/applications", "Application", "{isolation: {clusters: [north-1], selector: {}, when: [{restarts: {}}]}}", refusal)
	expect("freezewindows", "FreezeWindow", `{reason: audit, start: "2020-01-01T00:00:00Z", end: "2020-01-02T00:00:00Z"}`, refusal)
}
