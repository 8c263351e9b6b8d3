package failover

import (
	"fmt"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Checks of the PostgreSQL driver. A replica fails checkCollation when its libraries sort text
// differently from those that built its indexes, and checkCollationPending until that is known.
const (
	checkCollation        = "Collation"
	checkCollationPending = "CollationPending"
)

// failedCheck returns the problem of the first of the named checks that a copy has failed, or "".
func (o Observed) failedCheck(names ...string) string {
	for _, c := range o.Checks {
		if c.Problem != "" && !c.Advisory && slices.Contains(names, c.Name) {
			return c.Problem
		}
	}
	return ""
}

// collationMismatch says why the promotion of a replica would corrupt its indexes, or is empty. A
// pending check is no reason, because it must not delay a failover.
func (s copyFacts) collationMismatch(d *v1alpha1.Dataset, cluster string) string {
	if problem := s.Observed[Copy{key(d), cluster}].failedCheck(checkCollation); problem != "" {
		return fmt.Sprintf("has other collation versions than dataset %s (%s)", key(d), problem)
	}
	return ""
}

// collationHalt says why a rollout must not bring the new image to further copies, or is empty. A
// replica that is outdated itself does not halt it, because its restart may be the fix.
func (s copyFacts) collationHalt(d *v1alpha1.Dataset) string {
	for _, m := range d.Spec.Members {
		o := s.Observed[Copy{key(d), m.Cluster}]
		if problem := o.failedCheck(checkCollation, checkCollationPending); problem != "" && m.Cluster != d.Status.Primary && o.Outdated == "" {
			return fmt.Sprintf("the rollout is halted at %s: %s", m.Cluster, problem)
		}
	}
	return ""
}
