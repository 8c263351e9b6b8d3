package apiserver

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func testOversizedInput(t *testing.T, h *hub) {
	long, many := strings.Repeat("x", 2<<20), strings.Repeat(`"x",`, 200_000)+`"x"`
	for _, c := range []struct{ resource, kind, namespace, spec, field string }{
		{"fleetquotas", "FleetQuota", "default", `{"hard": {"pods": "1e-999999999"}}`, "spec.hard[pods]"},
		{"freezewindows", "FreezeWindow", "", `{"namespaces": [` + many + `]}`, "spec.namespaces"},
		{"imagepolicies", "ImagePolicy", "", `{"registries": [{"mirrors": [{"clusters": {"names": ["` + long + `"]}}]}]}`,
			"spec.registries[0].mirrors[0].clusters.names[0]"},
		{"inspectionpolicies", "InspectionPolicy", "", `{"allow": [{"networks": [` + many + `]}]}`, "spec.allow[0].networks"},
		{"isolations", "Isolation", "default", `{"cause": "` + long + `"}`, "spec.cause"},
		{"keyspaces", "KeySpace", "default", `{"template": {"objects": [{"apiVersion": "v1", "kind": "ConfigMap", "data": {"a": "` + long + `"}}]}}`,
			"spec.template.objects[0]"},
		{"releaseorders", "ReleaseOrder", "default", `{"checks": [{"job": {"env": {"A": "` + long + `"}}}]}`, "spec.checks[0].job.env[A]"},
	} {
		o := object(t, fmt.Sprintf(`{"apiVersion": "tripod.dev/v1alpha1", "kind": %q, "metadata": {"name": "oversized"}, "spec": %s}`, c.kind, c.spec))
		start := time.Now()
		_, err := in(h.admin(), v1alpha1.GroupVersion.WithResource(c.resource), c.namespace).Create(t.Context(), o, metav1.CreateOptions{})
		t.Logf("after %s: %.300v", time.Since(start).Round(time.Millisecond), err)
		if refusal, ok := errors.AsType[*apierrors.StatusError](err); !ok || !apierrors.IsInvalid(err) {
			t.Errorf("%s: got %.300v, want Invalid", c.kind, err)
		} else if causes := refusal.Status().Details.Causes; len(causes) != 1 || causes[0].Field != c.field || len(err.Error()) > 300 {
			t.Errorf("%s: got %.300v, want one short error about %s", c.kind, err, c.field)
		}
	}
}

// The hub's own client has no limits, so it stores the object as an earlier release did.
func testStoredOversizedObject(t *testing.T, h *hub) {
	resource, name := v1alpha1.GroupVersion.WithResource("imagepolicies"), strings.Repeat("x", 300)
	apply(t, in(h.server.Loopback(), resource, ""), `{apiVersion: tripod.dev/v1alpha1, kind: ImagePolicy, metadata: {name: stored}, spec: {namespaces: [unused],
  registries: [{host: a.test, mirrors: [{host: b.test, clusters: {names: [`+name+`]}}]}]}}`, "test")
	policies := in(h.admin(), resource, "")
	replace := func(path, value string) error {
		_, err := policies.Patch(t.Context(), "stored", types.JSONPatchType, fmt.Appendf(nil, `[{"op":"replace","path":%q,"value":%q}]`, path, value),
			metav1.PatchOptions{})
		return err
	}
	succeeds(t, replace("/spec/registries/0/mirrors/0/host", "c.test"))
	if err := replace("/spec/registries/0/mirrors/0/clusters/names/0", name+"x"); !apierrors.IsInvalid(err) {
		t.Errorf("a longer name gave %v, want Invalid", err)
	}
	succeeds(t, policies.Delete(t.Context(), "stored", metav1.DeleteOptions{}))
}
