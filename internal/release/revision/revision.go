// Package revision defines how the revisions of staged Placements are stored, and how users request their release.
// A revision is an immutable Secret in the Placement's namespace, because it contains copies of Secrets.
package revision

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// SecretType marks the Secrets that hold revisions. Only the hub may write them.
const SecretType corev1.SecretType = "tripod.dev/revision.v1"

const (
	dataKey      = "revision"
	maxTemplates = 500
	maxBytes     = 8 << 20
)

// ErrTooLarge is matched by the error for content that exceeds a limit.
var ErrTooLarge = errors.New("a revision can hold at most 500 objects, 8 MiB of JSON, and 1 MiB after compression")

// Content is what a revision freezes.
type Content struct {
	Templates []*unstructured.Unstructured `json:"templates"`
	Overrides []v1alpha1.Override          `json:"overrides,omitempty"`
	// ConfigRevisions maps a workload, as KIND.GROUP/NAME, to the revision that last changed a ConfigMap or Secret of its pods.
	ConfigRevisions map[string]int64 `json:"configRevisions,omitempty"`
}

// Encode returns the Secret that stores content as a revision of a Placement. Each call returns a different digest.
func Encode(p *v1alpha1.Placement, content Content) (*corev1.Secret, error) {
	// Without the salt, a reader of the Placement could test guessed passwords against the digest.
	text, err := json.Marshal(struct {
		Content
		Salt string `json:"salt"`
	}{content, rand.Text()})
	if err != nil {
		return nil, fmt.Errorf("cannot encode the revision: %w", err)
	}
	packed := compress(text)
	if len(content.Templates) > maxTemplates || len(text) > maxBytes || len(packed) > corev1.MaxSecretSize {
		return nil, fmt.Errorf("%w, but the Placement selects %d objects with %d KiB (%d KiB compressed). Split it into several Placements",
			ErrTooLarge, len(content.Templates), len(text)>>10, len(packed)>>10)
	}
	secret := &corev1.Secret{Type: SecretType, Immutable: new(true), Data: map[string][]byte{dataKey: packed}}
	secret.ObjectMeta = ownedBy(p, SecretName(Digest(secret)))
	return secret, nil
}

func compress(text []byte) []byte {
	var packed bytes.Buffer
	writer := gzip.NewWriter(&packed)
	_, _ = writer.Write(text) // Writing to a buffer cannot fail.
	_ = writer.Close()
	return packed.Bytes()
}

func ownedBy(p *v1alpha1.Placement, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace: p.Namespace, Name: name,
		Labels:          map[string]string{v1alpha1.LabelHistory: string(p.UID)}, // no Placement selects an object with this label
		OwnerReferences: []metav1.OwnerReference{{APIVersion: v1alpha1.GroupVersion.String(), Kind: "Placement", Name: p.Name, UID: p.UID}},
	}
}

// Digest returns the hash that a Placement's status records for a stored revision.
func Digest(secret *corev1.Secret) string {
	return fmt.Sprintf("%x", sha256.Sum256(secret.Data[dataKey]))
}

// SecretName returns the name of the Secret that holds the revision with a digest.
func SecretName(digest string) string { return fmt.Sprintf("tripod-revision-%.32s", digest) }

// Decode reads a revision. It fails if the data does not match the digest in the Secret's name.
func Decode(secret *corev1.Secret) (*Content, error) {
	if SecretName(Digest(secret)) != secret.Name {
		return nil, fmt.Errorf("the revision in Secret %s/%s is unusable, because its data does not match its digest", secret.Namespace, secret.Name)
	}
	content := &Content{}
	if err := decode(secret, content); err != nil {
		return nil, err
	}
	return content, nil
}

func decode(secret *corev1.Secret, content any) error {
	reader, err := gzip.NewReader(bytes.NewReader(secret.Data[dataKey]))
	if err == nil {
		err = json.NewDecoder(io.LimitReader(reader, maxBytes)).Decode(content)
	}
	if err != nil {
		return fmt.Errorf("cannot decode the revision in Secret %s/%s: %w", secret.Namespace, secret.Name, err)
	}
	return nil
}
