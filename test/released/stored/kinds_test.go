package stored

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/crds"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/hubprocess"
)

// kinds maps each of Tripod's kinds to the name of its CRD.
func kinds(t *testing.T) map[string]string {
	t.Helper()
	all, err := crds.All()
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]string{}
	for _, crd := range all {
		names[crd.Spec.Names.Kind] = crd.Name
	}
	return names
}

func TestSampleObjectsCoverEveryKind(t *testing.T) {
	missing := kinds(t)
	delete(missing, "PlacementSlice") // overflowPlacement makes the hub create one.
	for _, object := range manifests(t, string(read(t, filepath.Join("testdata", "objects.yaml")))) {
		delete(missing, object.GetKind())
	}
	for kind := range missing {
		t.Errorf("testdata/objects.yaml has no %s, so the next release would not record that kind: add an example", kind)
	}
}

// overflowPlacement gives the placement pay/ledger more templates than its status can list.
func overflowPlacement(t *testing.T, api client.Client) {
	t.Helper()
	for i := range v1alpha1.SliceSize {
		template := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: fmt.Sprint("page-", i), Labels: map[string]string{"app": "ledger"}}}
		if err := api.Create(t.Context(), template); err != nil {
			t.Fatal(err)
		}
	}
}

// awaitEveryKind returns when the hub stores at least one object of each of Tripod's kinds.
func awaitEveryKind(t *testing.T, config *rest.Config) {
	t.Helper()
	hubprocess.Eventually(t, patience, "the hub stores every kind", func(ctx context.Context) error {
		objects, err := identities(ctx, config)
		if err != nil {
			return err
		}
		names := slices.Collect(maps.Keys(objects))
		for kind, crd := range kinds(t) {
			if !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, crd+" ") }) {
				return fmt.Errorf("the hub has no %s", kind)
			}
		}
		return nil
	})
}
