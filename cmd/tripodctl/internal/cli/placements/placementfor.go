package placements

import (
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func NewPlacementForCommand(conn *hubconn.Connection) *cobra.Command {
	var file, namespace string
	var clusters v1alpha1.ClusterSelector
	c := &cobra.Command{
		Use:   "placement-for NAME -f FILE",
		Short: "Generate the Placements that deploy a set of manifests to clusters",
		Long: `Generate the Placements that deploy a set of manifests to clusters.

The command prints one Placement for each namespace in FILE, which selects that namespace's objects
by name. Cluster-scoped objects go into the Placement of the namespace with the most objects.
Nothing is changed.`,
		Example: "  helm template shop ./chart -n shop --include-crds | tripodctl placement-for shop -n shop -f - | kubectl --context hub apply -f -",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			api, err := conn.Client()
			if err != nil {
				return err
			}
			objects, err := readManifests(cmd, api, file, namespace)
			if err != nil {
				return err
			}
			selectors := selectorsByNamespace(objects, namespace)
			for _, home := range slices.Sorted(maps.Keys(selectors)) {
				text, err := yaml.Marshal(map[string]any{
					"apiVersion": v1alpha1.GroupVersion.String(), "kind": "Placement", "metadata": map[string]string{"namespace": home, "name": args[0]},
					"spec": map[string]any{"resources": selectors[home], "clusters": clusters},
				})
				if err != nil {
					return err
				}
				fmt.Fprintf(cmd.OutOrStdout(), "---\n%s", text)
			}
			return nil
		},
	}
	c.Flags().StringVarP(&file, "filename", "f", "", "manifests as YAML or JSON; - is standard input")
	c.Flags().StringVarP(&namespace, "namespace", "n", metav1.NamespaceDefault, "namespace for objects that do not specify one")
	c.Flags().StringSliceVar(&clusters.Names, "cluster", nil, "only these clusters")
	completion.Flag(c.Flags(), "cluster", completion.Cluster)
	c.Flags().StringSliceVar(&clusters.Regions, "region", nil, "only the clusters of these regions")
	_ = c.MarkFlagRequired("filename") // the flag exists
	return c
}

func selectorsByNamespace(objects []*unstructured.Unstructured, largest string) map[string][]v1alpha1.ResourceSelector {
	selectors := map[string][]v1alpha1.ResourceSelector{}
	for _, o := range objects {
		home := o.GetNamespace()
		if !v1alpha1.NeverPlaced(o.GroupVersionKind().GroupKind()) {
			selectors[home] = append(selectors[home], v1alpha1.ResourceSelector{APIVersion: o.GetAPIVersion(), Kind: o.GetKind(), Name: o.GetName()})
		}
		if home != "" && len(selectors[home]) > len(selectors[largest]) {
			largest = home
		}
	}
	if wide := selectors[""]; len(wide) > 0 {
		delete(selectors, "")
		selectors[largest] = append(wide, selectors[largest]...)
	}
	return selectors
}
