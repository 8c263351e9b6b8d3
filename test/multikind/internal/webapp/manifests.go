package webapp

import (
	"bytes"
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"text/template"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/deploy/ledger"
)

var (
	//go:embed templates
	templateFiles embed.FS
	templateFuncs = template.FuncMap{"gatewayPort": func() string { return ledger.GatewayPort }}
	templates     = template.Must(template.New("").Funcs(templateFuncs).ParseFS(templateFiles, "templates/*"))
)

func render(values any, files ...string) (objects []*unstructured.Unstructured, err error) {
	for _, file := range files {
		var text bytes.Buffer
		if err := templates.ExecuteTemplate(&text, file, values); err != nil {
			return nil, err
		}
		decoded, err := Decode(&text)
		if err != nil {
			return nil, fmt.Errorf("render %s: %w", file, err)
		}
		objects = append(objects, decoded...)
	}
	return objects, nil
}

// Decode reads the objects of a YAML stream.
func Decode(text io.Reader) (objects []*unstructured.Unstructured, _ error) {
	for decoder := yaml.NewYAMLToJSONDecoder(text); ; {
		object := &unstructured.Unstructured{}
		switch err := decoder.Decode(object); {
		case errors.Is(err, io.EOF):
			return objects, nil
		case err != nil:
			return nil, err
		case len(object.Object) > 0:
			objects = append(objects, object)
		}
	}
}

// Apply renders files of the directory templates, and applies their objects in order. It returns the server's version
// of the last object.
func Apply(ctx context.Context, c client.Client, values any, files ...string) (*unstructured.Unstructured, error) {
	objects, err := render(values, files...)
	if err != nil {
		return nil, err
	}
	return objects[len(objects)-1], applyObjects(ctx, c, objects)
}

// applyObjects replaces each object with the server's version.
func applyObjects(ctx context.Context, c client.Client, objects []*unstructured.Unstructured) error {
	for _, object := range objects {
		if err := c.Apply(ctx, client.ApplyConfigurationFromUnstructured(object), client.FieldOwner("lab"), client.ForceOwnership); err != nil {
			return fmt.Errorf("apply %s %s: %w", object.GetKind(), object.GetName(), err)
		}
	}
	return nil
}
