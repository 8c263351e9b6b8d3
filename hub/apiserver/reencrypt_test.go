package apiserver

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"
)

// distantKind has one page of objects, and needs a second for each update.
type distantKind struct {
	dynamic.NamespaceableResourceInterface
	objects int
	updated atomic.Int64
}

func (k *distantKind) Namespace(string) dynamic.ResourceInterface { return k }

func (k *distantKind) List(context.Context, metav1.ListOptions) (*unstructured.UnstructuredList, error) {
	return &unstructured.UnstructuredList{Items: make([]unstructured.Unstructured, k.objects)}, nil
}

func (k *distantKind) Update(_ context.Context, o *unstructured.Unstructured, _ metav1.UpdateOptions, _ ...string) (*unstructured.Unstructured, error) {
	<-time.After(time.Second)
	k.updated.Add(1)
	return o, nil
}

func TestALimitedNumberOfRewritesOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kind, began := &distantKind{objects: 3 * concurrentRewrites}, time.Now()
		err := rewriteKind(t.Context(), kind)
		if took := time.Since(began); err != nil || kind.updated.Load() != int64(kind.objects) || took != 3*time.Second {
			t.Errorf("%d of %d objects were rewritten in %v, with the error %v", kind.updated.Load(), kind.objects, took, err)
		}
	})
}
