package kinds

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	auditv1 "k8s.io/apiserver/pkg/apis/audit/v1"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/crds"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func wantSame(t *testing.T, what string, table, other []string) {
	t.Helper()
	if diff := cmp.Diff(sets.List(sets.New(table...)), sets.List(sets.New(other...))); diff != "" {
		t.Errorf("the table of kinds differs from %s (-table +other):\n%s", what, diff)
	}
}

func TestTheTableHasTheKindsOfThePublicAPI(t *testing.T) {
	public := runtime.NewScheme()
	all, err := crds.All()
	if err != nil || v1alpha1.AddToScheme(public) != nil {
		t.Fatal("read the public API:", err)
	}
	var table, defined []string
	for _, crd := range all {
		defined = append(defined, fmt.Sprint(crd.Spec.Names.Kind, " ", crd.Spec.Names.Plural, " ", crd.Spec.Scope == apiextensionsv1.NamespaceScoped))
	}
	for _, k := range Table {
		kind := v1alpha1.GroupVersion.WithKind(k.Name())
		mapping, err := NewRESTMapper().RESTMapping(kind.GroupKind(), kind.Version)
		if err != nil || mapping.Resource.Resource != k.Resource {
			t.Errorf("%s maps to %+v: %v", k.Name(), mapping, err)
		}
		if _, _, err := public.ObjectKinds(k.List); k.CRD == nil {
			table = append(table, fmt.Sprint(k.Name(), " ", k.Resource, " ", k.Namespaced))
			if err != nil || !public.Recognizes(kind) {
				t.Errorf("v1alpha1.AddToScheme does not register %s and its list", k.Name())
			}
		}
	}
	wantSame(t, "the CRDs", table, defined)
}

func TestTheAuditPolicyRecordsTheBodiesThatTheTableNames(t *testing.T) {
	var policy auditv1.Policy
	text, err := os.ReadFile("../../../hub/apiserver/audit_policy.yaml")
	if err != nil || yaml.UnmarshalStrict(text, &policy) != nil {
		t.Fatal("read the audit policy:", err)
	}
	var recorded []string
	for _, rule := range policy.Rules {
		for _, group := range rule.Resources {
			if rule.Level == auditv1.LevelRequest && group.Group == v1alpha1.GroupVersion.Group {
				recorded = append(recorded, group.Resources...)
			}
		}
	}
	wantSame(t, "the audit policy", append(Resources(func(k Kind) bool { return k.AuditBody }), "isolations/status"), recorded)
}

// The console shows every public kind that teams or operators write, and reads none that does not exist.
func TestTheConsoleFollowsTheTable(t *testing.T) {
	text, err := os.ReadFile(filepath.FromSlash("../../../hub/console/web/src/hub/fleet.ts"))
	if err != nil {
		t.Fatal(err)
	}
	var watched []string
	for _, match := range regexp.MustCompile(`(?:\$\{tripod\}/|>\(")([a-z]+)[?"]`).FindAllSubmatch(text, -1) {
		watched = append(watched, string(match[1]))
	}
	wantSame(t, "the console's collections", Resources(func(k Kind) bool {
		return slices.Contains(watched, k.Resource) || k.CRD == nil && k.Writers != Hub && k.Writers != Administrators
	}), watched)
}
