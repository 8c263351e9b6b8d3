package protection

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// waitReporter describes what a dataset waits for.
type waitReporter struct{ *reconciler }

// describe describes the state of one replica.
func (p waitReporter) describe(cluster string) string {
	ms := snapshot.MemberStatus(p.next, cluster)
	switch class := p.detection.Classes[cluster]; {
	case !p.operable(cluster):
		return fmt.Sprintf("cluster %s is %s", cluster, snapshot.DescribeClass(class))
	case ms == nil:
		return fmt.Sprintf("cluster %s has not reported the state of its replica yet", cluster)
	case ms.Fault != "" && ms.Waits == "":
		f, _ := replicas.CurrentFault(p.Snapshot, p.committed, cluster)
		return fmt.Sprintf("the database in cluster %s reports a fault (%s)", cluster, f.Describe())
	case ms.Waits != "":
		return cluster + " " + ms.Waits
	}
	return strings.TrimSuffix(fmt.Sprintf("the database in cluster %s is %s: %s", cluster, ms.State, ms.Message), ": ")
}

// absentStandbys returns the members of the sync set to which the primary sends no WAL, or a whole quorum
// to which it sends none.
func (p waitReporter) absentStandbys() []string { return p.awaitedStandbys(standbys.streams) }

// blockingStandbys also returns those that have stopped acknowledging. Commits wait for them seconds
// before PostgreSQL drops their connection, and that time is part of an outage.
func (p waitReporter) blockingStandbys() []string { return p.awaitedStandbys(standbys.acknowledges) }

func (p waitReporter) awaitedStandbys(works func(standbys, string) bool) []string {
	primary, ok := p.primary()
	if !ok || p.next.Status.Epoch != p.committed.Status.Epoch {
		return nil
	}
	working := func(name string) bool { return works(standbys{p.reconciler, primary}, name) }
	if quorum := p.next.Status.Quorum.Members(); len(quorum) > 0 && !slices.ContainsFunc(quorum, working) {
		return slices.Clone(quorum)
	}
	return slices.DeleteFunc(slices.Clone(primary.Acknowledges), func(name string) bool {
		// The hub drops a missing standby that is outside the sync set, unless the dataset requires two replicas.
		kept := snapshot.InSyncSet(p.next, name) || snapshot.RequiresTwoReplicas(p.next) && !p.attaching(name)
		return !kept || working(name)
	})
}

// upToDate sets the condition UpToDate, which reports a rollout or a replica that is not in sync.
func (p waitReporter) upToDate() {
	st := &p.next.Status
	switch i := slices.IndexFunc(st.Members, func(ms v1alpha1.DatasetMemberStatus) bool { return ms.Waits != "" }); {
	case p.rolling != "":
		p.condition(v1alpha1.ConditionUpToDate, false, "Rollout", p.rolling)
	case i >= 0:
		p.condition(v1alpha1.ConditionUpToDate, false, "CopyWaits", p.describe(st.Members[i].Cluster))
	default:
		meta.RemoveStatusCondition(&st.Conditions, v1alpha1.ConditionUpToDate)
	}
}
