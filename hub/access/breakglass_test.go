package access

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/audit"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizerfactory"
	"k8s.io/client-go/dynamic/fake"
)

func TestBreakGlassIsAuditedAndADryRunRaisesNoAlert(t *testing.T) {
	for dryRun, want := range map[bool]int{false: 1, true: 0} {
		registry, api := prometheus.NewRegistry(), fake.NewSimpleDynamicClient(runtime.NewScheme())
		rules, err := New(Config{Client: api, Registerer: registry})
		if err != nil {
			t.Fatal(err)
		}
		ctx := audit.WithAuditContext(t.Context())
		c := &check{principal: principal{&user.DefaultInfo{Name: "ann"}, authorizerfactory.NewAlwaysAllowAuthorizer()}, rules: rules}
		c.requireBreakGlass(ctx, "pay", "testing")
		c.recordBypasses(ctx, dryRun)
		if text, _ := audit.AuditContextFrom(ctx).GetEventAnnotation(annotationApprovalsBypassed); !strings.Contains(text, `"ann"`) || len(c.refusals) > 0 {
			t.Errorf("the audit annotation is %q, and the refusals are %v", text, c.refusals)
		}
		if metrics, _ := registry.Gather(); len(metrics) != want || len(api.Actions()) != want {
			t.Errorf("dry run %t: got the metrics %v and the requests %v, want %d of each", dryRun, metrics, api.Actions(), want)
		}
	}
}
