package v1alpha1

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ConditionPeersVerified is true when every replica of a Dataset presents a trusted certificate and verifies that of
// its source. It is absent while status.tls is.
const ConditionPeersVerified = "PeersVerified"

// PeerVerification says whether replicas verify the certificate of their source.
// +kubebuilder:validation:Enum=Required;Disabled
type PeerVerification string

// Values of DatasetTLS.Verification.
const (
	PeerVerificationRequired PeerVerification = "Required"
	PeerVerificationDisabled PeerVerification = "Disabled"
)

// DatasetTLS configures the server certificates of a PostgreSQL, MySQL or MariaDB Dataset.
type DatasetTLS struct {
	// Verification is Required, the default, or Disabled. With Required, replication, clones and slot moves verify
	// their source's certificate, as soon as every replica presents a trusted one.
	Verification PeerVerification `json:"verification,omitempty"`
	// DNSNames are added to the certificates that Tripod issues. Those always include the members' addresses, the
	// database's Service and the hosts of the Application's GlobalServices.
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=253
	// +kubebuilder:validation:items:Pattern=`^(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`
	// +listType=set
	DNSNames []string `json:"dnsNames,omitempty"`
	// CABundle holds the PEM root certificates of your own CA, if the database pods mount certificates from it. Each of
	// those certificates must include its member's address.
	// +kubebuilder:validation:MaxLength=16384
	// +kubebuilder:validation:XValidation:rule="self.contains('-----BEGIN CERTIFICATE-----') && !self.contains('PRIVATE KEY')",message="caBundle must hold PEM certificates, without base64 encoding and without a private key"
	CABundle string `json:"caBundle,omitempty"`
}

// TLSPhase is the progress of a Dataset towards verified connections.
type TLSPhase string

// Phases of DatasetTLSStatus.
const (
	// TLSInitializing means that the replicas of a new Dataset verify their source, but some have not reported a
	// certificate yet. If one reports an untrusted certificate, the phase becomes Serving.
	TLSInitializing TLSPhase = "Initializing"
	// TLSServing means that the replicas receive the CAs and their certificates, and do not verify their source.
	TLSServing TLSPhase = "Serving"
	// TLSVerifying means that the replicas verify their source, and present only trusted certificates.
	TLSVerifying TLSPhase = "Verifying"
)

// DatasetTLSStatus describes the certificates that the hub issues for a Dataset.
type DatasetTLSStatus struct {
	// Phase is Serving while the replicas do not verify their source, and Verifying when they do. A new Dataset begins
	// with Initializing, in which they already verify.
	// +kubebuilder:validation:MaxLength=63
	Phase TLSPhase `json:"phase"`
	// CABundle holds the PEM certificates that replicas and clients must trust: the Dataset's CA, and spec.tls.caBundle.
	// +kubebuilder:validation:MaxLength=65536
	CABundle string `json:"caBundle,omitempty"`
	// Issuer is the hexadecimal key identifier of the CA whose certificates the replicas present.
	// +kubebuilder:validation:MaxLength=64
	Issuer string `json:"issuer,omitempty"`
	// Names are the DNS names and IP addresses in those certificates.
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=atomic
	Names []string `json:"names,omitempty"`
	// Revision is a digest of caBundle, issuer and names.
	// +kubebuilder:validation:MaxLength=64
	Revision string `json:"revision,omitempty"`
}

// CertificateTrust says whether the other replicas can verify a certificate.
type CertificateTrust string

// Values of MemberCertificate.Trust.
const (
	CertificateTrusted   CertificateTrust = "Trusted"
	CertificateUntrusted CertificateTrust = "Untrusted"
)

// MemberCertificate describes the server certificate of one replica. It is empty until the database has started.
type MemberCertificate struct {
	// Phase is the status.tls.phase that the replica has applied.
	Phase TLSPhase `json:"phase,omitempty"`
	// Revision is the status.tls.revision that the replica has applied.
	Revision string `json:"revision,omitempty"`
	// Trust is Trusted if the certificate is valid for the member's address under status.tls.caBundle, and otherwise Untrusted.
	Trust CertificateTrust `json:"trust,omitempty"`
	// NotAfter is when the certificate expires.
	NotAfter *metav1.Time `json:"notAfter,omitempty"`
	// Problem says why the certificate is untrusted, or why the replica does not present the one that its pod mounts.
	Problem string `json:"problem,omitempty"`
}

// PeerVerificationDisabled is true if the Dataset's spec turns the verification of certificates off.
func (d *Dataset) PeerVerificationDisabled() bool {
	return d.Spec.TLS != nil && d.Spec.TLS.Verification == PeerVerificationDisabled
}

// TLSPhase returns the phase that the replicas must apply, or is empty if the hub issues no certificates for the Dataset.
// A Dataset that an earlier release has formed gets certificates only when its spec asks for them.
func (d *Dataset) TLSPhase() TLSPhase {
	switch {
	case !slices.Contains([]string{"postgresql", "mysql", "mariadb"}, d.Spec.Driver):
		return ""
	case d.Status.TLS != nil && d.PeerVerificationDisabled():
		return TLSServing
	case d.Status.TLS != nil:
		return d.Status.TLS.Phase
	case d.PeerVerificationDisabled():
		return ""
	case d.Status.Phase == DatasetForming:
		return TLSInitializing
	case d.Spec.TLS != nil:
		return TLSServing
	}
	return ""
}
