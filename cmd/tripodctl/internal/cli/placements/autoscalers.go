package placements

import (
	"fmt"
	"io"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// printAutoscalers prints each autoscaler's total with the template's bounds, and then its clusters.
func printAutoscalers(w io.Writer, autoscalers []v1alpha1.AutoscalerStatus) error {
	if len(autoscalers) == 0 {
		return nil
	}
	var rows [][]string
	for _, a := range autoscalers {
		total := v1alpha1.AutoscalerClusterStatus{Cluster: "(all)", ReplicaBounds: a.ReplicaBounds, Replicas: a.Replicas, ReadyReplicas: a.ReadyReplicas}
		for _, c := range append([]v1alpha1.AutoscalerClusterStatus{total}, a.Clusters...) {
			rows = append(rows, []string{a.Name, a.Target, c.Cluster, fmt.Sprint(c.MinReplicas), fmt.Sprint(c.MaxReplicas),
				fmt.Sprintf("%d/%d", c.ReadyReplicas, c.Replicas), string(c.Report)})
		}
	}
	fmt.Fprintln(w)
	return output.Table(w, []string{"AUTOSCALER", "TARGET", "CLUSTER", "MIN", "MAX", "READY", "REPORT"}, rows)
}
