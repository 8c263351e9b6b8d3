// Package datasettls keeps a CA for each guarded Dataset, issues its replicas' server certificates, and decides when they
// verify each other. See docs/decisions/0071-a-ca-for-each-dataset.md.
package datasettls

import (
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/dbtls"
)

// Reasons of the condition PeersVerified.
const (
	// reasonVerified means that every replica presents a trusted certificate, and verifies that of its source.
	reasonVerified = "PeersVerified"
	// reasonDisabled means that spec.tls.verification is Disabled.
	reasonDisabled = "VerificationDisabled"
	// reasonInvalidCABundle means that spec.tls.caBundle cannot be parsed. The previous CAs stay in use.
	reasonInvalidCABundle = "InvalidCABundle"
	// reasonUpgradeRequired means that a replica's agent or guard is too old to use the Dataset's certificates.
	reasonUpgradeRequired = "UpgradeRequired"
	// reasonCertificateRejected means that the other replicas cannot verify a replica's certificate.
	reasonCertificateRejected = "CertificateRejected"
	// reasonDistributing means that a replica has not applied the current certificates yet.
	reasonDistributing = "DistributingCertificates"
)

// rotationDelay is how long clients have to pick up a new CA before the replicas present its certificates.
const rotationDelay = 24 * time.Hour

// inputs are what the status of a Dataset is computed from, beside the Dataset itself.
type inputs struct {
	ca    *dbtls.CA
	names []string
	now   time.Time
}

// advance updates status.tls and the condition PeersVerified of a Dataset whose TLSPhase is set. It takes a step only when every
// replica has applied the previous one: first they trust a CA, then they present its certificates, and then they require them.
func advance(d *v1alpha1.Dataset, in inputs) {
	phase := d.TLSPhase()
	if d.Status.TLS == nil {
		d.Status.TLS = &v1alpha1.DatasetTLSStatus{}
	}
	status := d.Status.TLS
	applied := status.Revision != "" && all(d, func(c *v1alpha1.MemberCertificate) bool { return c.Revision == status.Revision })
	previous := status.Revision
	invalid := updateCertificates(d, in, applied)
	trusted := all(d, func(c *v1alpha1.MemberCertificate) bool { return c.Trust == v1alpha1.CertificateTrusted })
	switch {
	case applied && trusted && status.Revision == previous && !d.PeerVerificationDisabled():
		phase = v1alpha1.TLSVerifying
	case phase == v1alpha1.TLSInitializing && slices.ContainsFunc(d.Status.Members, cannotBeVerified):
		phase = v1alpha1.TLSServing
	}
	status.Phase = phase
	reason, message := explain(d, invalid)
	condition := metav1.Condition{Type: v1alpha1.ConditionPeersVerified, Status: metav1.ConditionFalse, Reason: reason, Message: message,
		ObservedGeneration: d.Generation, LastTransitionTime: metav1.NewTime(in.now)}
	if reason == reasonVerified {
		condition.Status = metav1.ConditionTrue
	}
	meta.SetStatusCondition(&d.Status.Conditions, condition)
}

// updateCertificates sets what the replicas trust and present. If spec.tls.caBundle is invalid, it returns the error and
// keeps the user's previous CAs.
func updateCertificates(d *v1alpha1.Dataset, in inputs, applied bool) (invalid error) {
	status := d.Status.TLS
	var managed, custom []*x509.Certificate
	listed, _ := dbtls.Decode(status.CABundle) // empty at first
	for _, c := range listed {
		if dbtls.IsManaged(c) {
			managed = append(managed, c)
		} else {
			custom = append(custom, c)
		}
	}
	switch {
	case status.Issuer == "":
		managed, status.Issuer = []*x509.Certificate{in.ca.Certificate}, in.ca.ID()
	case !slices.ContainsFunc(managed, in.ca.Certificate.Equal):
		managed = append(managed, in.ca.Certificate)
	case applied && status.Issuer == in.ca.ID():
		managed = []*x509.Certificate{in.ca.Certificate}
	case applied && (!in.now.Before(issuesFrom(in.ca)) || slices.ContainsFunc(d.Status.Members, cannotBeVerified)):
		status.Issuer = in.ca.ID() // the previous CA's key is gone, so a replica that needs a certificate cannot wait
	}
	if d.Spec.TLS == nil || d.Spec.TLS.CABundle == "" {
		custom = nil
	} else if given, err := dbtls.Decode(d.Spec.TLS.CABundle); err != nil {
		invalid = err
	} else {
		custom = slices.DeleteFunc(given, dbtls.IsManaged)
	}
	status.CABundle, status.Names = dbtls.Encode(slices.Concat(managed, custom)...), in.names
	status.Revision = fmt.Sprintf("%.8x", sha256.Sum256(fmt.Append(nil, status.CABundle, status.Issuer, status.Names)))
	return invalid
}

// issuesFrom returns when a CA replaces its predecessor.
func issuesFrom(ca *dbtls.CA) time.Time {
	return ca.Certificate.NotBefore.Add(dbtls.ClockSkew + rotationDelay)
}

// all reports whether every member has reported a certificate that meets a condition.
func all(d *v1alpha1.Dataset, meets func(*v1alpha1.MemberCertificate) bool) bool {
	return !slices.ContainsFunc(d.Spec.Members, func(m v1alpha1.DatasetMember) bool {
		c := memberStatus(d, m.Cluster).Certificate
		return c == nil || !meets(c)
	})
}

func memberStatus(d *v1alpha1.Dataset, cluster string) v1alpha1.DatasetMemberStatus {
	if i := slices.IndexFunc(d.Status.Members, func(m v1alpha1.DatasetMemberStatus) bool { return m.Cluster == cluster }); i >= 0 {
		return d.Status.Members[i]
	}
	return v1alpha1.DatasetMemberStatus{Cluster: cluster}
}

// needsUpgrade is true if a guard has reported, but it or its agent does not report certificates.
func needsUpgrade(m v1alpha1.DatasetMemberStatus) bool {
	return m.Certificate == nil && (m.LastGuarded || m.Guarded == v1alpha1.Unguarded)
}

func cannotBeVerified(m v1alpha1.DatasetMemberStatus) bool {
	return needsUpgrade(m) || m.Certificate != nil && m.Certificate.Trust == v1alpha1.CertificateUntrusted
}

// explain returns the reason and the message of the condition PeersVerified.
func explain(d *v1alpha1.Dataset, invalidBundle error) (reason, message string) {
	status := d.Status.TLS
	switch {
	case d.PeerVerificationDisabled():
		return reasonDisabled, "the replicas do not verify each other's certificates, because spec.tls.verification is Disabled"
	case invalidBundle != nil:
		return reasonInvalidCABundle, fmt.Sprintf("spec.tls.caBundle is invalid and is ignored (%v). Correct it with kubectl -n %s edit dset %s",
			invalidBundle, d.Namespace, d.Name)
	}
	reason, message = reasonVerified, "every replica presents a trusted certificate, and verifies that of its source"
	for _, member := range d.Spec.Members {
		m := memberStatus(d, member.Cluster)
		switch c := m.Certificate; {
		case needsUpgrade(m):
			return reasonUpgradeRequired, fmt.Sprintf("the replica in cluster %s cannot use the Dataset's certificates. "+
				"Upgrade that cluster's agent, and the tripod-guard image in the StatefulSet", m.Cluster)
		case c != nil && c.Problem != "" && c.Revision == status.Revision:
			return reasonCertificateRejected, fmt.Sprintf("cluster %s: %s", m.Cluster, c.Problem)
		case c == nil || c.Revision != status.Revision || c.Phase != v1alpha1.TLSVerifying && status.Phase == v1alpha1.TLSVerifying:
			reason, message = reasonDistributing, fmt.Sprintf("the replica in cluster %s has not applied the current certificates yet. "+
				"If this lasts, check that its database runs, and read the log of that cluster's agent", m.Cluster)
		}
	}
	if reason == reasonVerified && status.Phase != v1alpha1.TLSVerifying {
		return reasonDistributing, "the replicas have their certificates, and do not verify them yet"
	}
	return reason, message
}
