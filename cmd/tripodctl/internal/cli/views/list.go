package views

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/kinds"
)

func NewListCommand(conn *hubconn.Connection) *cobra.Command {
	var namespace, selector, format string
	resources := kinds.Resources(func(kinds.Kind) bool { return true })
	c := &cobra.Command{
		Use:       "list KIND",
		Short:     "List the objects of one of Tripod's kinds",
		Long:      "List the objects of one of Tripod's kinds, with the columns of kubectl get.\n\nKinds: " + strings.Join(resources, ", "),
		Example:   "  tripodctl list datasets -n pay",
		Args:      cobra.ExactArgs(1),
		ValidArgs: resources,
		RunE: func(cmd *cobra.Command, args []string) error {
			kind, err := findKind(args[0])
			if err != nil {
				return err
			}
			config, err := conn.RESTConfig()
			if err != nil {
				return err
			}
			hub, err := kubernetes.NewForConfig(config)
			if err != nil {
				return err
			}
			accept := "application/json"
			if format != "json" {
				accept += ";as=Table;v=v1;g=meta.k8s.io"
			}
			result := hub.RESTClient().Get().AbsPath("/apis", v1alpha1.GroupVersion.String()).
				NamespaceIfScoped(namespace, kind.Namespaced && namespace != "").Resource(kind.Resource).Param("labelSelector", selector).
				SetHeader("Accept", accept).Do(cmd.Context())
			body, err := result.Raw()
			if err != nil {
				return result.Error()
			}
			if format == "json" {
				return printServerList(cmd, body)
			}
			return printServerTable(cmd.OutOrStdout(), body, kind.Namespaced && namespace == "", format == "wide")
		},
	}
	c.Flags().StringVarP(&namespace, "namespace", "n", "", "only this namespace (default: all)")
	c.Flags().StringVarP(&selector, "selector", "l", "", "only objects with these labels")
	output.WatchedListFlags(c, &format, func(ctx context.Context, args []string) (watch.Interface, error) {
		return watchKind(ctx, conn, args[0], namespace, selector)
	}, "table", "wide", "json")
	return c
}

func findKind(name string) (kinds.Kind, error) {
	i := slices.IndexFunc(kinds.Table, func(k kinds.Kind) bool {
		return strings.EqualFold(k.Resource, name) || strings.EqualFold(k.Name(), name)
	})
	if i < 0 {
		resources := kinds.Resources(func(kinds.Kind) bool { return true })
		return kinds.Kind{}, fmt.Errorf("there is no kind %q in Tripod's API: use one of %s", name, strings.Join(resources, ", "))
	}
	return kinds.Table[i], nil
}

func watchKind(ctx context.Context, conn *hubconn.Connection, name, namespace, selector string) (watch.Interface, error) {
	kind, err := findKind(name)
	if err != nil {
		return nil, err
	}
	selected, err := labels.Parse(selector)
	if err != nil {
		return nil, err
	}
	list, ok := kind.List.DeepCopyObject().(client.ObjectList)
	if !ok {
		return nil, fmt.Errorf("this kind cannot be watched because of a bug in tripodctl. Report the bug with your command line")
	}
	return conn.Watch(ctx, list, &client.ListOptions{Namespace: namespace, LabelSelector: selected})
}

// printServerList omits the list's resourceVersion under --watch, because every write to the hub changes it.
func printServerList(cmd *cobra.Command, body []byte) error {
	if cmd.Flag("watch").Value.String() != "true" {
		return output.JSON(cmd.OutOrStdout(), json.RawMessage(body))
	}
	var list unstructured.UnstructuredList
	if err := list.UnmarshalJSON(body); err != nil {
		return fmt.Errorf("cannot read the hub's list: %w", err)
	}
	list.SetResourceVersion("")
	return output.JSON(cmd.OutOrStdout(), &list)
}

func printServerTable(w io.Writer, body []byte, withNamespace, wide bool) error {
	var table metav1.Table
	if err := json.Unmarshal(body, &table); err != nil {
		return fmt.Errorf("cannot read the hub's table: %w", err)
	}
	line := func(namespace string, cell func(column int) string) (cells []string) {
		if withNamespace {
			cells = append(cells, namespace)
		}
		for i, column := range table.ColumnDefinitions {
			if wide || column.Priority == 0 {
				cells = append(cells, cell(i))
			}
		}
		return cells
	}
	var rows [][]string
	for _, row := range table.Rows {
		var object metav1.PartialObjectMetadata
		if err := json.Unmarshal(row.Object.Raw, &object); err != nil {
			return fmt.Errorf("cannot read a row of the hub's table: %w", err)
		}
		rows = append(rows, line(object.Namespace, func(i int) string {
			if i >= len(row.Cells) || row.Cells[i] == nil {
				return ""
			}
			return output.OneLine(fmt.Sprint(row.Cells[i]))
		}))
	}
	return output.Table(w, line("NAMESPACE", func(i int) string { return strings.ToUpper(table.ColumnDefinitions[i].Name) }), rows)
}
