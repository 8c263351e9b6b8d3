package podupdate

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/internal/ownership"
)

func (u *update) temporaryMeta(name string) metav1.ObjectMeta {
	return u.ownedMeta(name, u.temporaryLabel())
}

func (u *update) temporaryLabel() map[string]string {
	return map[string]string{ownership.LabelTemporary: string(u.UID)}
}

// createCopies creates the candidate's own ConfigMaps and Secrets. A name always has the same content.
func createCopies(ctx context.Context, u *update, manifests [][]byte) error {
	core := u.config.Client.CoreV1()
	for _, manifest := range manifests {
		object, _, err := scheme.Codecs.UniversalDeserializer().Decode(manifest, nil, nil)
		if err != nil { // The error may quote a Secret.
			return errors.New("the agent cannot decode a ConfigMap or Secret of the new revision. Check the types of its fields")
		}
		switch o := object.(type) {
		case *corev1.ConfigMap:
			o.ObjectMeta = u.temporaryMeta(o.Name)
			err = createCopy(ctx, core.ConfigMaps(o.Namespace), "ConfigMap", o)
		case *corev1.Secret:
			o.ObjectMeta = u.temporaryMeta(o.Name)
			err = createCopy(ctx, core.Secrets(o.Namespace), "Secret", o)
		default:
			err = errors.New("the hub sent a configuration copy that is neither a ConfigMap nor a Secret. Upgrade the agent")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

type creator[T any] interface {
	Create(ctx context.Context, object T, options metav1.CreateOptions) (T, error)
	Get(ctx context.Context, name string, options metav1.GetOptions) (T, error)
}

func createCopy[T client.Object](ctx context.Context, api creator[T], kind string, object T) error {
	stored, err := api.Get(ctx, object.GetName(), metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		stored, err = api.Create(ctx, object, metav1.CreateOptions{})
	}
	if err != nil {
		return fmt.Errorf("cannot create %s %s for the new pods: %w", kind, object.GetName(), err)
	}
	if controllerUID(stored) != controllerUID(object) {
		return fmt.Errorf("the new pods need their own %s %s, but an unrelated object has that name. Rename or delete that object", kind, object.GetName())
	}
	return nil
}

func deleteCopies(ctx context.Context, u *update) error {
	configMaps, secrets := u.config.Client.CoreV1().ConfigMaps(u.Key.Namespace), u.config.Client.CoreV1().Secrets(u.Key.Namespace)
	options := metav1.ListOptions{LabelSelector: ownership.LabelTemporary + "=" + string(u.UID)}
	configMapList, configMapErr := configMaps.List(ctx, options)
	secretList, err := secrets.List(ctx, options)
	if err = errors.Join(configMapErr, err); err != nil {
		return fmt.Errorf("cannot list the temporary ConfigMaps and Secrets: %w", err)
	}
	for _, o := range configMapList.Items {
		if controllerUID(&o) == u.UID {
			err = errors.Join(err, configMaps.Delete(ctx, o.Name, unchanged(&o)))
		}
	}
	for _, o := range secretList.Items {
		if controllerUID(&o) == u.UID {
			err = errors.Join(err, secrets.Delete(ctx, o.Name, unchanged(&o)))
		}
	}
	return err
}
