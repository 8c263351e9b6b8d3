package takeover

import (
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestANewDatasetRequiresTwoReplicasWhereAFailoverLeavesTwo(t *testing.T) {
	for _, tc := range []struct {
		protection v1alpha1.Protection
		replicas   int
		want       int32
	}{{v1alpha1.ZeroLoss, 3, 2}, {v1alpha1.ZeroLoss, 2, 0}, {v1alpha1.MaxAvailability, 3, 0}} {
		spec := Request{Protection: tc.protection}.datasetSpec("postgresql", make([]v1alpha1.DatasetMember, tc.replicas))
		if spec.MinimumReplicas != tc.want || spec.Verification.Schedule == "" {
			t.Errorf("%s with %d replicas gives %+v", tc.protection, tc.replicas, spec)
		}
	}
}
