package archiving

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/sidecar"
	"tripod.dev/tripod/internal/controller/kinds"
	"tripod.dev/tripod/internal/guardpod"
	"tripod.dev/tripod/internal/podconfig"
)

// maxManifestBytes keeps the sidecar's configuration within the 1 MiB of a Secret.
const maxManifestBytes = 640 << 10

// describe adds the database's image and the manifests that run it. It leaves empty what it cannot read.
func (r *replicaClient) describe(ctx context.Context, description *archive.Description, set *appsv1.StatefulSet,
	policies []*networkingv1.NetworkPolicy, overrides v1alpha1.ArchiverSidecar) error {
	if pod, err := r.CoreV1().Pods(set.Namespace).Get(ctx, r.podName(), metav1.GetOptions{}); err == nil {
		description.Image = runningImage(pod)
	}
	set = set.DeepCopy()
	template := &set.Spec.Template.Spec
	if sidecar.Of(template) == nil {
		_ = sidecar.Set(template, r.dataset.Name, r.dataset.Spec.Driver, overrides) // The agent reports the same error.
	}
	configuration, err := r.readConfiguration(ctx, template)
	if err != nil {
		return fmt.Errorf("cannot read the database's manifests for the archive: %w", err)
	}
	objects := append([]client.Object{r.dataset, set}, configuration...)
	for _, policy := range policies {
		objects = append(objects, policy)
	}
	var documents []string
	for _, object := range objects {
		document, err := manifest(object)
		if err != nil {
			return err
		}
		documents = append(documents, document)
	}
	text := strings.Join(documents, "---\n")
	if len(text) > maxManifestBytes {
		return fmt.Errorf("the archive lacks the database's manifests, because they have %d KiB and the limit is %d KiB. "+
			"Make the Secrets and ConfigMaps of StatefulSet %s smaller", len(text)>>10, maxManifestBytes>>10, set.Name)
	}
	description.Manifests = text
	return nil
}

// runningImage returns the image of the database's container, with its digest if the node reports one. It is empty until that container has started.
func runningImage(pod *corev1.Pod) string {
	database := guardpod.ContainerWith("run", pod.Spec.Containers)
	for _, status := range pod.Status.ContainerStatuses {
		if database == nil || status.Name != database.Name || status.ImageID == "" {
			continue
		}
		// The digest of an image that was imported on the node, or pulled under another name, may not exist in the image's repository.
		digest, badDigest := name.NewDigest(strings.TrimPrefix(status.ImageID, "docker-pullable://"))
		tag, badTag := name.NewTag(database.Image)
		if !strings.Contains(database.Image, "@") && badDigest == nil && badTag == nil && digest.Context().Name() == tag.Context().Name() {
			return database.Image + "@" + digest.DigestStr()
		}
		return database.Image
	}
	return ""
}

// readConfiguration returns the Secrets and ConfigMaps of a pod, except those with the guard's identity and the stores' credentials.
func (r *replicaClient) readConfiguration(ctx context.Context, pod *corev1.PodSpec) (objects []client.Object, _ error) {
	references, namespace := podconfig.Of(pod), r.dataset.Namespace
	account, err := r.CoreV1().ServiceAccounts(namespace).Get(ctx, cmp.Or(pod.ServiceAccountName, "default"), metav1.GetOptions{})
	if client.IgnoreNotFound(err) != nil {
		return nil, err
	}
	if err == nil && len(pod.ImagePullSecrets) == 0 { // Admission gives the pod its ServiceAccount's pull Secrets.
		references = append(references, podconfig.Of(&corev1.PodSpec{ImagePullSecrets: account.ImagePullSecrets})...)
		pod.ImagePullSecrets = account.ImagePullSecrets
	}
	seen := []podconfig.Reference{{Kind: podconfig.KindSecret, Name: sidecar.SecretName(r.dataset.Name)},
		{Kind: podconfig.KindSecret, Name: v1alpha1.GuardSecretPrefix + r.dataset.Name}}
	for _, reference := range references {
		if reference.Optional = false; slices.Contains(seen, reference) {
			continue
		}
		seen = append(seen, reference)
		var object client.Object
		if reference.Kind == podconfig.KindSecret {
			object, err = r.CoreV1().Secrets(namespace).Get(ctx, reference.Name, metav1.GetOptions{})
		} else {
			object, err = r.CoreV1().ConfigMaps(namespace).Get(ctx, reference.Name, metav1.GetOptions{})
		}
		if err == nil {
			objects = append(objects, object)
		} else if !apierrors.IsNotFound(err) {
			return nil, err
		}
	}
	return objects, nil
}

// manifest returns an object's YAML without its status, and without the metadata that changes by itself.
func manifest(object client.Object) (string, error) {
	kind, err := apiutil.GVKForObject(object, kinds.Scheme())
	if err != nil {
		return "", err
	}
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object)
	if err != nil {
		return "", err
	}
	annotations := maps.Clone(object.GetAnnotations())
	for _, key := range []string{corev1.LastAppliedConfigAnnotation, v1alpha1.AnnotationRevision, v1alpha1.AnnotationIncarnation} {
		delete(annotations, key)
	}
	delete(fields, "status")
	fields["apiVersion"], fields["kind"] = kind.ToAPIVersionAndKind()
	fields["metadata"] = metav1.ObjectMeta{Namespace: object.GetNamespace(), Name: object.GetName(), Labels: object.GetLabels(), Annotations: annotations}
	text, err := yaml.Marshal(fields)
	return string(text), err
}
