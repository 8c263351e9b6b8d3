package upgrade

import (
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"tripod.dev/tripod"
	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

var named = metav1.ObjectMeta{Namespace: "pay", Name: "x"}

func usageOf(t *testing.T, objects ...client.Object) usage {
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	uses, err := readUsage(t.Context(), fake.NewClientBuilder().WithScheme(scheme).WithObjects(objects...).Build())
	if err != nil {
		t.Fatal(err)
	}
	return uses
}

func dataset(driver string) *v1alpha1.Dataset {
	return &v1alpha1.Dataset{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: driver}, Spec: v1alpha1.DatasetSpec{Driver: driver}}
}

func TestEveryStepOfTheManualCanBeSelected(t *testing.T) {
	uses := usageOf(t, dataset("postgresql"), dataset("mysql"), dataset("mariadb"), dataset("etcd"), dataset("cloudnativepg"), dataset("csi-addons"),
		&v1alpha1.Application{ObjectMeta: named, Spec: v1alpha1.ApplicationSpec{Standby: &v1alpha1.Standby{}}},
		&v1alpha1.GlobalService{ObjectMeta: named, Spec: v1alpha1.GlobalServiceSpec{Drivers: []string{v1alpha1.TrafficGateway}}},
		&v1alpha1.Placement{ObjectMeta: named, Spec: v1alpha1.PlacementSpec{Release: &v1alpha1.ReleasePolicy{}}},
		&v1alpha1.BackupPolicy{ObjectMeta: named}, &v1alpha1.KeySpace{ObjectMeta: named}, &v1alpha1.RecoveryPlan{ObjectMeta: named})
	page, _ := tripod.Manual.ReadFile("docs/upgrade.md")
	steps := parseSteps(string(page))
	if len(steps) == 0 {
		t.Fatal("the page has no steps")
	}
	for _, s := range steps {
		unknown := slices.ContainsFunc(s.features, func(f string) bool { return f != "any" && uses[f] == nil })
		if unknown || releaseIndex(s.from) < 0 || !slices.ContainsFunc(standardSteps, func(o step) bool { return o.Section == s.Section }) {
			t.Errorf("the command does not know the release, a feature or the section of %+v", s)
		}
	}
}

func TestAStepNeedsItsFeatureAndAnOldEnoughRelease(t *testing.T) {
	const page = "## Guards\n| 7db1377 | `mysql`, `mariadb` | A [b](#c). |\n| 3a31c92 | `any` | D |\n| 3a31c92 | `cells` | E |\n"
	uses := usageOf(t, dataset("mariadb"))
	for from, want := range map[string][]string{
		"d24bb2a": {"A b. See docs/upgrade.md#c", "Dataset pay/mariadb", "D"},
		"7DB1377": {"A b. See docs/upgrade.md#c", "Dataset pay/mariadb", "D"},
		"3a31c92": {"D"},
	} {
		var got []string
		for _, s := range applicable(parseSteps(page), releaseIndex(from), uses) {
			got = append(append(got, s.Text), s.Objects...)
		}
		if !slices.Equal(got, want) {
			t.Errorf("from %s: got %q, want %q", from, got, want)
		}
	}
}

func TestTheOldestMemberDecides(t *testing.T) {
	for want, status := range map[string]*hubv1.StatusResponse{
		"d24bb2a": {Members: []*hubv1.MemberStatus{{}}}, // That release reports neither a level nor a version.
		"7db1377": {Level: 4, Members: []*hubv1.MemberStatus{{Version: "0.1.0"}, {Version: "7db13770"}}},
		"3a31c92": {Level: 8, Members: []*hubv1.MemberStatus{{Version: "0.1.0"}}},
	} {
		if got := releases[oldestRelease(status)].name; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
