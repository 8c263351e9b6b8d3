package v1alpha1

import (
	"fmt"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ReasonCommitsAlone is the reason of the Protected condition while a waiver lets a ZeroLoss primary commit without a
// standby.
const ReasonCommitsAlone = "CommitsAlone"

// StandbyWaiver records that operators let a ZeroLoss primary commit without a standby.
type StandbyWaiver struct {
	// Run is the evacuation of a region, or the request that an operator approved for this Dataset.
	Run string `json:"run"`
	// Approver is the operator who approved that request. It is empty for an evacuation.
	Approver string `json:"approver,omitempty"`
	// Since is when the waiver began.
	Since metav1.Time `json:"since"`
	// Until is when a standby had caught up, which ends the waiver.
	Until *metav1.Time `json:"until,omitempty"`
}

// InEffect is false for a waiver that is nil or has ended.
func (w *StandbyWaiver) InEffect() bool { return w != nil && w.Until == nil }

// EffectiveProtection is spec.protection, or MaxAvailability while status.standbyWaiver suspends ZeroLoss.
func (d *Dataset) EffectiveProtection() Protection {
	if d.Spec.Protection == ZeroLoss && d.Status.StandbyWaiver.InEffect() {
		return MaxAvailability
	}
	return d.Spec.Protection
}

// CommitsAlone is a period in which acknowledged writes of a ZeroLoss Dataset may have existed on only one replica.
type CommitsAlone struct {
	// Epoch is the epoch in which the period began.
	Epoch int64 `json:"epoch"`
	// Since is when the primary stopped waiting for a standby.
	Since metav1.Time `json:"since"`
	// Until is when a standby had received all of those writes.
	Until *metav1.Time `json:"until,omitempty"`
	// EarlierSeconds is the total length of the earlier periods in the same epoch.
	EarlierSeconds int64 `json:"earlierSeconds,omitempty"`
}

// Ongoing is false for a period that is nil or has ended.
func (c *CommitsAlone) Ongoing() bool { return c != nil && c.Until == nil }

const waiverPrefix = "commit-alone"

// WaiverRequest identifies the primary that an operator can allow to commit without a standby.
// +kubebuilder:object:generate=false
type WaiverRequest struct {
	Namespace, Dataset string
	Epoch              int64
}

// WaiverSubject is what an Approval names in spec.run to let the current primary commit without a standby.
func (d *Dataset) WaiverSubject() string {
	return fmt.Sprintf("%s.%s.%s.%d", waiverPrefix, d.Namespace, d.Name, d.Status.Epoch)
}

// ParseWaiverRequest reads a WaiverSubject. A Dataset's name may contain dots, but a namespace cannot.
func ParseWaiverRequest(subject string) (_ WaiverRequest, ok bool) {
	parts := strings.Split(subject, ".")
	last := len(parts) - 1
	if last < 3 || parts[0] != waiverPrefix {
		return WaiverRequest{}, false
	}
	epoch, err := strconv.ParseInt(parts[last], 10, 64)
	if err != nil {
		return WaiverRequest{}, false
	}
	return WaiverRequest{Namespace: parts[1], Dataset: strings.Join(parts[2:last], "."), Epoch: epoch}, true
}

// NamesDataset is true if an Approval's spec.run names a re-clone or a waiver instead of a run.
func NamesDataset(subject string) bool {
	_, discard := ParseDiscard(subject)
	_, waiver := ParseWaiverRequest(subject)
	return discard || waiver
}
