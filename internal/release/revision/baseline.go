package revision

import (
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Baselines returns the stored revisions that supply an object in place of the older revisions that exclude it.
func Baselines(s *v1alpha1.ReleaseStatus) (numbers []int64) {
	if s == nil {
		return nil
	}
	for _, last := range s.Excluded {
		if s.Revision(last+1) != nil {
			numbers = append(numbers, last+1)
		}
	}
	return numbers
}

// Deployable returns the revisions from which clusters can get objects without another release, in ascending order.
func Deployable(s *v1alpha1.ReleaseStatus) []int64 {
	numbers := append(s.RevisionsInUse(), Baselines(s)...)
	for i := 0; s != nil && i < len(s.Retained); i++ {
		numbers = append(numbers, s.Retained[i].Revision)
	}
	return slices.Compact(slices.Sorted(slices.Values(numbers)))
}
