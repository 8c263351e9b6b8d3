package placements

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// maxManifestBytes limits the size of a manifest file.
const maxManifestBytes = 64 << 20

// readManifests reads the objects of a YAML or JSON file, or of standard input for "-", and gives
// each its namespace as kubectl would.
func readManifests(cmd *cobra.Command, api client.Client, file, namespace string) ([]*unstructured.Unstructured, error) {
	input := cmd.InOrStdin()
	if file != "-" {
		opened, err := os.Open(file)
		if err != nil {
			return nil, err
		}
		defer func() { _ = opened.Close() }()
		input = opened
	}
	objects, err := decodeManifests(input)
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", file, err)
	}
	for _, o := range objects {
		namespaced, err := isNamespaced(api, objects, o.GroupVersionKind())
		if err != nil {
			return nil, fmt.Errorf("file %s contains %s %s, whose kind the hub cannot resolve (%w). Correct the apiVersion and kind, "+
				"or install the CRD in the hub", file, o.GetKind(), o.GetName(), err)
		}
		if o.SetNamespace(cmp.Or(o.GetNamespace(), namespace)); !namespaced {
			o.SetNamespace("")
		}
	}
	return objects, nil
}

func decodeManifests(input io.Reader) (objects []*unstructured.Unstructured, _ error) {
	text, err := io.ReadAll(io.LimitReader(transform.NewReader(input, unicode.BOMOverride(transform.Nop)), maxManifestBytes+1))
	if err != nil || len(text) > maxManifestBytes {
		return nil, cmp.Or(err, fmt.Errorf("the file has more than %d MiB, which is the limit for manifests", maxManifestBytes>>20))
	}
	documents := utilyaml.NewYAMLOrJSONDecoder(strings.NewReader(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text))), 4096)
	for number := 1; ; number++ {
		var o *unstructured.Unstructured
		switch err := documents.Decode(&o); {
		case errors.Is(err, io.EOF) && len(objects) == 0:
			return nil, errors.New("the file has no objects")
		case errors.Is(err, io.EOF):
			return objects, nil
		case err != nil:
			return nil, fmt.Errorf("document %d: %.300w", number, err)
		case o == nil:
		case o.IsList():
			list, err := o.ToList()
			if err != nil {
				return nil, fmt.Errorf("document %d: %w", number, err)
			}
			for _, item := range list.Items {
				objects = append(objects, &item)
			}
		case o.GetName() == "":
			return nil, fmt.Errorf("document %d: a %s has no metadata.name", number, o.GetKind())
		default:
			objects = append(objects, o)
		}
	}
}

// isNamespaced uses a CRD among the objects, or else asks the hub.
func isNamespaced(api client.Client, objects []*unstructured.Unstructured, kind schema.GroupVersionKind) (bool, error) {
	for _, o := range objects {
		spec, _ := o.Object["spec"].(map[string]any)
		if defined, _, _ := unstructured.NestedString(spec, "names", "kind"); defined == kind.Kind && spec["group"] == kind.Group {
			return spec["scope"] == "Namespaced", nil
		}
	}
	mapping, err := api.RESTMapper().RESTMapping(kind.GroupKind(), kind.Version)
	return err == nil && mapping.Scope.Name() == meta.RESTScopeNameNamespace, err
}
