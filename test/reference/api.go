package main

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	apiextensions "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
)

type schema = apiextensions.JSONSchemaProps

func writeAPI(p *page, code *source) error {
	files, err := fs.Glob(code.root, "hub/api/crds/*.yaml")
	if err != nil {
		return err
	}
	p.text("This page lists the fields of every kind that the hub serves in `tripod.dev/v1alpha1`. `kubectl explain` shows the same descriptions.")
	p.text("In a field's path, `[]` stands for an item of a list and `.*` for a value of a map. A required field is required only if its parent is set.")
	p.table("Kind", "Resource", "Short names", "Scope")
	kinds := make([]apiextensions.CustomResourceDefinition, len(files))
	for i, file := range files {
		if err := code.readYAML(file, &kinds[i]); err != nil {
			return err
		}
		names := kinds[i].Spec.Names
		p.row(link(names.Kind), spans(names.Plural), spans(names.ShortNames...), string(kinds[i].Spec.Scope))
	}
	for _, kind := range kinds {
		name, root := kind.Spec.Names.Kind, kind.Spec.Versions[0].Schema.OpenAPIV3Schema
		p.heading(2, name)
		p.text(p.required(name, root.Description))
		for _, part := range slices.Sorted(maps.Keys(root.Properties)) {
			if fields := root.Properties[part]; len(fields.Properties) > 0 {
				p.heading(3, name+" "+part)
				p.text(fields.Description)
				p.table("Field", "Type", "Description")
				writeFields(p, "", fields)
			}
		}
	}
	return nil
}

func writeFields(p *page, prefix string, parent schema) {
	for _, name := range slices.Sorted(maps.Keys(parent.Properties)) {
		field := parent.Properties[name]
		kind, description := schemaType(field), p.required("field "+prefix+name, field.Description)
		if slices.Contains(parent.Required, name) {
			kind += ", required"
		}
		element, suffix := elementOf(field)
		if len(element.Enum) > 0 {
			description += " Values: " + jsonValues(element.Enum...) + "."
		}
		if field.Default != nil {
			description += " Default: " + jsonValues(*field.Default) + "."
		}
		p.row(spans(prefix+name), kind+limitsOf(field), description)
		// The fields of a condition are those of Kubernetes.
		if name != "conditions" {
			writeFields(p, prefix+name+suffix+".", element)
		}
	}
}

// limitsOf describes the maximum size of a field and of its entries.
func limitsOf(s schema) (text string) {
	element, suffix := elementOf(s)
	if count := cmp.Or(s.MaxItems, s.MaxProperties); count != nil {
		text = fmt.Sprintf(", at most %d entries", *count)
	}
	if element.MaxLength != nil {
		text += fmt.Sprintf(", at most %d characters", *element.MaxLength)
		if suffix != "" {
			text += " each"
		}
	}
	return text
}

// elementOf returns the schema of a list's items or a map's values, and the suffix of their path.
func elementOf(s schema) (element schema, suffix string) {
	switch {
	case s.Items != nil && s.Items.Schema != nil:
		return *s.Items.Schema, "[]"
	case s.AdditionalProperties != nil && s.AdditionalProperties.Schema != nil:
		return *s.AdditionalProperties.Schema, ".*"
	}
	return s, ""
}

func schemaType(s schema) string {
	switch element, suffix := elementOf(s); {
	case suffix == "[]":
		return "list of " + schemaType(element)
	case suffix != "":
		return "map of " + schemaType(element)
	case s.XIntOrString:
		return "integer or string"
	case s.Format == "date-time":
		return "timestamp"
	case s.Type == "" && len(s.Enum) > 0:
		return "string"
	}
	return s.Type
}

func jsonValues(values ...apiextensions.JSON) string {
	var texts []string
	for _, value := range values {
		text := string(value.Raw)
		if text != `""` {
			text = strings.Trim(text, `"`)
		}
		texts = append(texts, text)
	}
	return spans(texts...)
}
