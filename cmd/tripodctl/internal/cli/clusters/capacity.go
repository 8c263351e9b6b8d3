package clusters

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
)

type capacityRow struct {
	Cluster string `json:"cluster"`
	v1alpha1.LossCapacity
}

// NewCapacityCommand returns the command that shows the capacity verdicts of all clusters.
func NewCapacityCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:   "capacity",
		Short: "Show whether the pods would fit after each outage",
		Example: `  tripodctl capacity
  tripodctl capacity -o json`,
		Args: cobra.NoArgs,
		RunE: conn.WithAPI(func(cmd *cobra.Command, api hubconn.API, _ []string) error {
			all, err := listClusters(cmd.Context(), api)
			if err != nil {
				return err
			}
			results := []capacityRow{}
			for _, cluster := range all {
				for _, result := range cmp.Or(cluster.Status.Capacity, &v1alpha1.CapacityStatus{}).Losses {
					results = append(results, capacityRow{cluster.Name, result})
				}
			}
			slices.SortStableFunc(results, func(a, b capacityRow) int { return b.Verdict.Severity() - a.Verdict.Severity() })
			err = printCapacity(cmd, results, format)
			if len(results) > 0 && results[0].Verdict != v1alpha1.CapacityFits {
				return cmp.Or(err, exit.ErrNotReady)
			}
			return err
		}),
	}
	output.Flag(c, &format, "table", "json")
	return c
}

func printCapacity(cmd *cobra.Command, results []capacityRow, format string) error {
	if format == "json" {
		return output.JSON(cmd.OutOrStdout(), results)
	}
	if len(results) == 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), "the hub has found no outage that would start additional pods in another cluster")
		return nil
	}
	header := []string{"CLUSTER", "LOSS", "PODS", "VERDICT", "MESSAGE"}
	if slices.ContainsFunc(results, func(r capacityRow) bool { return r.Freed != nil }) {
		header = append(header, "FREED")
	}
	var rows [][]string
	for _, r := range results {
		pods := fmt.Sprint(r.Pods)
		if r.Verdict == v1alpha1.CapacityUnknown {
			pods = ""
		}
		rows = append(rows, []string{r.Cluster, r.Loss, pods, string(r.Verdict), r.Message, describeFreed(r.Freed)}[:len(header)])
	}
	return output.Table(cmd.OutOrStdout(), header, rows)
}

func describeFreed(f *v1alpha1.FreedCapacity) string {
	if f == nil {
		return ""
	}
	return fmt.Sprintf("pods=%d,cpu=%s,memory=%s", f.Pods, &f.Requests.CPU, &f.Requests.Memory)
}
