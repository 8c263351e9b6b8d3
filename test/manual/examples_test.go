package manual

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/defaulting"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/pruning"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/validation"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/yaml"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	"k8s.io/client-go/kubernetes/scheme"

	"tripod.dev/tripod/hub/api/crds"
)

// yamlExample matches a YAML block, or a manifest in a shell's here-document.
var yamlExample = regexp.MustCompile("(?s)```yaml\n(.*?)```|<< ?'?[A-Z]+'?[^\n]*\n(apiVersion:.*?)\n[A-Z]+\n")

func TestEveryYAMLExampleOfTheManualIsValid(t *testing.T) {
	schemas, objects := schemasByKind(t), 0
	for path, page := range Pages(t, root) {
		for _, example := range yamlExample.FindAllStringSubmatch(page, -1) {
			for document := range strings.SplitSeq(example[1]+example[2], "\n---\n") {
				objects++
				if err := validateExample(t, schemas, document); err != nil {
					t.Errorf("%s: %v\n%s", path, err, document)
				}
			}
		}
	}
	if objects < 10 {
		t.Errorf("only %d examples were found", objects)
	}
}

func TestInvalidExamplesAreRejected(t *testing.T) {
	const application = "apiVersion: tripod.dev/v1alpha1\nkind: Application\nmetadata: {name: a}\n"
	for document, want := range map[string]string{
		application + "spec: {dataset: [a]}":                   "spec.dataset",
		application + "spec: {failover: {withinRegion: Soon}}": "Unsupported value",
		"apiVersion: tripod.dev/v1alpha1\nkind: Plan":          "does not exist",
		"apiVersion: v1\nkind: Secret\nvalues: {}":             "unknown field",
		"a: [": "yaml",
	} {
		if err := validateExample(t, schemasByKind(t), document); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\ngot %v, want %q", document, err, want)
		}
	}
}

func schemasByKind(t *testing.T) map[string]*apiextensions.JSONSchemaProps {
	all, err := crds.All()
	if err != nil {
		t.Fatal(err)
	}
	schemas := map[string]*apiextensions.JSONSchemaProps{}
	for _, crd := range all {
		props := &apiextensions.JSONSchemaProps{}
		if err := apiextensionsv1.Convert_v1_JSONSchemaProps_To_apiextensions_JSONSchemaProps(crd.Spec.Versions[0].Schema.OpenAPIV3Schema, props, nil); err != nil {
			t.Fatal(err)
		}
		schemas[crd.Spec.Names.Kind] = props
	}
	return schemas
}

// validateExample checks Tripod's kinds as an API server does, and built-in kinds for unknown fields. Other documents must only parse.
func validateExample(t *testing.T, schemas map[string]*apiextensions.JSONSchemaProps, document string) error {
	var parsed any
	if err := yaml.Unmarshal([]byte(document), &parsed); err != nil {
		return err
	}
	object, _ := parsed.(map[string]any)
	version, _ := object["apiVersion"].(string)
	kind, _ := object["kind"].(string)
	if version == "" {
		return nil
	}
	if !strings.HasPrefix(version, "tripod.dev/") {
		_, _, err := serializer.NewCodecFactory(scheme.Scheme, serializer.EnableStrict).UniversalDeserializer().Decode([]byte(document), nil, nil)
		if runtime.IsNotRegisteredError(err) {
			return nil
		}
		return err
	}
	props := schemas[kind]
	if props == nil {
		return fmt.Errorf("the kind %s does not exist", kind)
	}
	structural, err := schema.NewStructural(props)
	if err != nil {
		return err
	}
	if unknown := pruning.PruneWithOptions(object, structural, true, schema.UnknownFieldPathOptions{TrackUnknownFieldPaths: true}); len(unknown) > 0 {
		return fmt.Errorf("unknown fields: %v", unknown)
	}
	defaulting.Default(object, structural)
	validator, _, err := validation.NewSchemaValidator(props)
	if err != nil {
		return err
	}
	problems := validation.ValidateCustomResource(nil, object, validator)
	broken, _ := cel.NewValidator(structural, true, celconfig.PerCallLimit).Validate(t.Context(), nil, structural, object, nil, celconfig.RuntimeCELCostBudget)
	return append(problems, broken...).ToAggregate()
}
