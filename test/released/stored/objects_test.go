package stored

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/test/released"
)

// passing are resources whose objects come and go by themselves, or follow from others.
var passing = []string{"events", "leases", "apiservices"}

// identities are all objects that the hub has, each with what never changes while it lives.
func identities(ctx context.Context, config *rest.Config) (released.Surface, error) {
	finder, err := discovery.NewDiscoveryClientForConfig(config)
	if err != nil {
		return nil, err
	}
	api, err := dynamic.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	groups, err := finder.ServerPreferredResources()
	if err != nil {
		return nil, err
	}
	// The first request for each custom resource waits for its storage and its watch cache, so the requests overlap.
	var lists errgroup.Group
	var mu sync.Mutex
	found := released.Surface{}
	for _, group := range groups {
		version, err := schema.ParseGroupVersion(group.GroupVersion)
		if err != nil {
			return nil, err
		}
		for _, resource := range group.APIResources {
			if !slices.Contains(resource.Verbs, "list") || slices.Contains(passing, resource.Name) {
				continue
			}
			lists.Go(func() error {
				all, err := api.Resource(version.WithResource(resource.Name)).List(ctx, metav1.ListOptions{})
				if err != nil {
					return fmt.Errorf("list %s: %w", resource.Name, err)
				}
				mu.Lock()
				defer mu.Unlock()
				for _, object := range all.Items {
					kind := schema.GroupResource{Group: version.Group, Resource: resource.Name}.String()
					found[kind+" "+client.ObjectKeyFromObject(&object).String()] = identity(&object)
				}
				return nil
			})
		}
	}
	return found, lists.Wait()
}

// people is how the names begin under which people write.
const people = "kubectl"

// identity is what of an object stays. What a person applied nobody else writes, but for
// the status of kinds that have a generation.
func identity(object *unstructured.Unstructured) released.Facts {
	facts := released.Facts{"uid": string(object.GetUID()), "created": object.GetCreationTimestamp().UTC().Format(time.RFC3339)}
	applied := slices.ContainsFunc(object.GetManagedFields(), func(entry metav1.ManagedFieldsEntry) bool {
		return strings.HasPrefix(entry.Manager, people)
	})
	switch generation := object.GetGeneration(); {
	case !applied:
	case generation > 0:
		facts["generation"] = strconv.FormatInt(generation, 10)
	default:
		facts["resourceVersion"] = object.GetResourceVersion()
	}
	return facts
}

// manifests are the objects of a file as people write them.
func manifests(t *testing.T, text string) []*unstructured.Unstructured {
	t.Helper()
	var all []*unstructured.Unstructured
	for part := range strings.SplitSeq(text, "\n---\n") {
		object := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte(part), &object.Object); err != nil {
			t.Fatal(err)
		}
		all = append(all, object)
	}
	return all
}

// wantObject says what of a manifest the hub does not have.
func wantObject(ctx context.Context, api client.Client, want *unstructured.Unstructured) error {
	got := &unstructured.Unstructured{}
	got.SetGroupVersionKind(want.GroupVersionKind())
	name := want.GetKind() + " " + client.ObjectKeyFromObject(want).String()
	if err := api.Get(ctx, client.ObjectKeyFromObject(want), got); err != nil {
		return fmt.Errorf("get %s: %w", name, err)
	}
	if plain, ok := want.Object["stringData"].(map[string]any); ok {
		data := map[string]any{}
		for key, value := range plain {
			data[key] = base64.StdEncoding.EncodeToString([]byte(value.(string)))
		}
		delete(want.Object, "stringData")
		want.Object["data"] = data
	}
	return missing(name, want.Object, got.Object)
}

// missing says where a value lacks what is wanted; it may have more.
func missing(where string, want, got any) error {
	switch want := want.(type) {
	case map[string]any:
		fields, _ := got.(map[string]any)
		var errs []error
		for key, value := range want {
			errs = append(errs, missing(where+"."+key, value, fields[key]))
		}
		return errors.Join(errs...)
	case []any:
		items, _ := got.([]any)
		if len(items) != len(want) {
			return fmt.Errorf("%s has %d items, want %d: %v", where, len(items), len(want), got)
		}
		var errs []error
		for i, value := range want {
			errs = append(errs, missing(fmt.Sprintf("%s[%d]", where, i), value, items[i]))
		}
		return errors.Join(errs...)
	default:
		if got == nil && reflect.ValueOf(want).IsZero() {
			return nil // the API leaves out what is 0
		}
		if fmt.Sprint(want) != fmt.Sprint(got) {
			return fmt.Errorf("%s is %v, want %v", where, got, want)
		}
		return nil
	}
}
