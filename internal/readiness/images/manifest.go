package images

import (
	"maps"
	"slices"
)

// Field is an image reference in a manifest.
type Field struct {
	Image string
	// PodSpec is the object that lists the container or volume.
	PodSpec map[string]any

	parent map[string]any
	key    string
}

// Fields returns the images of all containers and image volumes in a manifest, in a stable order. It searches at any
// depth, so that it finds the pod templates of custom resources too.
func Fields(value any) (fields []Field) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			fields = append(fields, Fields(element)...)
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(value)) {
			fields = slices.Concat(fields, fieldsInList(value, key), Fields(value[key]))
		}
	}
	return fields
}

func fieldsInList(podSpec map[string]any, list string) (fields []Field) {
	elements, _ := podSpec[list].([]any)
	for _, element := range elements {
		f := Field{PodSpec: podSpec, key: "image"}
		f.parent, _ = element.(map[string]any)
		switch list {
		case "containers", "initContainers", "ephemeralContainers":
		case "volumes":
			f.parent, _ = f.parent["image"].(map[string]any)
			f.key = "reference"
		default:
			return nil
		}
		if f.Image, _ = f.parent[f.key].(string); f.Image != "" {
			fields = append(fields, f)
		}
	}
	return fields
}
