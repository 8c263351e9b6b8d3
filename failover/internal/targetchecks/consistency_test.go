package targetchecks

import (
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestConsistencyWarnsOfAnAsynchronousDatasetBesideAnother(t *testing.T) {
	synchronous := &v1alpha1.Dataset{Spec: v1alpha1.DatasetSpec{Protection: v1alpha1.ZeroLoss}}
	asynchronous := &v1alpha1.Dataset{Spec: v1alpha1.DatasetSpec{Protection: v1alpha1.Asynchronous}}
	stateless := &v1alpha1.Dataset{Spec: v1alpha1.DatasetSpec{Protection: v1alpha1.Asynchronous, Stateless: true}}
	for name, tc := range map[string]struct {
		datasets []*v1alpha1.Dataset
		warnings int
	}{
		"alone":              {[]*v1alpha1.Dataset{asynchronous}, 0},
		"both synchronous":   {[]*v1alpha1.Dataset{synchronous, synchronous}, 0},
		"beside a singleton": {[]*v1alpha1.Dataset{asynchronous, stateless}, 0},
		"beside a database":  {[]*v1alpha1.Dataset{synchronous, asynchronous}, 1},
	} {
		if got := Consistency(tc.datasets); len(got) != tc.warnings || len(got) > 0 && got[0].Result != v1alpha1.PreflightWarning {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
