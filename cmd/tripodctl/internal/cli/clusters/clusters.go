// Package clusters has the commands that join, list and hold member clusters.
package clusters

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/watch"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func NewCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:   "clusters",
		Short: "List the clusters and their connection to the hub",
		Example: `  tripodctl clusters
  tripodctl clusters -o wide --watch`,
		Args: cobra.NoArgs,
		RunE: conn.WithAPI(func(cmd *cobra.Command, api hubconn.API, _ []string) error {
			all, err := listClusters(cmd.Context(), api)
			if err != nil {
				return err
			}
			if format == "json" {
				return output.JSON(cmd.OutOrStdout(), all)
			}
			if len(all) == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), "no clusters found. To join a cluster, run: "+
					"tripodctl agent-manifest NAME --region REGION --center DATA_CENTER | kubectl apply -f -")
				return nil
			}
			if err := printClusters(cmd, all, format == "wide"); err != nil {
				return err
			}
			noteAgentNetwork(cmd.ErrOrStderr(), all)
			for _, cl := range all {
				if !meta.IsStatusConditionTrue(cl.Status.Conditions, v1alpha1.ConditionReady) {
					return exit.ErrNotReady
				}
			}
			return nil
		}),
	}
	output.WatchedListFlags(c, &format, func(ctx context.Context, _ []string) (watch.Interface, error) {
		return conn.Watch(ctx, &v1alpha1.ClusterList{})
	}, "table", "wide", "json")
	return c
}

func listClusters(ctx context.Context, api hubconn.API) ([]v1alpha1.Cluster, error) {
	all, err := hubconn.AllPages[v1alpha1.Cluster](func(token string) ([]*hubv1.Cluster, string, error) {
		page, err := api.ListClusters(ctx, &hubv1.ListClustersRequest{PageToken: token, View: hubv1.View_FULL})
		return page.GetClusters(), page.GetNextPageToken(), err
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list clusters: %w", err)
	}
	return all, nil
}

func printClusters(cmd *cobra.Command, clusters []v1alpha1.Cluster, wide bool) error {
	header := []string{"NAME", "REGION", "CENTER", "READY", "LEASED", "VERSION", "NODES", "AGE"}
	if wide {
		header = append(header, "HEARD-BY", "CPU-REQUESTED", "MEMORY-REQUESTED")
	}
	var rows [][]string
	for _, cl := range clusters {
		row := []string{
			cl.Name, cl.Spec.Region, cl.Spec.Center,
			output.Condition(cl.Status.Conditions, v1alpha1.ConditionReady),
			output.Condition(cl.Status.Conditions, v1alpha1.ConditionLeased),
		}
		k := cl.Status.Kubernetes
		if k == nil {
			k = &v1alpha1.KubernetesStatus{}
		}
		row = append(row, k.Version, fmt.Sprintf("%d/%d", k.ReadyNodes, k.Nodes), output.Age(cl.CreationTimestamp.Time))
		if wide {
			row = append(row, connectedMembers(cl),
				k.Requested.CPU.String()+" of "+k.Allocatable.CPU.String(),
				output.Bytes(k.Requested.Memory)+" of "+output.Bytes(k.Allocatable.Memory))
		}
		rows = append(rows, row)
	}
	return output.Table(cmd.OutOrStdout(), header, rows)
}

func connectedMembers(cl v1alpha1.Cluster) string {
	var members []string
	for _, v := range cl.Status.Vantages {
		if v.Connected {
			members = append(members, v.Member)
		}
	}
	return strings.Join(members, ",")
}
