package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// ImagePolicy makes every target cluster of a Placement check that it could pull the Placement's images. It can also
// require that images are signed and scanned before they are deployed. An image must satisfy all policies that apply.
//
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Cluster
// +kubebuilder:printcolumn:name="Verification",type=string,JSONPath=`.spec.verification.mode`
// +kubebuilder:printcolumn:name="Pull",type=string,JSONPath=`.spec.pull`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type ImagePolicy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec lists the registries and the requirements.
	Spec ImagePolicySpec `json:"spec"`
}

// ImagePolicyList is a list of ImagePolicies.
//
// +kubebuilder:object:root=true
type ImagePolicyList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []ImagePolicy `json:"items"`
}

func init() { register(&ImagePolicy{}, &ImagePolicyList{}) }

// ImagePolicySpec lists the registries and the requirements.
type ImagePolicySpec struct {
	// Namespaces limits the policy to the Placements in these namespaces.
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=set
	Namespaces []string `json:"namespaces,omitempty"`
	// Registries are the only registries that agents contact.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +listType=map
	// +listMapKey=host
	Registries []ImageRegistry `json:"registries"`
	// IntervalSeconds is the time between two checks of a Placement's images.
	// +kubebuilder:default=30
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=86400
	IntervalSeconds int32 `json:"intervalSeconds,omitempty"`
	// Pull is OnDemand, or Ahead to pull the images to all nodes that could run them.
	// +kubebuilder:default=OnDemand
	Pull ImagePull `json:"pull,omitempty"`
	// Verification requires a cosign signature.
	Verification *ImageVerification `json:"verification,omitempty"`
}

// ImagePull says when nodes pull an image.
// +kubebuilder:validation:Enum=OnDemand;Ahead
type ImagePull string

// Times at which nodes pull an image.
const (
	ImagePullOnDemand ImagePull = "OnDemand"
	ImagePullAhead    ImagePull = "Ahead"
)

// ImageRegistry is a registry that agents may contact.
type ImageRegistry struct {
	// Host is the registry's name in image references, with the port if they have one.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=260
	Host string `json:"host"`
	// Protocol is HTTPS, or HTTP, which sends pull secrets unencrypted.
	// +kubebuilder:default=HTTPS
	// +kubebuilder:validation:Enum=HTTPS;HTTP
	Protocol string `json:"protocol,omitempty"`
	// CABundle holds the PEM certificates that agents trust for this registry, instead of the system's.
	// +kubebuilder:validation:MaxLength=32768
	CABundle string `json:"caBundle,omitempty"`
	// AdditionalHosts are the token servers and object stores to which the registry may redirect an agent.
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=260
	// +listType=set
	AdditionalHosts []string `json:"additionalHosts,omitempty"`
	// Centers lists the data centers that can each serve the registry alone. A name that is not a center of the fleet,
	// such as internet, stands for a place outside it. Without this field, preflight cannot prove that the registry survives.
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=set
	Centers []string `json:"centers,omitempty"`
	// SignatureRepository is the repository in this registry that holds all signatures and attestations, as in cosign's
	// COSIGN_REPOSITORY without the host. By default they are beside each image.
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:Pattern=`^[a-z0-9]+([-._/]+[a-z0-9]+)*$`
	SignatureRepository string `json:"signatureRepository,omitempty"`
	// Mirrors repeat the mirror configuration of the clusters' container runtimes. A cluster asks the first one that selects it.
	// +kubebuilder:validation:MaxItems=32
	// +listType=atomic
	Mirrors []ImageMirror `json:"mirrors,omitempty"`
}

// ImageMirror is the host from which some clusters pull a registry's images.
type ImageMirror struct {
	// Clusters selects the clusters that use the mirror.
	Clusters ClusterSelector `json:"clusters"`
	// Host is the mirror's name, with an optional port.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=260
	Host string `json:"host"`
	// Path precedes the names of the registry's repositories in the mirror, such as the name of a Harbor project.
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:Pattern=`^[a-z0-9]+([-._/]+[a-z0-9]+)*$`
	Path string `json:"path,omitempty"`
	// Centers lists the data centers that can each serve the mirror alone.
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=set
	Centers []string `json:"centers,omitempty"`
	// Kind is Replica, the default, for a mirror that holds its own copies, or ProxyCache for one that needs the registry.
	Kind MirrorKind `json:"kind,omitempty"`
}

// MirrorKind says whether a mirror needs its registry.
// +kubebuilder:validation:Enum=Replica;ProxyCache
type MirrorKind string

// Kinds of mirrors.
const (
	MirrorReplica    MirrorKind = "Replica"
	MirrorProxyCache MirrorKind = "ProxyCache"
)

// ImageVerificationMode says what happens to an image that is not verified.
// +kubebuilder:validation:Enum=Enforce;Audit
type ImageVerificationMode string

// Verification modes.
const (
	ImageVerificationEnforce ImageVerificationMode = "Enforce"
	ImageVerificationAudit   ImageVerificationMode = "Audit"
)

// ImageVerification lists what makes an image trusted.
type ImageVerification struct {
	// Mode is Enforce, which deploys only verified images and pins them to their digests, or Audit, which only reports.
	// +kubebuilder:default=Enforce
	Mode ImageVerificationMode `json:"mode,omitempty"`
	// PublicKeys are PEM keys, such as cosign.pub. One of them must have signed the image.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=4096
	// +listType=atomic
	PublicKeys []string `json:"publicKeys"`
	// Scan also requires an attestation from `cosign attest --type vuln`.
	Scan *ImageScan `json:"scan,omitempty"`
	// ExemptRepositories need no verification. Each is an image name without a tag or digest.
	// +kubebuilder:validation:MaxItems=128
	// +kubebuilder:validation:items:MaxLength=512
	// +listType=set
	ExemptRepositories []string `json:"exemptRepositories,omitempty"`
}

// ImageScan lists the requirements for an image's latest vulnerability scan.
type ImageScan struct {
	// PublicKeys are the scanner's PEM keys. The default is the keys that sign images.
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=4096
	// +listType=atomic
	PublicKeys []string `json:"publicKeys,omitempty"`
	// MaxAgeHours limits the scan's age. By default any age is accepted.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=87600
	MaxAgeHours int32 `json:"maxAgeHours,omitempty"`
	// RejectSeverities refuses an image with a finding of one of these severities. It requires a report in Trivy's format.
	// +kubebuilder:validation:MaxItems=5
	// +kubebuilder:validation:items:Enum=UNKNOWN;LOW;MEDIUM;HIGH;CRITICAL
	// +listType=set
	RejectSeverities []string `json:"rejectSeverities,omitempty"`
}

// ImageTrust is the result of an image's verification.
type ImageTrust string

// Results of a verification.
const (
	ImageVerified ImageTrust = "Verified"
	ImageRejected ImageTrust = "Rejected"
	// ImageUnverified means that no cluster could read the image and its signatures.
	ImageUnverified ImageTrust = "Unverified"
)

// ImageUsage says why a Placement needs an image.
type ImageUsage string

// Usages of an image.
const (
	// ImageCurrent is an image that clusters run, or would run after a failover.
	ImageCurrent ImageUsage = "Current"
	// ImageStored is an image that only an unreleased or an earlier revision contains.
	ImageStored ImageUsage = "Stored"
)

// PlacementImage is the state of one of a Placement's images.
type PlacementImage struct {
	// Image is the reference in the manifests, after overrides.
	Image string `json:"image"`
	// Usage is Current, or Stored if only an unreleased or an earlier revision contains the image.
	Usage ImageUsage `json:"usage"`
	// Digest identifies the image's manifest or index.
	Digest string `json:"digest,omitempty"`
	// Trust is Verified, Rejected or Unverified. It is empty if no policy requires a verification.
	Trust ImageTrust `json:"trust,omitempty"`
	// Message says why the image is not verified.
	Message string `json:"message,omitempty"`
	// ApprovedDigest is the digest that clusters receive under mode Enforce. A current image keeps it, even if its tag
	// moves or a later verification fails.
	ApprovedDigest string `json:"approvedDigest,omitempty"`
	// Blocked is true while a policy keeps the objects with this image from being deployed.
	Blocked bool `json:"blocked,omitempty"`
	// PolicyDigest identifies the requirements against which the image was verified.
	PolicyDigest string `json:"policyDigest,omitempty"`
	// ScanExpiresAt is when the verified scan becomes too old.
	ScanExpiresAt *metav1.Time `json:"scanExpiresAt,omitempty"`
	// Targets groups the clusters that could run the image by their result.
	// +listType=map
	// +listMapKey=state
	Targets []ImageTargets `json:"targets,omitempty"`
}

// ImageState says whether a cluster could pull an image.
type ImageState string

// States of an image in a cluster.
const (
	// ImageAvailable means that the registry has the manifest and all layers for the platforms of the cluster's nodes.
	ImageAvailable ImageState = "Available"
	// ImagePulled means that the image is available, and that the nodes have pulled it ahead.
	ImagePulled ImageState = "Pulled"
	// ImagePulling means that the image is available, and that some nodes have not pulled it ahead yet.
	ImagePulling ImageState = "Pulling"
	// ImageDiffers means that the tag has another digest in this cluster's registry.
	ImageDiffers ImageState = "Differs"
	// ImageMissing means that the registry lacks the manifest, a platform or a layer, or refuses the pull secrets.
	ImageMissing ImageState = "Missing"
	// ImageAtRisk means that the pods need a registry that the loss of another center or region would take away.
	ImageAtRisk ImageState = "AtRisk"
	// ImageUnknown means that the registry or the agent did not answer.
	ImageUnknown ImageState = "Unknown"
	// ImageNotChecked means that no policy lists the registry.
	ImageNotChecked ImageState = "NotChecked"
)

// ImageTargets lists the clusters in which an image has one state.
type ImageTargets struct {
	// State is Available, Pulled, Pulling, Differs, Missing, AtRisk, Unknown or NotChecked.
	State ImageState `json:"state"`
	// Clusters are sorted by name.
	// +listType=set
	Clusters []string `json:"clusters"`
	// Unlocated lists those of the clusters whose pods need a registry without the field centers.
	// +listType=set
	Unlocated []string `json:"unlocated,omitempty"`
	// Message explains the state in the first of the clusters.
	Message string `json:"message,omitempty"`
}
