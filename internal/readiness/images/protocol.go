package images

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images/cosign"
)

const (
	// CheckPath is where the hub posts a Request through an agent's tunnel. An older agent forwards the request to its
	// API server, which refuses it.
	CheckPath = "/tripod/v1/imagecheck"
	// CheckTimeout limits an agent's work on one Request.
	CheckTimeout = 10 * time.Second
	// MaxEvidenceBytes limits the signatures and attestations of one image.
	MaxEvidenceBytes = 16 << 20
)

// Request asks an agent about one image of one workload.
type Request struct {
	Namespace string `json:"namespace"`
	// NamespaceUID identifies the hub's namespace, to which the cluster must have opted in its own.
	NamespaceUID types.UID `json:"namespaceUID"`
	Image        string    `json:"image"`
	// Registry has the host of the cluster's mirror, if there is one.
	Registry v1alpha1.ImageRegistry `json:"registry"`
	// RepositoryPrefix is the mirror's path.
	RepositoryPrefix string   `json:"repositoryPrefix,omitempty"`
	Workload         Workload `json:"workload"`
	// PullAhead makes the nodes pull the image.
	PullAhead bool `json:"pullAhead,omitempty"`
	// Evidence requests the signatures and attestations instead of the check of platforms and layers.
	Evidence bool `json:"evidence,omitempty"`
}

// Workload says where an image would run, and with which credentials it would be pulled.
type Workload struct {
	// Pod has only the fields that select nodes and pull secrets.
	Pod corev1.PodSpec `json:"pod"`
	// PlacedSecrets holds, by name, the data of the pull secrets that the Placement deploys. The cluster may not have them yet.
	PlacedSecrets map[string]map[string][]byte `json:"placedSecrets,omitempty"`
}

// Response is an agent's answer to a Request.
type Response struct {
	State   v1alpha1.ImageState `json:"state"`
	Message string              `json:"message,omitempty"`
	// Digest is set if the registry has the image's manifest.
	Digest string `json:"digest,omitempty"`
	// Evidence is nil unless it was requested and could be read completely.
	Evidence *cosign.Evidence `json:"evidence,omitempty"`
}

// PullSecretData returns the registry credentials in a Secret, or nil if the kubelet would ignore it.
func PullSecretData(secret *corev1.Secret) map[string][]byte {
	switch secret.Type {
	case corev1.SecretTypeDockerConfigJson:
		return map[string][]byte{corev1.DockerConfigJsonKey: secret.Data[corev1.DockerConfigJsonKey]}
	case corev1.SecretTypeDockercfg:
		return map[string][]byte{corev1.DockerConfigKey: secret.Data[corev1.DockerConfigKey]}
	}
	return nil
}
