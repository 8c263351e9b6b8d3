package direct

import (
	"testing"

	"k8s.io/apimachinery/pkg/runtime"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestWatchersOfOneKindDecodeOnceAndShareNothing(t *testing.T) {
	decodings := 0
	codec := newTypedCodec(func() runtime.Object { decodings++; return &v1alpha1.Dataset{} })
	for _, into := range []runtime.Object{nil, &v1alpha1.Dataset{}, nil} {
		decoded, _, err := codec.Decode([]byte(`{"kind":"Dataset","status":{"syncSet":["north-1"]}}`), nil, into)
		if err != nil || into != nil && decoded != into {
			t.Fatalf("decoded %v: %v", decoded, err)
		}
		set := decoded.(*v1alpha1.Dataset).Status.SyncSet
		if len(set) != 1 || set[0] != "north-1" {
			t.Fatalf("the sync set is %v", set)
		}
		set[0] = "changed by a watcher"
	}
	if decodings != 1 {
		t.Errorf("the same bytes were decoded %d times", decodings)
	}
}
