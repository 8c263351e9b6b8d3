package chartedits

import (
	"bytes"
	"context"
	_ "embed"
	"slices"
	"text/template"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/test/multikind/internal/webapp"
)

var (
	//go:embed chart.yaml
	chartText     string
	chartTemplate = template.Must(template.New("chart").Parse(chartText))
)

var kinds = []schema.GroupVersionKind{
	{Version: "v1", Kind: "ConfigMap"}, {Version: "v1", Kind: "Secret"}, {Version: "v1", Kind: "ServiceAccount"}, {Version: "v1", Kind: "Service"},
	{Group: "apps", Version: "v1", Kind: "Deployment"}, {Group: "apps", Version: "v1", Kind: "StatefulSet"},
	{Group: "autoscaling", Version: "v2", Kind: "HorizontalPodAutoscaler"}, {Group: "policy", Version: "v1", Kind: "PodDisruptionBudget"},
}

// Chart is an installation of the chart on the hub. Of the App, it uses the names, one cluster and RouteMode.
type Chart struct {
	*webapp.App
	// Released are the values that the cluster runs.
	Released Values
	serial   int
	objects  []*unstructured.Unstructured
}

// Install creates the application with the initial values, and waits until it serves.
func Install(ctx context.Context, app *webapp.App) (*Chart, error) {
	c := &Chart{App: app, Released: Initial()}
	if err := app.ApplyRoute(ctx); err != nil {
		return nil, err
	}
	if err := c.Upgrade(ctx, c.Released); err != nil {
		return nil, err
	}
	return c, app.AwaitDeployed(ctx)
}

// Upgrade applies the chart and then deletes the objects that it no longer has, as Helm does. It waits for the new revision.
func (c *Chart) Upgrade(ctx context.Context, v Values) error {
	c.serial++
	var text bytes.Buffer
	err := chartTemplate.Execute(&text, struct {
		Values
		Namespace, Name string
		Clusters        []string
		Serial          int
		Kinds           []schema.GroupVersionKind
	}{v, c.Namespace, c.Name, c.Clusters, c.serial, kinds})
	if err != nil {
		return err
	}
	objects, err := webapp.Decode(&text)
	if err != nil {
		return err
	}
	removed := slices.DeleteFunc(c.objects, func(old *unstructured.Unstructured) bool { return contains(objects, old) })
	c.objects = objects
	return c.EditObjects(ctx, objects, removed...)
}

func contains(all []*unstructured.Unstructured, object *unstructured.Unstructured) bool {
	return slices.ContainsFunc(all, func(o *unstructured.Unstructured) bool {
		return o.GetKind() == object.GetKind() && o.GetName() == object.GetName()
	})
}

// inCluster returns the chart's objects in the cluster as KIND/NAME, sorted.
func (c *Chart) inCluster(ctx context.Context) (names []string, _ error) {
	for _, kind := range kinds {
		list := &unstructured.UnstructuredList{}
		list.SetGroupVersionKind(kind.GroupVersion().WithKind(kind.Kind + "List"))
		if err := c.Env.Direct[c.Clusters[0]].List(ctx, list, client.InNamespace(c.Namespace), client.MatchingLabels{"chart": c.Name}); err != nil {
			return nil, err
		}
		for _, object := range list.Items {
			names = append(names, kind.Kind+"/"+object.GetName())
		}
	}
	slices.Sort(names)
	return names, nil
}

// onHub is inCluster for the last applied chart.
func (c *Chart) onHub() (names []string) {
	for _, object := range c.objects {
		if object.GetKind() != "Placement" {
			names = append(names, object.GetKind()+"/"+object.GetName())
		}
	}
	slices.Sort(names)
	return names
}
