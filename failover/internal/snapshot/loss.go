package snapshot

import (
	"cmp"
	"math"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const UnknownLoss = v1alpha1.UnknownLossSeconds

func CeilSeconds(d time.Duration) int64 { return int64(math.Ceil(d.Seconds())) + 1 }

func UnboundedLoss(why string) v1alpha1.LossEstimate {
	return v1alpha1.LossEstimate{Possible: true, Extent: v1alpha1.LossUnknown, Seconds: UnknownLoss, Message: "unknown, because " + why}
}

func WorseLoss(a, b v1alpha1.LossEstimate) v1alpha1.LossEstimate {
	if !a.Possible {
		return b
	}
	if !b.Possible {
		return a
	}
	if b.Extent == v1alpha1.LossUnknown && a.Extent != v1alpha1.LossUnknown {
		a, b = b, a // The message of an unknown loss must begin with its explanation.
	}
	return v1alpha1.LossEstimate{Possible: true, Extent: cmp.Or(a.Extent, b.Extent), Seconds: max(a.Seconds, b.Seconds), Bytes: a.Bytes + b.Bytes,
		Message: a.Message + "; " + b.Message}
}
