package apiserver

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"
)

// distantKind has one page of objects, and needs a second for each update. Like a client, it sends nothing once the context has ended.
type distantKind struct {
	dynamic.NamespaceableResourceInterface
	objects int
	failure error
	updated atomic.Int64
}

func (k *distantKind) Namespace(string) dynamic.ResourceInterface { return k }

func (k *distantKind) List(context.Context, metav1.ListOptions) (*unstructured.UnstructuredList, error) {
	return &unstructured.UnstructuredList{Items: make([]unstructured.Unstructured, k.objects)}, nil
}

func (k *distantKind) Update(ctx context.Context, o *unstructured.Unstructured, _ metav1.UpdateOptions, _ ...string) (*unstructured.Unstructured, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	<-time.After(time.Second)
	k.updated.Add(1)
	return o, k.failure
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

func TestRewritesStopAtTheFirstError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kind := &distantKind{objects: 3 * concurrentRewrites, failure: errors.New("the disk is full")}
		if err := rewriteKind(t.Context(), kind); !errors.Is(err, kind.failure) || kind.updated.Load() != concurrentRewrites {
			t.Errorf("%d updates were sent and the error is %v, want %d and %v", kind.updated.Load(), err, concurrentRewrites, kind.failure)
		}
	})
}
