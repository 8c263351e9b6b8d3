package v1alpha1

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// HealthState summarizes an application in one word.
type HealthState string

// Health states, from the worst to the best.
const (
	// HealthUnavailable means that clients cannot use the application.
	HealthUnavailable HealthState = "Unavailable"
	// HealthDegraded means that the application is available, but a part of it has failed or a recovery would fail.
	HealthDegraded HealthState = "Degraded"
	// HealthUnknown means that the hub lacks the information to assess the application.
	HealthUnknown HealthState = "Unknown"
	// HealthProgressing means that the application is being created, rolled out or moved as planned.
	HealthProgressing HealthState = "Progressing"
	// HealthNoncompliant means that the application works, but misses an objective or a scheduled drill.
	HealthNoncompliant HealthState = "Noncompliant"
	// HealthHealthy means that the hub knows of no problem.
	HealthHealthy HealthState = "Healthy"
)

// HealthStates lists all states, from the worst to the best.
func HealthStates() []HealthState {
	return []HealthState{HealthUnavailable, HealthDegraded, HealthUnknown, HealthProgressing, HealthNoncompliant, HealthHealthy}
}

// Rank is lower for a worse state.
func (s HealthState) Rank() int { return slices.Index(HealthStates(), s) }

// RecoveryMode says how the application would be recovered if its center were lost.
type RecoveryMode string

// Recovery modes.
const (
	RecoveryAutomatic RecoveryMode = "Automatic"
	RecoveryApproval  RecoveryMode = "Approval"
	RecoveryManual    RecoveryMode = "Manual"
	// RecoveryBlocked means that a fault, not the application's policy, prevents an automatic recovery.
	RecoveryBlocked RecoveryMode = "Blocked"
)

// ApplicationHealth is the hub's assessment of an application with its placements, datasets,
// services, backups, probe and preflight checks. Clients display it and do not derive their own.
type ApplicationHealth struct {
	// State is the worst state of Problems, or Healthy. The others are Unavailable, Degraded,
	// Unknown, Progressing and Noncompliant. While the condition Available is Unknown, Unknown ranks before Degraded.
	State HealthState `json:"state"`
	// Since is when State last changed.
	Since metav1.Time `json:"since"`
	// Recovery says how the application would be recovered if its center were lost: Automatic, Approval, Manual or
	// Blocked.
	Recovery RecoveryMode `json:"recovery,omitempty"`
	// Problems are the ten worst problems, the worst first.
	// +listType=atomic
	Problems []HealthProblem `json:"problems,omitempty"`
}

// HealthProblem is one reason why an application is not healthy.
type HealthProblem struct {
	// State is the state that this problem alone would cause.
	State HealthState `json:"state"`
	// Reason is a stable identifier in CamelCase.
	Reason string `json:"reason"`
	// Kind is the kind of the object that has the problem.
	Kind string `json:"kind"`
	// Name is the name of that object.
	Name string `json:"name"`
	// Message is a human-readable description of the problem.
	Message string `json:"message,omitempty"`
}

// CurrentHealth returns the application's health, which is Unknown until a leader has assessed it.
func (a *Application) CurrentHealth() ApplicationHealth {
	if a.Status.Health == nil {
		return ApplicationHealth{State: HealthUnknown}
	}
	return *a.Status.Health
}

// ReasonClustersLost means that a Placement's pods or a GlobalService's endpoints are only in clusters that the hub cannot
// reach. They may still serve clients, so the condition Available is Unknown.
const ReasonClustersLost = "ClustersLost"

// ConditionReachable reports the result of an application's probe. It is absent without spec.probe.
const ConditionReachable = "Reachable"

// ProbeProtocol is TCP, HTTP or HTTPS.
// +kubebuilder:validation:Enum=TCP;HTTP;HTTPS
type ProbeProtocol string

// Probe protocols.
const (
	ProtocolTCP   ProbeProtocol = "TCP"
	ProtocolHTTP  ProbeProtocol = "HTTP"
	ProtocolHTTPS ProbeProtocol = "HTTPS"
)

// ProbeScope says what a passing probe proves: Endpoint or Application.
// +kubebuilder:validation:Enum=Endpoint;Application
type ProbeScope string

// Probe scopes. An empty scope means Endpoint.
const (
	VerifiesEndpoint    ProbeScope = "Endpoint"
	VerifiesApplication ProbeScope = "Application"
)

// ApplicationProbe makes the hub's leader connect to an application as a client would. The hub's
// configuration must allow the addresses under probes. A failed probe never starts a failover.
//
// +kubebuilder:validation:XValidation:rule="self.protocol != 'TCP' || !has(self.path)",message="path is only allowed for HTTP and HTTPS: remove it, or set protocol"
// +kubebuilder:validation:XValidation:rule="self.protocol == 'HTTPS' || !has(self.caBundle)",message="caBundle is only allowed for HTTPS: remove it, or set protocol"
// +kubebuilder:validation:XValidation:rule="!has(self.verifies) || self.verifies != 'Application' || self.protocol != 'TCP'",message="a TCP connection does not reach the database: set protocol to HTTP or HTTPS, or remove verifies"
type ApplicationProbe struct {
	// Service is a GlobalService of spec.services. The leader probes each address that it resolves to.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Service string `json:"service"`
	// Protocol TCP only opens a connection. HTTP and HTTPS send a GET and expect a status from 200 to 399.
	// +kubebuilder:default=TCP
	Protocol ProbeProtocol `json:"protocol,omitempty"`
	// Port replaces the port of the service's endpoints.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port,omitempty"`
	// Path is the path and query of the request. The default is /.
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:Pattern=`^/[!-~]*$`
	Path string `json:"path,omitempty"`
	// CABundle holds the PEM certificates that HTTPS trusts instead of the system's.
	// +kubebuilder:validation:MaxLength=65536
	CABundle string `json:"caBundle,omitempty"`
	// Verifies set to Application declares that the request succeeds only if the application can use its database. The
	// probe then requires a status from 200 to 299, runs wait for it, and reports measure it. With Endpoint, the default,
	// the probe affects only the application's health.
	Verifies ProbeScope `json:"verifies,omitempty"`
	// RecoveryTimeoutSeconds is how long a run waits after the move for a probe that verifies the application. The
	// default is 90.
	// +kubebuilder:validation:Minimum=5
	// +kubebuilder:validation:Maximum=600
	RecoveryTimeoutSeconds int32 `json:"recoveryTimeoutSeconds,omitempty"`
}

// MeasuresApplication is true if the probe decides whether the application serves. p may be nil.
func (p *ApplicationProbe) MeasuresApplication() bool {
	return p != nil && p.Verifies == VerifiesApplication
}

// DefaultRecoveryTimeout is how long a run waits for an application to start.
const DefaultRecoveryTimeout = 90 * time.Second

// RecoveryTimeout is how long a run waits for the application to start. p may be nil.
func (p *ApplicationProbe) RecoveryTimeout() time.Duration {
	if !p.MeasuresApplication() || p.RecoveryTimeoutSeconds == 0 {
		return DefaultRecoveryTimeout
	}
	return time.Duration(p.RecoveryTimeoutSeconds) * time.Second
}
