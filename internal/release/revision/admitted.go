package revision

import (
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// AdmittedPrefix and a Placement's UID name the Secret that stores Admitted. It has the type SecretType, but is mutable.
const AdmittedPrefix = "tripod-admitted-"

// Admitted is what the ImagePolicies have already allowed a Placement to deploy.
type Admitted struct {
	// Images maps each current image to the reference that clusters receive for it.
	Images map[string]string `json:"images,omitempty"`
	// Objects holds the unstaged objects that have images, by KIND.GROUP/NAME. An object has several versions if
	// its overrides were admitted for only some clusters.
	Objects map[string][]AdmittedVersion `json:"objects,omitempty"`
}

// AdmittedVersion is the last version of an object whose images were admitted for some clusters.
type AdmittedVersion struct {
	Clusters  []string                   `json:"clusters"`
	Template  *unstructured.Unstructured `json:"template"`
	Overrides []v1alpha1.Override        `json:"overrides,omitempty"`
}

// EncodeAdmitted returns a Placement's Secret. The error wraps ErrTooLarge if the content exceeds a limit.
func EncodeAdmitted(p *v1alpha1.Placement, admitted Admitted) (*corev1.Secret, error) {
	text, err := json.Marshal(admitted)
	if err != nil {
		return nil, fmt.Errorf("cannot encode the admitted versions: %w", err)
	}
	packed := compress(text)
	if len(text) > maxBytes || len(packed) > corev1.MaxSecretSize {
		return nil, ErrTooLarge
	}
	return &corev1.Secret{ObjectMeta: ownedBy(p, AdmittedPrefix+string(p.UID)), Type: SecretType, Data: map[string][]byte{dataKey: packed}}, nil
}

// DecodeAdmitted reads the result of EncodeAdmitted.
func DecodeAdmitted(secret *corev1.Secret) (admitted Admitted, _ error) {
	if err := decode(secret, &admitted); err != nil {
		return Admitted{}, err
	}
	return admitted, nil
}
