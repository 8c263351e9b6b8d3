package crds

import (
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
)

func TestEveryFieldHasASentenceForKubectlExplain(t *testing.T) {
	all, err := All()
	if err != nil {
		t.Fatal(err)
	}
	var walk func(path string, schema *apiextensionsv1.JSONSchemaProps)
	walk = func(path string, schema *apiextensionsv1.JSONSchemaProps) {
		if schema.Items != nil {
			walk(path, schema.Items.Schema)
		}
		for name, field := range schema.Properties {
			if field.Description == "" && name != "metadata" { // the API server describes that one
				t.Errorf("%s.%s has no description: comment its Go field, and run `make generate`", path, name)
			}
			walk(path+"."+name, &field)
		}
	}
	for _, crd := range all {
		for _, version := range crd.Spec.Versions {
			walk(crd.Spec.Names.Singular, version.Schema.OpenAPIV3Schema)
		}
	}
}
