// Package restore creates, observes and deletes the Kubernetes objects of a restore from a continuous archive. The CLI and the
// hub's scheduled checks share it.
//
// The first object of a restore is a ConfigMap, its record. Every other object has the record's UID as a label. An object without
// that label is never used, changed or deleted.
package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/guardpod"
)

// Original is what a restore copies from a replica of the archived database.
type Original struct {
	// GuardImage, ArchiverImage and DatabaseImage run the restore's containers.
	GuardImage, ArchiverImage, DatabaseImage string
	// StorageClass and Size describe the replica's claims. Both are zero if it has none.
	StorageClass string
	Size         resource.Quantity
	// NodeSelector and Tolerations apply only to the replica's own cluster.
	NodeSelector map[string]string
	Tolerations  []corev1.Toleration

	driver             string
	port               int32
	template           corev1.PodTemplateSpec
	database, archiver *corev1.Container
	credentials        map[string][]byte
	pullSecrets        []corev1.Secret
	policies           []*networkingv1.NetworkPolicy
}

// lookup reads an object of the replica's namespace.
type lookup func(name string, into client.Object) error

// ReadOriginal reads the Dataset's replica in a cluster that is one of its members.
func ReadOriginal(ctx context.Context, c Cluster, dataset *v1alpha1.Dataset) (*Original, error) {
	get := func(name string, into client.Object) error {
		return c.Get(ctx, client.ObjectKey{Namespace: dataset.Namespace, Name: name}, into)
	}
	var set appsv1.StatefulSet
	if err := get(v1alpha1.StatefulSetOf(dataset.Name, dataset.Member(c.Name).Parameters), &set); err != nil {
		return nil, fmt.Errorf("cannot read the database's StatefulSet in cluster %s: %w", c.Name, err)
	}
	policies, err := c.policies(ctx, dataset.Namespace)
	if err != nil {
		return nil, err
	}
	return newOriginal(&set, dataset.Spec.Driver, policies, get)
}

// ParseOriginal reads the replica's manifests in an archive.
func ParseOriginal(description archive.Description) (*Original, error) {
	objects := map[string][]unstructured.Unstructured{}
	for decoder := yaml.NewYAMLToJSONDecoder(strings.NewReader(description.Manifests)); ; {
		var object unstructured.Unstructured
		if err := decoder.Decode(&object.Object); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("cannot parse the archived manifests: %w", err)
		}
		objects[object.GetKind()] = append(objects[object.GetKind()], object)
	}
	get := func(name string, into client.Object) error {
		kind := kindOf(into)
		i := slices.IndexFunc(objects[kind], func(o unstructured.Unstructured) bool { return o.GetName() == name })
		if i < 0 {
			return apierrors.NewNotFound(schema.GroupResource{Resource: kind}, name)
		}
		return runtime.DefaultUnstructuredConverter.FromUnstructured(objects[kind][i].Object, into)
	}
	if len(objects["StatefulSet"]) == 0 {
		return nil, errors.New("the archived manifests have no StatefulSet. Run `tripodctl restore manifests` to see them")
	}
	var set appsv1.StatefulSet
	var policies []*networkingv1.NetworkPolicy
	err := get(objects["StatefulSet"][0].GetName(), &set)
	for _, object := range objects["NetworkPolicy"] {
		policy := &networkingv1.NetworkPolicy{}
		policies, err = append(policies, policy), errors.Join(err, get(object.GetName(), policy))
	}
	if err != nil {
		return nil, fmt.Errorf("cannot parse the archived manifests: %w", err)
	}
	o, err := newOriginal(&set, description.Driver, policies, get)
	if err == nil {
		o.DatabaseImage = cmp.Or(description.Image, o.DatabaseImage)
	}
	return o, err
}

func kindOf(object client.Object) string { return reflect.TypeOf(object).Elem().Name() }

func newOriginal(set *appsv1.StatefulSet, driver string, policies []*networkingv1.NetworkPolicy, get lookup) (*Original, error) {
	pod := &set.Spec.Template.Spec
	o := &Original{driver: driver, template: set.Spec.Template, policies: policies, NodeSelector: pod.NodeSelector, Tolerations: pod.Tolerations,
		database: guardpod.ContainerWith("run", pod.Containers), archiver: guardpod.ContainerWith("archive", slices.Concat(pod.Containers, pod.InitContainers))}
	install := guardpod.ContainerWith("install", pod.InitContainers)
	if o.database == nil || install == nil || o.archiver == nil {
		return nil, fmt.Errorf("StatefulSet %s needs containers that run `tripod-guard install`, `run` and `archive`. "+
			"Run `tripodctl backups` to see whether its archiver has started", set.Name)
	}
	o.GuardImage, o.ArchiverImage, o.DatabaseImage = install.Image, o.archiver.Image, o.database.Image
	port, err := strconv.ParseUint(cmp.Or(flagValue(o.archiver, "--port"), "5432"), 10, 16)
	if err != nil {
		return nil, fmt.Errorf("the archiver of StatefulSet %s has an invalid --port: %w", set.Name, err)
	}
	o.port = int32(port)
	// Kubernetes adds these labels to the pod, and NetworkPolicies may select them.
	o.template.Labels = labels.Merge(o.template.Labels, labels.Set{appsv1.StatefulSetPodNameLabel: set.Name + "-0", appsv1.PodIndexLabel: "0"})
	if err := errors.Join(o.readCredentials(get), o.readPullSecrets(get), o.readClaims(set, get)); err != nil {
		return nil, fmt.Errorf("cannot read what StatefulSet %s uses: %w", set.Name, err)
	}
	return o, nil
}

func flagValue(c *corev1.Container, name string) string {
	return guardpod.FlagValue(slices.Concat(c.Command, c.Args), name)
}

// volume returns the source of a mount. It is empty for a volumeClaimTemplate.
func (o *Original) volume(mount corev1.VolumeMount) corev1.VolumeSource {
	for _, volume := range o.template.Spec.Volumes {
		if volume.Name == mount.Name {
			return volume.VolumeSource
		}
	}
	return corev1.VolumeSource{}
}

func (o *Original) readCredentials(get lookup) error {
	directory := path.Clean(cmp.Or(flagValue(o.database, "--secrets"), credentialsPath))
	for _, mount := range o.database.VolumeMounts {
		source := o.volume(mount).Secret
		if path.Clean(mount.MountPath) != directory || source == nil {
			continue
		}
		var secret corev1.Secret
		if err := get(source.SecretName, &secret); err != nil {
			return err
		}
		if o.credentials = secret.Data; len(source.Items) > 0 {
			o.credentials = map[string][]byte{}
		}
		for _, item := range source.Items {
			o.credentials[item.Path] = secret.Data[item.Key]
		}
		return nil
	}
	return fmt.Errorf("the container %s mounts no Secret at %s", o.database.Name, directory)
}

// readPullSecrets skips missing Secrets, as the kubelet does.
func (o *Original) readPullSecrets(get lookup) error {
	var account corev1.ServiceAccount
	if err := get(cmp.Or(o.template.Spec.ServiceAccountName, "default"), &account); client.IgnoreNotFound(err) != nil {
		return err
	}
	for _, reference := range slices.Concat(o.template.Spec.ImagePullSecrets, account.ImagePullSecrets) {
		var secret corev1.Secret
		if err := get(reference.Name, &secret); err == nil {
			o.pullSecrets = append(o.pullSecrets, secret)
		} else if !apierrors.IsNotFound(err) {
			return err
		}
	}
	return nil
}

// readClaims adds up the claims to which the database writes, and takes the class of the largest.
func (o *Original) readClaims(set *appsv1.StatefulSet, get lookup) error {
	var largest resource.Quantity
	counted := map[string]bool{}
	for _, mount := range o.database.VolumeMounts {
		var claim corev1.PersistentVolumeClaim
		if source := o.volume(mount).PersistentVolumeClaim; source != nil {
			claim.Name = source.ClaimName
		}
		for _, template := range set.Spec.VolumeClaimTemplates {
			if template.Name == mount.Name {
				claim.Name, claim.Spec = template.Name+"-"+set.Name+"-0", template.Spec
			}
		}
		if claim.Name == "" || mount.ReadOnly || counted[claim.Name] {
			continue
		}
		counted[claim.Name] = true
		if err := get(claim.Name, &claim); client.IgnoreNotFound(err) != nil {
			return err
		}
		if size := *claim.Spec.Resources.Requests.Storage(); !slices.Contains(claim.Spec.AccessModes, corev1.ReadWriteMany) {
			if o.Size.Add(size); size.Cmp(largest) > 0 {
				largest, o.StorageClass = size, ptr.Deref(claim.Spec.StorageClassName, "")
			}
		}
	}
	return nil
}

// VolumeSize is the size of a claim for a base backup of so many bytes, and for the log that follows it.
func (o *Original) VolumeSize(backupBytes int64) resource.Quantity {
	const gibibyte = 1 << 30
	if !o.Size.IsZero() && o.Size.Value() >= 2*backupBytes {
		return o.Size
	}
	return *resource.NewQuantity((2*backupBytes/gibibyte+1)*gibibyte, resource.BinarySI)
}
