package arrive

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"
)

// rewrite copies a JSON value with each leaf edited. A field whose leaf becomes nil is left out.
func rewrite(value any, path string, edit func(path string, leaf any) any) any {
	if fields, _ := value.(map[string]any); len(fields) > 0 {
		copied := map[string]any{}
		for name, field := range fields {
			if edited := rewrite(field, path+"."+name, edit); edited != nil {
				copied[name] = edited
			}
		}
		return copied
	}
	if items, _ := value.([]any); len(items) > 0 {
		var copied []any
		for i, item := range items {
			edited := rewrite(item, fmt.Sprintf("%s[%d]", path, i), edit)
			if edited == nil {
				edited = item // later items keep their paths
			}
			copied = append(copied, edited)
		}
		return copied
	}
	return edit(path, value)
}

// otherChoice has another value for the commonest enumerations.
var otherChoice = map[string]string{
	"Always": "IfNotPresent", "IfNotPresent": "Never", "Never": "OnFailure", "TCP": "UDP", "HTTP": "HTTPS", "Prefix": "Exact",
	"ClusterIP": "NodePort", "NodePort": "LoadBalancer", "LoadBalancer": "ClusterIP", "Local": "Cluster", "ClientIP": "None",
	"Recreate": "RollingUpdate", "RollingUpdate": "OnDelete", "NoSchedule": "NoExecute", "Forbid": "Replace", "Fail": "Ignore",
}

// another is a value of the same form: a quantity, a path and base64 stay valid.
func another(leaf any) any {
	switch value := leaf.(type) {
	case bool:
		return !value
	case int64:
		return value + 1
	case string:
		switch {
		case otherChoice[value] != "":
			return otherChoice[value]
		case strings.IndexAny(value, "0123456789") == 0:
			return "1" + value
		case strings.HasPrefix(value, "/"):
			return value + "x"
		}
		return "xxxx" + value
	}
	return leaf
}

func nothing(any) any { return nil }

var identity = regexp.MustCompile(`^\.(apiVersion|kind|status|metadata\.(name|namespace|finalizers))\b`)

// changed is the object with every field changed that the cluster lets change, found by dry runs.
func (s *server) changed(t *testing.T, o *object, change func(leaf any) any) *object {
	paths := slices.DeleteFunc(slices.Sorted(maps.Keys(leavesOf(o))), func(path string) bool {
		// The file's other objects need the kind as it is defined.
		return identity.MatchString(path) || o.GetKind() == "CustomResourceDefinition" && !strings.HasSuffix(path, ".description")
	})
	var try func(paths []string)
	try = func(paths []string) {
		candidate := &object{Object: rewrite(o.Object, "", func(path string, leaf any) any {
			if _, chosen := slices.BinarySearch(paths, path); chosen {
				return change(leaf)
			}
			return leaf
		}).(map[string]any)}
		if s.apply(t, candidate, client.DryRunAll) == nil {
			o = candidate
		} else if half := len(paths) / 2; half > 0 {
			try(paths[:half])
			try(paths[half:])
		}
	}
	try(paths)
	return o
}

// apply does as `kubectl apply --server-side`.
func (s *server) apply(t *testing.T, o *object, options ...client.ApplyOption) error {
	return s.Apply(t.Context(), client.ApplyConfigurationFromUnstructured(o.DeepCopy()), append(options, client.FieldOwner("kubectl"))...)
}
