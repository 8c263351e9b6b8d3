package console

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover/evidence"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/kinds"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/test/browser"
	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/routeagent"
)

// The check of this order has no data, because a simulated agent has no API server.
const releaseOrder = `apiVersion: tripod.dev/v1alpha1
kind: ReleaseOrder
metadata: {name: %s}
spec:
  reason: <b>CHG-1</b>
  applications: [{name: web}]
  stages:
  - {name: beta, clusters: {names: [cluster-1]}, canary: {pods: 1}, onSuccess: Pause}
  - {name: centers, oneAtATime: Center, groupPercents: [50, 100], soakSeconds: 0, approval: {}}
  checks: [{name: errors, stages: [beta], http: {port: 8080}, limits: {max: "0.05"}, periodSeconds: 1}]`

// TestReleasesInChromium sets up what hub/console/web/test/releases.test.ts needs.
func TestReleasesInChromium(t *testing.T) {
	if !*withBrowser {
		t.Skip("`make test-console` runs it")
	}
	h, report := startHubWithStagedPlacement(t), filepath.Join(t.TempDir(), "report.json")
	h.createAutoscaledPlacement(t)
	h.create(t, `{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: approver},
  roleRef: {kind: ClusterRole, name: "tripod:approver"}, subjects: [{kind: Group, name: "oidc:viewer"}]}`)
	h.create(t, `{apiVersion: tripod.dev/v1alpha1, kind: FreezeWindow, metadata: {name: trading},
  spec: {reason: Trading hours, namespaces: [trade], recurring: {schedule: "0 9 * * mon-fri", durationMinutes: 360, timeZone: Asia/Shanghai}}}`)
	h.create(t, `{apiVersion: tripod.dev/v1alpha1, kind: ImagePolicy, metadata: {name: images}, spec: {registries: [{host: registry.example.test}]}}`)
	h.setImage(t, "web:2")
	h.release(t, "", "start", "web", "--timeout", "30s")

	setting := map[string]string{"local": h.local(t), "atMember": h.page(), "pictures": *pictures, "report": report}
	browser.Play(t, "../..", "releases", setting, func(request string) string {
		switch verb, order, _ := strings.Cut(request, " "); verb {
		case "create":
			h.setImage(t, "web:"+order)
			h.release(t, fmt.Sprintf(releaseOrder, order), "create", "-f", "-", "--wait=false")
		case "verify":
			var key corev1.ConfigMap
			if err := h.api.Get(t.Context(), client.ObjectKey{Namespace: evidence.Namespace, Name: evidence.KeyConfigMap}, &key); err != nil {
				t.Fatal(err)
			}
			h.release(t, "", "watch", order, "--timeout", "10s")
			if out := h.release(t, key.Data[evidence.KeyConfigMapKey], "verify", report, "--key", "-"); !strings.Contains(out, "verified and complete") {
				t.Error("the downloaded report is not complete")
			}
		default:
			t.Fatalf("the script asks for %q", request)
		}
		return "done"
	})
}

// startHubWithStagedPlacement returns when three simulated clusters have revision 1 of the Placement default/web.
func startHubWithStagedPlacement(t *testing.T) *hub {
	var members []*hubprocess.Member
	h := startHub(t, func(first *hubprocess.Member) { members = first.StartPeers(t) })
	for i := range 3 {
		h.cluster(t, i)
		routeagent.StartWithWorkloads(t, fmt.Sprint("cluster-", i), members...)
	}
	api, err := kinds.NewClient(h.admin)
	if err != nil {
		t.Fatal(err)
	}
	h.create(t, `{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: default, name: web}, spec: {replicas: 2,
  selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}, annotations: {tripod.dev/represented-hosts: two}},
  spec: {containers: [{name: web, image: "web:1"}]}}}}`)
	for i := range 3 {
		hubprocess.Eventually(t, 30*time.Second, "the agent supports pod updates", func(ctx context.Context) error {
			var cluster v1alpha1.Cluster
			if err := api.Get(ctx, client.ObjectKey{Name: fmt.Sprint("cluster-", i)}, &cluster); err != nil {
				return err
			}
			return releaseorder.CheckAgent(&cluster)
		})
	}
	hubprocess.Eventually(t, 30*time.Second, "the hub's level allows releases", func(ctx context.Context) error {
		window := &v1alpha1.FreezeWindow{ObjectMeta: metav1.ObjectMeta{Name: "probe"}, Spec: v1alpha1.FreezeWindowSpec{Reason: "probe"}}
		return api.Create(ctx, window, client.DryRunAll)
	})
	h.create(t, `{apiVersion: tripod.dev/v1alpha1, kind: Placement, metadata: {namespace: default, name: web}, spec: {
  resources: [{apiVersion: apps/v1, kind: Deployment, name: web}], release: {trigger: Manual, debounceSeconds: 1, minHealthySeconds: 1, pods: {}}}}`)
	hubprocess.Eventually(t, 30*time.Second, "all clusters have revision 1", func(ctx context.Context) error {
		var p v1alpha1.Placement
		err := api.Get(ctx, client.ObjectKey{Namespace: "default", Name: "web"}, &p)
		if err == nil && (p.Status.Release == nil || len(p.Status.Release.Clusters) != 3) {
			return fmt.Errorf("the status is %+v", p.Status)
		}
		return err
	})
	return h
}

func (h *hub) setImage(t *testing.T, image string) {
	t.Helper()
	patch := fmt.Appendf(nil, `[{"op": "replace", "path": "/spec/template/spec/containers/0/image", "value": %q}]`, image)
	web := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "web"}}
	if err := h.api.Patch(t.Context(), web, client.RawPatch(types.JSONPatchType, patch)); err != nil {
		t.Fatal(err)
	}
}

// release runs `tripodctl release`, which must succeed, and returns its output.
func (h *hub) release(t *testing.T, stdin string, arguments ...string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), filepath.Join(programs, "tripodctl"),
		append([]string{"--kubeconfig", filepath.Join(h.Data, "admin.kubeconfig"), "--hub", h.Address, "release"}, arguments...)...)
	command.Stdin = strings.NewReader(stdin)
	out, err := command.CombinedOutput()
	if t.Logf("tripodctl release %s\n%s", arguments, out); err != nil {
		t.Fatal(err)
	}
	return string(out)
}
