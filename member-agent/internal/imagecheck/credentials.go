package imagecheck

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/internal/readiness/images"
)

// pullSecrets returns the data of the Secrets that the kubelet would use. It reads only a namespace that is opted in.
func (c *Checker) pullSecrets(ctx context.Context, r images.Request, optedIn bool) (secrets []map[string][]byte, _ error) {
	references := r.Workload.Pod.ImagePullSecrets
	if len(references) == 0 && optedIn {
		account, err := c.cluster.CoreV1().ServiceAccounts(r.Namespace).Get(ctx, cmp.Or(r.Workload.Pod.ServiceAccountName, "default"), metav1.GetOptions{})
		if err == nil {
			references = account.ImagePullSecrets
		} else if !apierrors.IsNotFound(err) {
			return nil, fmt.Errorf("cannot read the pods' ServiceAccount: %w", err)
		}
	}
	for _, reference := range references {
		data, placed := r.Workload.PlacedSecrets[reference.Name]
		if !placed && optedIn && reference.Name != "" {
			secret, err := c.cluster.CoreV1().Secrets(r.Namespace).Get(ctx, reference.Name, metav1.GetOptions{})
			if err == nil {
				data = images.PullSecretData(secret)
			} else if !apierrors.IsNotFound(err) {
				return nil, fmt.Errorf("cannot read pull secret %s: %w", reference.Name, err)
			}
		}
		secrets = append(secrets, data)
	}
	return secrets, nil
}

// credentialsFor returns the credentials to try in order. It skips a malformed Secret.
func credentialsFor(secrets []map[string][]byte, repositories ...name.Repository) (credentials []authn.Authenticator) {
	for _, data := range secrets {
		var config struct{ Auths map[string]authn.AuthConfig }
		if json.Unmarshal(data[corev1.DockerConfigJsonKey], &config) != nil && json.Unmarshal(data[corev1.DockerConfigKey], &config.Auths) != nil {
			continue
		}
		for _, pattern := range slices.Backward(slices.Sorted(maps.Keys(config.Auths))) { // Longer paths come first.
			if slices.ContainsFunc(repositories, func(r name.Repository) bool { return matches(pattern, r) }) {
				credentials = append(credentials, authn.FromConfig(config.Auths[pattern]))
			}
		}
	}
	if len(credentials) == 0 {
		return []authn.Authenticator{authn.Anonymous}
	}
	return credentials
}

// matches follows the kubelet's keyring: each label of the host may be a glob, and the path is a prefix.
func matches(pattern string, repository name.Repository) bool {
	host, prefix, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(pattern, "https://"), "http://"), "/")
	prefix = strings.TrimPrefix(strings.TrimPrefix(prefix, "v1/"), "v2/")
	if host == "docker.io" {
		host = name.DefaultRegistry
	}
	labels := strings.NewReplacer(".", "/", ":", "/:")
	sameHost, _ := path.Match(labels.Replace(host), labels.Replace(repository.RegistryStr())) // A malformed glob matches nothing.
	return (sameHost || host == repository.RegistryStr()) && strings.HasPrefix(repository.RepositoryStr(), prefix)
}
