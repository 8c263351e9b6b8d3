package placements

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/jsonmergepatch"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement/preview"
)

// showDiff reads with the user's own permissions, and dry-runs the file's objects in the hub, so that
// defaults and admission apply.
func showDiff(cmd *cobra.Command, conn *hubconn.Connection, key client.ObjectKey, file, format string) error {
	api, err := conn.Client()
	if err != nil {
		return err
	}
	objects, err := readManifests(cmd, api, file, key.Namespace)
	if err != nil {
		return err
	}
	r := &changeReader{conn: conn, api: api, key: key, objects: objects}
	for _, read := range []func(context.Context) error{r.readPlacements, r.tryObjects, r.readClusters, r.readTemplates} {
		if err := read(cmd.Context()); err != nil {
			return err
		}
	}
	result, unchanged := r.Preview(), "nothing would change in any cluster"
	if r.Before.Spec.Release != nil {
		unchanged = "nothing would change, apart from any unreleased edits"
		fmt.Fprintf(cmd.ErrOrStderr(), "Warning: placement %s is staged, and this preview assumes that all of its edits are released. "+
			"`tripodctl release diff %[1]s` shows the unreleased edits\n", key)
	}
	if format == "json" {
		return output.JSON(cmd.OutOrStdout(), result)
	}
	var rows [][]string
	for _, e := range result.Effects {
		rows = append(rows, []string{e.Kind + "/" + e.Name, e.Cluster, e.Would, output.OneLine(e.Detail)})
	}
	if fmt.Fprintln(cmd.OutOrStdout(), result.Decision); len(rows) == 0 {
		fmt.Fprintln(cmd.OutOrStdout(), unchanged)
		return nil
	}
	return output.Table(cmd.OutOrStdout(), []string{"OBJECT", "CLUSTER", "WOULD BE", "DETAIL"}, rows)
}

type changeReader struct {
	preview.Change
	conn    *hubconn.Connection
	api     client.Client
	key     client.ObjectKey
	objects []*unstructured.Unstructured
}

func (r *changeReader) readPlacements(ctx context.Context) error {
	var list v1alpha1.PlacementList
	if err := r.api.List(ctx, &list, client.InNamespace(r.key.Namespace)); err != nil {
		return fmt.Errorf("cannot list the placements of namespace %s: %w", r.key.Namespace, err)
	}
	for _, p := range list.Items {
		if p.Name == r.key.Name {
			r.Before, r.After = p, p
		} else if p.DeletionTimestamp == nil {
			r.Neighbours = append(r.Neighbours, p)
		}
	}
	return nil
}

func (r *changeReader) tryObjects(ctx context.Context) error {
	for _, o := range r.objects {
		if err := r.try(ctx, o); err != nil && !meta.IsNoMatchError(err) { // its CRD is in the file
			return fmt.Errorf("the hub would refuse %s %s: %w", o.GetKind(), o.GetName(), err)
		}
		if o.GroupVersionKind() != v1alpha1.GroupVersion.WithKind("Placement") || client.ObjectKeyFromObject(o) != r.key {
			r.Written = append(r.Written, o)
			continue
		}
		r.After = v1alpha1.Placement{}
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &r.After); err != nil {
			return fmt.Errorf("cannot read placement %s: %w", r.key, err)
		}
	}
	if r.After.Name == "" {
		return fmt.Errorf("placement %s exists neither in the hub nor in the file. Check the Placement's namespace and name", r.key)
	}
	return nil
}

// try sets o to what the hub would store after `kubectl apply`, which also removes the fields that only
// the previous apply had set.
func (r *changeReader) try(ctx context.Context, o *unstructured.Unstructured) error {
	stored := o.DeepCopy()
	if err := r.api.Get(ctx, client.ObjectKeyFromObject(o), stored); client.IgnoreNotFound(err) != nil {
		return err
	}
	last := []byte(stored.GetAnnotations()[corev1.LastAppliedConfigAnnotation])
	if len(last) == 0 || stored.GetResourceVersion() == "" {
		return r.api.Apply(ctx, client.ApplyConfigurationFromUnstructured(o), client.DryRunAll, client.ForceOwnership, client.FieldOwner("kubectl"))
	}
	applied, _ := o.MarshalJSON() // it was read from JSON
	o.SetAnnotations(labels.Merge(o.GetAnnotations(), labels.Set{corev1.LastAppliedConfigAnnotation: string(applied)}))
	next, _ := o.MarshalJSON()
	now, _ := stored.MarshalJSON()
	patch, err := jsonmergepatch.CreateThreeWayJSONMergePatch(last, next, now)
	if err != nil {
		return err
	}
	return r.api.Patch(ctx, o, client.RawPatch(types.MergePatchType, patch), client.DryRunAll)
}

// readClusters falls back to the explanation's clusters if the user may not list clusters.
func (r *changeReader) readClusters(ctx context.Context) error {
	var list v1alpha1.ClusterList
	unlisted := r.api.List(ctx, &list)
	if r.Clusters = list.Items; r.Before.Name == "" {
		return unlisted
	}
	e, err := getExplanation(ctx, r.conn, r.key)
	if err != nil {
		return err
	}
	if r.Placed = e.Placed; unlisted != nil {
		r.Clusters = e.Clusters
	}
	return nil
}

func (r *changeReader) readTemplates(ctx context.Context) error {
	kinds := sets.New[schema.GroupVersionKind]()
	for _, s := range slices.Concat(r.Before.Spec.Resources, r.After.Spec.Resources) {
		kinds.Insert(schema.FromAPIVersionAndKind(s.APIVersion, s.Kind))
	}
	for kind := range kinds {
		var list unstructured.UnstructuredList
		list.SetGroupVersionKind(kind)
		err := r.api.List(ctx, &list, client.InNamespace(r.key.Namespace))
		if _, unknown := isNamespaced(r.api, r.objects, kind); err != nil && (unknown != nil || !meta.IsNoMatchError(err)) {
			return fmt.Errorf("cannot list the hub's objects of kind %s: %w", kind.Kind, err)
		}
		for _, item := range list.Items {
			r.Stored = append(r.Stored, &item)
		}
	}
	return nil
}
