package direct

import (
	"encoding/json"
	"reflect"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kjson "sigs.k8s.io/json"
	"sigs.k8s.io/randfill"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/kinds"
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

func TestEveryKindDecodesAsInKubernetes(t *testing.T) {
	const embedded = `{"twice":1,"twice":[null,1.5]}`
	filler := randfill.NewWithSeed(1).NilChance(0.2).NumElements(0, 2).Funcs(
		func(raw *runtime.RawExtension, _ randfill.Continue) { raw.Raw = []byte(embedded) },
		func(raw *apiextensionsv1.JSON, _ randfill.Continue) { raw.Raw = []byte(embedded) },
		func(f *v1alpha1.Fraction, _ randfill.Continue) { *f = "0.25" },
		func(fields *metav1.FieldsV1, _ randfill.Continue) { _ = fields.UnmarshalJSON([]byte(embedded)) })
	for _, kind := range kinds.Table {
		fresh := kind.Object.DeepCopyObject
		for range 50 {
			original, want := fresh(), fresh()
			filler.Fill(original)
			stored, err := json.Marshal(original)
			if err == nil {
				err = kjson.UnmarshalCaseSensitivePreserveInts(stored, want)
			}
			if err != nil {
				t.Fatalf("%s: %v", kind.Name(), err)
			}
			if got, err := newTypedCodec(fresh).decode(stored); err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("%s was decoded as %+v, with the error %v", stored, got, err)
			}
		}
	}
}
