package drill

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/podconfig"
)

// pullSecrets returns those of the pod's service account if the pod lists none, as Kubernetes does.
func pullSecrets(ctx context.Context, client kubernetes.Interface, namespace string, pod *corev1.PodSpec) ([]corev1.LocalObjectReference, error) {
	if len(pod.ImagePullSecrets) > 0 {
		return pod.ImagePullSecrets, nil
	}
	name := cmp.Or(pod.ServiceAccountName, "default")
	account, err := client.CoreV1().ServiceAccounts(namespace).Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) && name == "default" {
		return nil, nil
	}
	if err != nil {
		return nil, readError(err, "ServiceAccount", namespace, name)
	}
	return account.ImagePullSecrets, nil
}

// configuration holds copies of Secrets and ConfigMaps, without the labels and annotations on which controllers act.
type configuration struct {
	secrets    []*corev1.Secret
	configMaps []*corev1.ConfigMap
}

func (c *configuration) read(ctx context.Context, client kubernetes.Interface, namespace string, references []podconfig.Reference) error {
	for _, ref := range references {
		var err error
		if ref.Kind == podconfig.KindSecret {
			err = c.readSecret(ctx, client, namespace, ref.Name)
		} else {
			err = c.readConfigMap(ctx, client, namespace, ref.Name)
		}
		if err != nil && (!ref.Optional || !apierrors.IsNotFound(err)) {
			return readError(err, ref.Kind, namespace, ref.Name)
		}
	}
	return nil
}

func (c *configuration) readSecret(ctx context.Context, client kubernetes.Interface, namespace, name string) error {
	if slices.ContainsFunc(c.secrets, func(s *corev1.Secret) bool { return s.Name == name }) {
		return nil
	}
	secret, err := client.CoreV1().Secrets(namespace).Get(ctx, name, metav1.GetOptions{})
	switch {
	case err != nil:
		return err
	case name == podName:
		return notStarted(v1alpha1.ReasonDrillUnsupported, "the drill's own Secret is also named %s. Rename Secret %s/%[1]s", name, namespace)
	case secret.Type == corev1.SecretTypeServiceAccountToken:
		return notStarted(v1alpha1.ReasonDrillUnsafeWorkload, "Secret %s/%s is a token of production's service account. "+
			"Remove the Deployment that uses it from spec.applicationDrill.deployments", namespace, name)
	}
	c.secrets = append(c.secrets, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name}, Type: secret.Type, Data: secret.Data})
	return nil
}

func (c *configuration) readConfigMap(ctx context.Context, client kubernetes.Interface, namespace, name string) error {
	if slices.ContainsFunc(c.configMaps, func(m *corev1.ConfigMap) bool { return m.Name == name }) {
		return nil
	}
	original, err := client.CoreV1().ConfigMaps(namespace).Get(ctx, name, metav1.GetOptions{})
	if err == nil {
		c.configMaps = append(c.configMaps, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: original.Data, BinaryData: original.BinaryData})
	}
	return err
}

// readError fails the drill for a missing object, because a failover to this cluster would fail too.
func readError(err error, kind, namespace, name string) error {
	if apierrors.IsNotFound(err) {
		return notServing(v1alpha1.ReasonDrillObjectMissing, "this cluster has no %s %s/%s. Check spec.applicationDrill, and run tripodctl preflight",
			kind, namespace, name)
	}
	return fmt.Errorf("cannot read %s %s/%s: %w", kind, namespace, name, err)
}

func (c *configuration) create(ctx context.Context, client kubernetes.Interface, namespace string) error {
	for _, secret := range c.secrets {
		if _, err := ensure(ctx, client.CoreV1().Secrets(namespace), secret); err != nil {
			return err
		}
	}
	for _, configMap := range c.configMaps {
		if _, err := ensure(ctx, client.CoreV1().ConfigMaps(namespace), configMap); err != nil {
			return err
		}
	}
	return nil
}

// minRedacted keeps values such as "1" and "on" from being replaced all over a message.
const minRedacted = 4

// redact removes the Secrets' values from a container's log, because more users may read a run than a Secret.
func (c *configuration) redact(text string) string {
	var values []string
	for _, secret := range c.secrets {
		for _, value := range secret.Data {
			if trimmed := strings.TrimSpace(string(value)); len(trimmed) >= minRedacted {
				values = append(values, trimmed)
			}
		}
	}
	slices.SortFunc(values, func(a, b string) int { return len(b) - len(a) }) // One value may contain another.
	for _, value := range values {
		text = strings.ReplaceAll(text, value, "***")
	}
	return text
}
