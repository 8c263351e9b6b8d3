package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Reasons of the condition Ready of a change feed that refuses its consumers.
const (
	ReasonFeedStopped  = "FeedStopped"
	ReasonFeedNoSource = "FeedHasNoSource"
)

// ChangeFeed makes a GlobalService the address of consumers of logical decoding or binlogs. It leads to a replica that
// sends only transactions that a lossless failover keeps: PostgreSQL's primary, or a synchronous standby of MySQL or MariaDB.
type ChangeFeed struct {
	// Dataset is the name of the database's Dataset, in the same namespace.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Dataset string `json:"dataset"`
	// ResumeAtEpoch confirms that the consumers have dealt with the data loss of that epoch, and of all earlier ones.
	// After a loss, the feed refuses connections until this field is raised.
	// +kubebuilder:validation:Minimum=1
	ResumeAtEpoch int64 `json:"resumeAtEpoch,omitempty"`
}

// LossyEpoch is a change of primary after which the database may lack transactions that it had committed.
type LossyEpoch struct {
	// Epoch is the first epoch without those transactions.
	Epoch int64 `json:"epoch"`
	// At is when the hub permitted the promotion.
	At metav1.Time `json:"at"`
}
