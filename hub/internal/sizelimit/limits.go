// Package sizelimit limits the size of the objects that users write to the hub. It complements the CRDs, which cannot
// limit map keys, embedded manifests or the types of other projects. docs/hub-configuration.md publishes the limits.
package sizelimit

import (
	"maps"
	"slices"
	"strings"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
)

// Exempt lists the resources of release 7db1377, which have only the limits of their CRDs. Do not add to it.
var Exempt = []string{
	"applications", "approvals", "backuppolicies", "clusters", "datasets", "globalservices", "placements", "placementslices",
	"recoveryplans", "recoveryruns", "terminalpolicies", "terminalsessions", "tombstones",
}

const (
	// maxSectionBytes limits the JSON of spec, and that of status. Only the hub writes the fields of a status.
	maxSectionBytes = 1 << 20
	// maxKeyLength is the length of the longest label key.
	maxKeyLength = 317
	// maxTokenLength limits timestamps, quantities and the values of enums.
	maxTokenLength = 256
	// maxExponentDigits limits a quantity such as 1e999999999, which is short but takes minutes to compare.
	maxExponentDigits = 2
)

// bySuffix has the limits of the fields that have none in their CRD, by the end of their path. A limit counts the
// characters of a string, the entries of a list or a map, or the JSON bytes of an embedded manifest.
var bySuffix = map[string]int{
	"clusters.centers[]":          253,
	"clusters.names[]":            253,
	"clusters.regions[]":          253,
	"matchExpressions":            64,
	"matchExpressions[].key":      maxKeyLength,
	"matchExpressions[].operator": maxTokenLength,
	"matchExpressions[].values":   256,
	"matchExpressions[].values[]": 63,
	"matchLabels":                 64,
	"matchLabels{}":               63,
	"job.env{}":                   32 << 10,
	"spec.cells[].values{}":       32 << 10,
	"spec.template.objects[]":     256 << 10,
	"spec.labels":                 256,
	"spec.labels{}":               63,
	"spec.outages[].source":       maxTokenLength,
}

// ofMetadata covers what Kubernetes does not limit.
var ofMetadata = Limits{
	"metadata.labels":          {max: 256, unit: mapEntries},
	"metadata.finalizers":      {max: 64, unit: listEntries},
	"metadata.ownerReferences": {max: 64, unit: listEntries},
}

// Limits maps the paths of a kind's fields to their limits. In a path, [] stands for the entries of a list and {} for the values of a map.
type Limits map[string]limit

type limit struct {
	max  int
	unit unit
}

type unit int

const (
	characters unit = iota + 1
	quantity
	listEntries
	mapEntries
	jsonBytes
)

// For returns the limits of a kind, and the sorted paths in its spec that need a limit but have none.
func For(crd *apiextensionsv1.CustomResourceDefinition) (_ Limits, unbounded []string) {
	limits := maps.Clone(ofMetadata)
	for _, version := range crd.Spec.Versions {
		for name, schema := range version.Schema.OpenAPIV3Schema.Properties {
			if !slices.Contains([]string{"apiVersion", "kind", "metadata", "status"}, name) {
				unbounded = append(unbounded, limits.add(name, &schema)...)
			}
		}
	}
	slices.Sort(unbounded)
	return limits, unbounded
}

func (l Limits) add(path string, schema *apiextensionsv1.JSONSchemaProps) (unbounded []string) {
	unit, declared := unitOf(schema)
	switch fallback := fallbackFor(path, schema); {
	case unit == 0:
	case declared != nil:
		l[path] = limit{int(*declared), unit}
	case fallback > 0:
		l[path] = limit{fallback, unit}
	default:
		unbounded = append(unbounded, path)
	}
	if schema.Items != nil {
		unbounded = append(unbounded, l.add(path+"[]", schema.Items.Schema)...)
	}
	if unit == mapEntries {
		unbounded = append(unbounded, l.add(path+"{}", schema.AdditionalProperties.Schema)...)
	}
	for name, property := range schema.Properties {
		unbounded = append(unbounded, l.add(path+"."+name, &property)...)
	}
	return unbounded
}

// unitOf returns 0 for a value of a fixed size. declared is the limit in the CRD, or nil.
func unitOf(schema *apiextensionsv1.JSONSchemaProps) (_ unit, declared *int64) {
	switch {
	case schema.XPreserveUnknownFields != nil && *schema.XPreserveUnknownFields:
		return jsonBytes, nil
	case schema.XIntOrString:
		return quantity, schema.MaxLength
	case schema.Type == "string":
		return characters, schema.MaxLength
	case schema.Type == "array":
		return listEntries, schema.MaxItems
	case schema.AdditionalProperties != nil:
		return mapEntries, schema.MaxProperties
	}
	return 0, nil
}

func fallbackFor(path string, schema *apiextensionsv1.JSONSchemaProps) int {
	if len(schema.Enum) > 0 || schema.Format == "date-time" || schema.XIntOrString {
		return maxTokenLength
	}
	for suffix, limit := range bySuffix {
		if strings.HasSuffix("."+path, "."+suffix) {
			return limit
		}
	}
	return 0
}
