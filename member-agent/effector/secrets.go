package effector

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"
)

var madeByAgent = labels.Set{"app.kubernetes.io/managed-by": "tripod-agent"}

// ClusterSecrets accesses the Secrets of the agent's own cluster. It answers from memory while the API
// server is unavailable.
type ClusterSecrets struct {
	// Offline, if it is set, is true while the API server is known to be unavailable. Reads then do not wait for it.
	Offline func() bool
	// MaxAge is how long a read answers later reads of the same Secret. One maintenance round of a replica has about seven.
	MaxAge time.Duration

	client kubernetes.Interface

	mu    sync.Mutex
	known map[key]knownSecret
	// written is when this agent's last write ended. Only a later read is reused.
	written time.Time
}

type knownSecret struct {
	data map[string][]byte
	// asked is when the read began.
	asked time.Time
}

// NewClusterSecrets reads nothing yet.
func NewClusterSecrets(client kubernetes.Interface) *ClusterSecrets {
	return &ClusterSecrets{client: client, known: map[key]knownSecret{}}
}

// Secret returns nil data for a Secret that does not exist.
func (c *ClusterSecrets) Secret(ctx context.Context, namespace, name string) (map[string][]byte, error) {
	c.mu.Lock()
	last, known := c.known[key{namespace, name}]
	asked := time.Now()
	recent := last.asked.After(c.written) && asked.Sub(last.asked) < c.MaxAge
	c.mu.Unlock()
	if known && (recent || c.Offline != nil && c.Offline()) {
		return maps.Clone(last.data), nil
	}
	secret, err := c.client.CoreV1().Secrets(namespace).Get(ctx, name, metav1.GetOptions{})
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case apierrors.IsNotFound(err):
		delete(c.known, key{namespace, name})
		return nil, nil
	case err != nil:
		if last, known := c.known[key{namespace, name}]; known {
			return maps.Clone(last.data), nil
		}
		return nil, fmt.Errorf("cannot read Secret %s/%s: %w", namespace, name, err)
	}
	c.known[key{namespace, name}] = knownSecret{secret.Data, asked}
	return maps.Clone(secret.Data), nil
}

func (c *ClusterSecrets) noteWrite() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.written = time.Now()
}

// PutSecret creates or replaces a Secret.
func (c *ClusterSecrets) PutSecret(ctx context.Context, namespace, name string, data map[string][]byte) error {
	defer c.noteWrite()
	secrets := c.client.CoreV1().Secrets(namespace)
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: namespace,
		Labels: maps.Clone(madeByAgent)}, Data: data}
	_, err := secrets.Create(ctx, secret, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		_, err = secrets.Update(ctx, secret, metav1.UpdateOptions{})
	}
	if err != nil {
		return fmt.Errorf("cannot write Secret %s/%s: %w", namespace, name, err)
	}
	return nil
}

// List implements GuardSecrets.
func (c *ClusterSecrets) List(ctx context.Context) ([]corev1.Secret, error) {
	list, err := c.client.CoreV1().Secrets("").List(ctx, metav1.ListOptions{LabelSelector: madeByAgent.String(), ResourceVersion: "0"})
	if err != nil {
		return nil, fmt.Errorf("cannot list the certificate Secrets of the database pods: %w", err)
	}
	return list.Items, nil
}

// Delete implements GuardSecrets.
func (c *ClusterSecrets) Delete(ctx context.Context, secret *corev1.Secret) error {
	defer c.noteWrite()
	err := c.client.CoreV1().Secrets(secret.Namespace).Delete(ctx, secret.Name, *metav1.NewRVDeletionPrecondition(secret.ResourceVersion))
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("cannot delete Secret %s/%s: %w", secret.Namespace, secret.Name, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.known, key{secret.Namespace, secret.Name})
	return nil
}
