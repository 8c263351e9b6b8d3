package snapshot

import (
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func NextEpoch(datasets []*v1alpha1.Dataset) int64 {
	epoch := int64(0)
	for _, d := range datasets {
		epoch = max(epoch, d.Status.Epoch+1)
	}
	return epoch
}

// AwayFromHome returns the datasets whose primary is not in their home cluster.
func AwayFromHome(datasets []*v1alpha1.Dataset) []*v1alpha1.Dataset {
	var out []*v1alpha1.Dataset
	for _, d := range datasets {
		if d.Status.Phase == v1alpha1.DatasetSteady && d.Status.Primary != d.Home() {
			out = append(out, d)
		}
	}
	return out
}

// RequiresTwoReplicas is true if the primary must block writes when it has no standby.
func RequiresTwoReplicas(d *v1alpha1.Dataset) bool {
	return d.EffectiveProtection() == v1alpha1.ZeroLoss && (d.Spec.MinimumReplicas > 1 || d.Status.StandbyRequired)
}

// ExpectsStandby is true for a ZeroLoss database that declares a synchronous member besides its primary.
func (s *Snapshot) ExpectsStandby(d *v1alpha1.Dataset) bool {
	return d.Spec.Protection == v1alpha1.ZeroLoss && s.TraitsOf(d).StreamsLog && slices.ContainsFunc(d.Spec.Members, func(m v1alpha1.DatasetMember) bool {
		return m.Cluster != d.Status.Primary && m.Link != v1alpha1.LinkAsynchronous
	})
}

// PromotionUnresolved is true for a dataset whose new primary may have started unobserved. Until it is proven
// stopped, it may acknowledge writes that no other replica has.
func PromotionUnresolved(d *v1alpha1.Dataset) bool {
	return d.Status.Phase == v1alpha1.DatasetPromoting && d.Status.CatchUp == nil
}

// Bootstrapping is true for a dataset that waits for its first promotion. No run moves it.
func Bootstrapping(d *v1alpha1.Dataset) bool {
	return d.Status.Phase == v1alpha1.DatasetPromoting && d.Status.Run == ""
}

// Compared is true once a comparison has proven that the coming primary has every write.
func Compared(d *v1alpha1.Dataset) bool {
	return d.Status.Quorum != nil && d.Status.UnsettledAfter == 0 && InSyncSet(d, d.Status.Primary)
}

func Member(d *v1alpha1.Dataset, cluster string) *v1alpha1.DatasetMember {
	for i := range d.Spec.Members {
		if d.Spec.Members[i].Cluster == cluster {
			return &d.Spec.Members[i]
		}
	}
	return nil
}

func MemberStatus(d *v1alpha1.Dataset, cluster string) *v1alpha1.DatasetMemberStatus {
	for i := range d.Status.Members {
		if d.Status.Members[i].Cluster == cluster {
			return &d.Status.Members[i]
		}
	}
	return nil
}

func InSyncSet(d *v1alpha1.Dataset, cluster string) bool {
	return slices.Contains(d.Status.SyncSet, cluster)
}

// Synchronous also holds for the synchronous standby of a quorum.
func Synchronous(d *v1alpha1.Dataset, cluster string) bool {
	return slices.Contains(d.Status.Synchronous(), cluster)
}

// ReplicatesAsynchronously is true for a member that is not meant to join the current primary's sync set. The members that share
// synchronous storage replicate asynchronously while another member is the primary.
func ReplicatesAsynchronously(d *v1alpha1.Dataset, m v1alpha1.DatasetMember) bool {
	return m.Link == v1alpha1.LinkAsynchronous || d.Spec.Protection == v1alpha1.Asynchronous ||
		d.Spec.Fencing == v1alpha1.FencingStorage && d.StoragePeer(d.Status.Primary) == ""
}

// RoleInTransit is true for a dataset whose primary role is revoked and not yet granted again. If its application
// has no move, the dataset is stranded.
func RoleInTransit(d *v1alpha1.Dataset) bool {
	return d.Status.Run != "" && (d.Status.Phase == v1alpha1.DatasetFencing || d.Status.Phase == v1alpha1.DatasetPromoting)
}

func TrueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
