package prober

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/inspection/matrix"
)

const (
	// reasonDenied means that the InspectionPolicy does not allow a probe's destination.
	reasonDenied = "DestinationDenied"
	// reasonLookupFailed means that a probe could not resolve a host name.
	reasonLookupFailed = "DNSLookupFailed"
	// reasonConnectionFailed means that a probe's TCP connection was refused or timed out.
	reasonConnectionFailed = "ConnectionFailed"
	// reasonCertificateInvalid means that a probed server's certificate has expired, is for another host, or is not trusted.
	reasonCertificateInvalid = "ServerCertificateInvalid"
	// reasonBadResponse means that a probed server accepted the connection, but did not respond as expected.
	reasonBadResponse = "BadResponse"
	// reasonSignInRejected means that a database has rejected the application's account, or the address that it connects from.
	reasonSignInRejected = "SignInRejected"
	// reasonPasswordMissing means that a cluster lacks the Secret or the key that a sign-in names.
	reasonPasswordMissing = "PasswordMissing"
	// reasonUnexpectedSource means that connections leave a cluster with a source address outside the expected ranges.
	reasonUnexpectedSource = "UnexpectedSourceAddress"
	// reasonCertificateExpiring means that a probed server's certificate expires soon.
	reasonCertificateExpiring = "ServerCertificateExpiring"
	// reasonPacketLoss means that a probe lost too many TCP handshakes.
	reasonPacketLoss = "PacketLoss"
	// reasonHighLatency means that a probe exceeded the InspectionPolicy's latency threshold.
	reasonHighLatency = "HighLatency"
)

// evaluate compares an observation with the thresholds. It is pure.
func evaluate(target Target, address string, o observation, limits v1alpha1.InspectionThresholds, now time.Time) matrix.Result {
	r := matrix.Result{State: v1alpha1.InspectionWarning, LossPercent: o.lossPercent}
	if len(o.latencies) > 0 {
		r.LatencyMicros = slices.Sorted(slices.Values(o.latencies))[len(o.latencies)/2].Microseconds()
	}
	if o.source.IsValid() {
		r.SourceAddress = o.source.String()
	}
	expiring := false
	if c := o.certificate; c != nil {
		r.CertificateExpiresAt = &metav1.Time{Time: c.NotAfter}
		// Short-lived certificates are usually renewed when a third of their lifetime remains.
		expiring = c.NotAfter.Sub(now) < min(time.Duration(limits.CertificateDays)*24*time.Hour, c.NotAfter.Sub(c.NotBefore)/4)
	}
	switch {
	case o.err != nil:
		var advice string
		r.State, r.Reason, advice = classify(o.err)
		r.Message = fmt.Sprintf("%s: %v. %s", address, o.err, advice)
	case len(target.ExpectedSources) > 0 && !contains(target.ExpectedSources, o.source, 0):
		r.State, r.Reason = v1alpha1.InspectionFailed, reasonUnexpectedSource
		r.Message = fmt.Sprintf("the source address %s is not in egress.expected. Correct the cluster's NAT, or have the partner allow this address", o.source)
	case expiring:
		r.Reason = reasonCertificateExpiring
		r.Message = fmt.Sprintf("the certificate of %s expires at %s. Renew it", address, o.certificate.NotAfter.Format(time.RFC3339))
	case o.lossPercent != nil && *o.lossPercent >= limits.LossPercent:
		r.Reason, r.Message = reasonPacketLoss, fmt.Sprintf("%d%% of the TCP handshakes with %s were lost. Check the network path", *o.lossPercent, address)
	case r.LatencyMicros > int64(limits.LatencyMillis)*1000:
		r.Reason, r.Message = reasonHighLatency, fmt.Sprintf("the latency of %s exceeds %d ms. Check the network path", address, limits.LatencyMillis)
	default:
		r.State = v1alpha1.InspectionPassed
	}
	return r
}

func classify(err error) (_ v1alpha1.InspectionState, reason, advice string) {
	var operation *net.OpError
	switch {
	case errors.Is(err, errDenied):
		return v1alpha1.InspectionUnknown, reasonDenied, "Ask an administrator to add it to spec.allow"
	case errors.Is(err, errNoPassword):
		return v1alpha1.InspectionFailed, reasonPasswordMissing, "Check that this cluster has the sign-in's Secret and key"
	case isRejection(err):
		return v1alpha1.InspectionFailed, reasonSignInRejected, "Check this cluster's Secret, and the database's rules for client addresses"
	case errors.As(err, new(*net.DNSError)):
		return v1alpha1.InspectionFailed, reasonLookupFailed, "Check the name and the cluster's DNS"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return v1alpha1.InspectionFailed, reasonCertificateInvalid, "Check the server's certificate"
	case errors.As(err, &operation) && operation.Op == "dial":
		return v1alpha1.InspectionFailed, reasonConnectionFailed, "Check firewalls, NetworkPolicies and the server"
	}
	return v1alpha1.InspectionFailed, reasonBadResponse, "Check the URL and the server"
}
