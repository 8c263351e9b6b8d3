package reconcile

import (
	"cmp"
	"errors"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// MostSevere prefers an unexpected error, which is retried at once, to Failed, and Failed to Pending.
func MostSevere(errs ...error) error {
	var failed, pending error
	for _, err := range errs {
		switch problem, ok := errors.AsType[*Problem](err); {
		case err == nil:
		case !ok:
			return err
		case problem.State == v1alpha1.RouteFailed:
			failed = cmp.Or(failed, err)
		default:
			pending = cmp.Or(pending, err)
		}
	}
	return cmp.Or(failed, pending)
}
