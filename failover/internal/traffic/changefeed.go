package traffic

import (
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// feedSource returns the cluster from which a change feed's consumers may read, or else the condition Ready that says
// why there is none. It depends on committed state alone. Decision 0080 gives the reasons.
func feedSource(s *snapshot.Snapshot, g *v1alpha1.GlobalService) (source []string, refusal *metav1.Condition) {
	refuse := func(reason, format string, values ...any) ([]string, *metav1.Condition) {
		return nil, &metav1.Condition{Status: metav1.ConditionFalse, Reason: reason, Message: "the change feed refuses connections, because " +
			fmt.Sprintf(format, values...)}
	}
	feed := g.Spec.ChangeFeed
	d := s.FindDataset(types.NamespacedName{Namespace: g.Namespace, Name: feed.Dataset})
	if d == nil {
		return refuse(v1alpha1.ReasonFeedNoSource, "Dataset %s does not exist. Correct spec.changeFeed.dataset", feed.Dataset)
	}
	st, binlog := &d.Status, hasBinlog(d)
	switch loss := st.LastLoss; {
	case !binlog && d.Spec.Driver != "postgresql":
		return refuse(v1alpha1.ReasonFeedNoSource, "only the drivers postgresql, mysql and mariadb have change feeds, and Dataset %s uses %s", d.Name, d.Spec.Driver)
	case loss != nil && loss.Epoch > feed.ResumeAtEpoch && !loss.At.Before(&g.CreationTimestamp):
		return refuse(v1alpha1.ReasonFeedStopped, "the consumers may have received transactions that Dataset %s lost in epoch %d. "+
			"Make them take a new snapshot, and then set spec.changeFeed.resumeAtEpoch to %[2]d", d.Name, loss.Epoch)
	case st.Phase != v1alpha1.DatasetSteady:
		return refuse(v1alpha1.ReasonFeedNoSource, "the primary of Dataset %s is changing", d.Name)
	case !binlog || len(st.SyncTarget) == 0: // If the primary waits for no standby, its loss stops the feed.
		return []string{st.Primary}, nil
	}
	standbys := st.Quorum.Members()
	if st.Quorum == nil {
		if standbys = replicas.Without(st.SyncSet, st.Primary); len(standbys) > 1 {
			return refuse(v1alpha1.ReasonFeedNoSource, "Dataset %s has several synchronous standbys. Each could send a transaction that another "+
				"lacks after its promotion. Keep one synchronous standby", d.Name)
		}
	}
	// A standby that the primary no longer waits for can be ahead of the next primary.
	standbys = slices.DeleteFunc(slices.Clone(standbys), func(c string) bool {
		return (st.Quorum == nil || st.Quorum.Ending) && !slices.Contains(st.SyncTarget, c)
	})
	switch {
	case len(standbys) == 0:
		return refuse(v1alpha1.ReasonFeedNoSource, "Dataset %s has no synchronous standby at the moment", d.Name)
	case len(g.Status.Active) > 0 && slices.Contains(standbys, g.Status.Active[0]): // Another one may be a new clone without older binlogs.
		return g.Status.Active, nil
	}
	return standbys[:1], nil
}

func hasBinlog(d *v1alpha1.Dataset) bool {
	return d.Spec.Driver == "mysql" || d.Spec.Driver == "mariadb"
}
