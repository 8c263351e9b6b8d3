package placements

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func NewLeftBehindCommand(conn *hubconn.Connection) *cobra.Command {
	var format, namespace string
	c := &cobra.Command{
		Use:   "left-behind",
		Short: "List objects that placements have left in clusters, and how to delete them",
		Long: `List objects that placements have left in clusters, and how to delete them.

These are objects that Tripod created or adopted, and that no placement selects any more, such as
PersistentVolumeClaims and objects that were marked to be kept. If a placement selects their
templates again, it reuses them.

The list comes from the hub's cache of the clusters, and includes only objects that you may read.`,
		Example: "  tripodctl left-behind -n shop",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			config, err := conn.RESTConfig()
			if err != nil {
				return err
			}
			api, err := conn.Client()
			if err != nil {
				return err
			}
			known, err := readPlaced(cmd.Context(), api, namespace)
			if err != nil {
				return err
			}
			objects, hidden, err := labeledObjects(cmd.Context(), config, namespace)
			if err != nil {
				return err
			}
			if len(hidden) > 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "these resources were skipped, because you may not list them: %s\n", output.FirstNames(hidden))
			}
			left := known.leftBehind(objects)
			if format == "json" {
				return output.JSON(cmd.OutOrStdout(), left)
			}
			if len(left) == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), "no orphaned objects of Placements were found in the clusters")
				return nil
			}
			var rows [][]string
			for _, o := range left {
				rows = append(rows, []string{o.Cluster, o.Object.Namespace, o.Object.Kind, o.Object.Name, o.Placement, o.Delete})
			}
			return output.Table(cmd.OutOrStdout(), []string{"CLUSTER", "NAMESPACE", "KIND", "NAME", "PLACED-BY", "TO-DELETE-IT"}, rows)
		},
	}
	c.Flags().StringVarP(&namespace, "namespace", "n", "", "show only this namespace")
	output.Flag(c, &format, "table", "json")
	return c
}

// leftObject is an object that no placement selects any more.
type leftObject struct {
	Cluster string                     `json:"cluster"`
	Object  v1alpha1.TemplateReference `json:"object"`
	// Placement is the last placement that selected the object, as NAMESPACE/NAME.
	Placement string `json:"placement"`
	// Delete is the command that deletes it.
	Delete string `json:"delete"`
}

// placedSet holds the objects that placements and tombstones refer to, by cluster.
type placedSet struct {
	fleet   string
	objects map[placedObject]bool
}

type placedObject struct{ cluster, group, kind, namespace, name string }

func placedObjectOf(cluster string, ref v1alpha1.TemplateReference) placedObject {
	kind := ref.GroupVersionKind()
	return placedObject{cluster, kind.Group, kind.Kind, ref.Namespace, ref.Name}
}

func readPlaced(ctx context.Context, api client.Client, namespace string) (placedSet, error) {
	known := placedSet{objects: map[placedObject]bool{}}
	var placements v1alpha1.PlacementList
	if err := api.List(ctx, &placements, client.InNamespace(namespace)); err != nil {
		return known, fmt.Errorf("cannot list placements: %w. Use -n NAMESPACE to list only one namespace", err)
	}
	var more v1alpha1.PlacementSliceList
	unlisted := api.List(ctx, &more, client.InNamespace(v1alpha1.NamespaceSystem))
	for _, p := range placements.Items {
		placed := p.PlacedWith(more.Items)
		if unlisted != nil && len(placed) < int(p.Status.Templates) {
			return known, fmt.Errorf("cannot list all objects of placement %s/%s: %w. "+
				"The placement's status.leftBehind shows the objects that it has left in clusters",
				p.Namespace, p.Name, unlisted)
		}
		for _, share := range p.Status.Decisions {
			for _, t := range placed {
				known.objects[placedObjectOf(share.Cluster, t.TemplateReference)] = true
			}
		}
	}
	// Only operators may read these two. Without them the result has a few more entries.
	var tombstones v1alpha1.TombstoneList
	if err := api.List(ctx, &tombstones, client.InNamespace(v1alpha1.NamespaceSystem)); err != nil && !apierrors.IsForbidden(err) {
		return known, fmt.Errorf("cannot list the pending deletions (Tombstone objects): %w", err)
	}
	for _, t := range tombstones.Items {
		for _, cluster := range t.Spec.Clusters {
			known.objects[placedObjectOf(cluster, t.Spec.Object)] = true
		}
	}
	var system corev1.Namespace
	if err := api.Get(ctx, client.ObjectKey{Name: metav1.NamespaceSystem}, &system); err != nil && !apierrors.IsForbidden(err) {
		return known, fmt.Errorf("cannot read the ID with which this hub marks its objects: %w", err)
	}
	known.fleet = string(system.UID)
	return known, nil
}

// leftBehind returns the objects that no placement or tombstone refers to.
func (w placedSet) leftBehind(objects []unstructured.Unstructured) []leftObject {
	left := []leftObject{}
	for _, o := range objects {
		annotations, kind := o.GetAnnotations(), o.GroupVersionKind()
		cluster, fleet := annotations[v1alpha1.AnnotationCluster], annotations[v1alpha1.AnnotationFleet]
		ref := v1alpha1.TemplateReference{APIVersion: o.GetAPIVersion(), Kind: o.GetKind(), Namespace: o.GetNamespace(), Name: o.GetName()}
		// Kubernetes copies the labels of a Service to its Endpoints, but no annotation.
		if annotations[v1alpha1.AnnotationPlacement] == "" || metav1.GetControllerOf(&o) != nil || o.GetDeletionTimestamp() != nil ||
			w.fleet != "" && fleet != "" && fleet != w.fleet || w.objects[placedObjectOf(cluster, ref)] {
			continue
		}
		in := ""
		if ref.Namespace != "" {
			in = " -n " + ref.Namespace
		}
		left = append(left, leftObject{cluster, ref, annotations[v1alpha1.AnnotationPlacement],
			fmt.Sprintf("kubectl --context %s%s delete %s", cluster, in, v1alpha1.KubectlName(kind.Group, kind.Kind, ref.Name))})
	}
	slices.SortFunc(left, func(a, b leftObject) int {
		return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Object.Namespace, b.Object.Namespace),
			cmp.Compare(a.Object.Kind, b.Object.Kind), cmp.Compare(a.Object.Name, b.Object.Name))
	})
	return left
}

// labeledObjects returns the objects with Tripod's label in all clusters, and the resources that the caller may
// not list.
func labeledObjects(ctx context.Context, config *rest.Config, namespace string) (objects []unstructured.Unstructured, hidden []string, err error) {
	view := rest.CopyConfig(config)
	view.Host += "/fleet"
	disco, err := discovery.NewDiscoveryClientForConfig(view)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot create a client for the hub's view of all clusters: %w", err)
	}
	resources, err := disco.ServerPreferredResources()
	if err != nil {
		return nil, nil, fmt.Errorf("cannot discover the resource types in the hub's view of all clusters: %w", err)
	}
	reader, err := dynamic.NewForConfig(view)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot create a client for the hub's view of all clusters: %w", err)
	}
	listable := discovery.FilteredBy(discovery.SupportsAllVerbs{Verbs: []string{"list"}}, resources)
	kinds, err := discovery.GroupVersionResources(listable)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot discover the resource types in the hub's view of all clusters: %w", err)
	}
	for resource := range kinds {
		list, err := reader.Resource(resource).Namespace(namespace).List(ctx, metav1.ListOptions{LabelSelector: v1alpha1.LabelManagedBy})
		switch {
		case apierrors.IsForbidden(err):
			hidden = append(hidden, resource.Resource)
		case apierrors.IsNotFound(err): // cluster-scoped, or deleted meanwhile
		case err != nil:
			return nil, nil, fmt.Errorf("cannot list %s of all clusters: %w", resource.Resource, err)
		default:
			objects = append(objects, list.Items...)
		}
	}
	slices.Sort(hidden)
	return objects, hidden, nil
}
