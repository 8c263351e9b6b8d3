package mcs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	mcsv1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"tripod.dev/tripod/internal/traffic/mcs/plan"
)

const writeTimeout = 15 * time.Second

// errStaleCache is retried, and is neither logged nor reported.
var errStaleCache = errors.New("the object has changed since it was read")

// newClient has a fixed REST mapping, because API discovery cannot be canceled when a cluster hangs.
func newClient(config *rest.Config) (client.WithWatch, error) {
	scheme := runtime.NewScheme()
	if err := errors.Join(corev1.AddToScheme(scheme), discoveryv1.AddToScheme(scheme), mcsv1.Install(scheme)); err != nil {
		return nil, err
	}
	mapper := meta.NewDefaultRESTMapper(nil)
	mapper.Add(corev1.SchemeGroupVersion.WithKind("Namespace"), meta.RESTScopeRoot)
	mapper.Add(corev1.SchemeGroupVersion.WithKind("Node"), meta.RESTScopeRoot)
	mapper.Add(corev1.SchemeGroupVersion.WithKind("Service"), meta.RESTScopeNamespace)
	mapper.Add(discoveryv1.SchemeGroupVersion.WithKind("EndpointSlice"), meta.RESTScopeNamespace)
	version := schema.GroupVersion(mcsv1.GroupVersion)
	mapper.Add(version.WithKind(mcsv1.ServiceExportKindName), meta.RESTScopeNamespace)
	mapper.Add(version.WithKind(mcsv1.ServiceImportKindName), meta.RESTScopeNamespace)
	return client.NewWithWatch(config, client.Options{Scheme: scheme, Mapper: mapper})
}

// writer writes to one cluster.
type writer struct {
	api     client.Client
	results *prometheus.CounterVec
}

// apply attempts every write, so that a rejected one does not keep the endpoints of a lost cluster
// in use. It returns the first failure, or else errStaleCache if a precondition failed.
func (w writer) apply(ctx context.Context, writes []plan.Write) error {
	var failure, stale error
	for _, write := range writes {
		result := "ok"
		switch err := w.send(ctx, write); {
		case ctx.Err() != nil:
			return ctx.Err()
		case apierrors.IsConflict(err), apierrors.IsAlreadyExists(err), apierrors.IsNotFound(err),
			apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
			result, stale = "conflict", errStaleCache
		case err != nil:
			object := cmp.Or(write.New, write.Old)
			result, failure = "error", cmp.Or(failure, fmt.Errorf("cannot write %s %s: %w", reflect.TypeOf(object).Elem().Name(), object.GetName(), err))
		}
		w.results.WithLabelValues(result).Inc()
	}
	return cmp.Or(failure, stale)
}

func (w writer) send(ctx context.Context, write plan.Write) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	// The client decodes the response into the object, which shares memory with the cache.
	object, owner := cmp.Or(write.New, write.Old).DeepCopyObject().(client.Object), client.FieldOwner(plan.Manager)
	switch {
	case write.Old == nil:
		return w.api.Create(ctx, object, owner)
	case write.New == nil:
		return w.api.Delete(ctx, object, client.Preconditions{UID: new(object.GetUID()), ResourceVersion: new(object.GetResourceVersion())})
	}
	patch := client.MergeFromWithOptions(write.Old, client.MergeFromWithOptimisticLock{})
	if write.Status {
		return w.api.Status().Patch(ctx, object, patch, owner)
	}
	return w.api.Patch(ctx, object, patch, owner)
}
