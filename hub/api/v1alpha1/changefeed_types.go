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

// FormerSources are replicas from which a change feed's consumers may have read binlogs that the current source lacks.
type FormerSources struct {
	// Clusters are the clusters of those replicas.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=set
	Clusters []string `json:"clusters"`
	// DisconnectedAt is the time by which every proxy has closed its connections to them. It is not set while a cluster has
	// not confirmed the route.
	DisconnectedAt *metav1.Time `json:"disconnectedAt,omitempty"`
}
