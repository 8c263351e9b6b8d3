package views

import (
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/duration"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/search"
)

func printFound(cmd *cobra.Command, result search.Result, past, wide bool) error {
	summary := fmt.Sprintf("%d found", result.Total)
	if past {
		summary += " as of " + result.At.Local().Format(time.RFC3339)
	}
	if shown := len(result.Items); shown > 0 && shown < result.Total {
		summary += fmt.Sprintf(", %d shown; use --limit and --offset to see more", shown)
	}
	defer fmt.Fprintln(cmd.ErrOrStderr(), summary)
	if len(result.Items) > 0 {
		if err := printHits(cmd.OutOrStdout(), result, past, wide); err != nil {
			return err
		}
	}
	for i, group := range result.Groups {
		if i > 0 || len(result.Items) > 0 {
			fmt.Fprintln(cmd.OutOrStdout())
		}
		var rows [][]string
		for _, count := range group.Values {
			rows = append(rows, []string{count.Value, fmt.Sprint(count.Count)})
		}
		if group.Others > 0 {
			rows = append(rows, []string{"(others)", fmt.Sprint(group.Others)})
		}
		if err := output.Table(cmd.OutOrStdout(), []string{strings.ToUpper(group.By), "COUNT"}, output.PlainRows(rows)); err != nil {
			return err
		}
	}
	return nil
}

func printHits(w io.Writer, result search.Result, past, wide bool) error {
	header := []string{"CLUSTER", "NAMESPACE", "KIND", "NAME", "STATUS", "AGE"}
	if wide {
		header = append(header, "NODE", "OWNER", "IMAGES")
	}
	if past {
		header = append(header, "NOW")
	}
	var rows [][]string
	for _, hit := range result.Items {
		row := []string{hit.Cluster, hit.Namespace, hit.Kind, hit.Name, hit.Status, ""}
		if !hit.Created.IsZero() {
			row[len(row)-1] = duration.HumanDuration(result.At.Sub(hit.Created))
		}
		if wide {
			row = append(row, hit.Node, strings.Join(hit.Owners, ","), strings.Join(hit.Images, ","))
		}
		if past {
			row = append(row, currentLocations(hit.Now))
		}
		rows = append(rows, row)
	}
	return output.Table(w, header, output.PlainRows(rows))
}

// currentLocations omits the status from a disconnected cluster, because it may be stale.
func currentLocations(namesakes []search.Namesake) string {
	if len(namesakes) == 0 {
		return "nowhere"
	}
	var places []string
	for _, n := range namesakes {
		switch {
		case n.AgeSeconds > 0:
			places = append(places, fmt.Sprintf("%s (disconnected for %s)", n.Cluster, duration.HumanDuration(time.Duration(n.AgeSeconds*float64(time.Second)))))
		case n.Status != "":
			places = append(places, fmt.Sprintf("%s (%s)", n.Cluster, n.Status))
		default:
			places = append(places, n.Cluster)
		}
	}
	return strings.Join(places, ", ")
}

func showDifference(cmd *cobra.Command, conn *hubconn.Connection, query url.Values, format string) error {
	if query.Has("sort") || query.Has("groupBy") {
		return fmt.Errorf("--changed-since cannot be combined with --sort or --group-by")
	}
	if query.Has("asOf") {
		query["to"] = query["asOf"]
		query.Del("asOf")
	}
	var d search.Difference
	if err := conn.GetView(cmd.Context(), search.DifferencePath, query, &d); err != nil {
		return err
	}
	warnAboutClusters(cmd, d.Clusters)
	total := d.Added + d.Removed + d.Changed
	if format == "json" {
		return output.JSON(cmd.OutOrStdout(), d)
	}
	defer fmt.Fprintf(cmd.ErrOrStderr(), "%d added, %d removed, %d changed from %s to %s; %d shown\n",
		d.Added, d.Removed, d.Changed, d.From.Local().Format(time.RFC3339), d.To.Local().Format(time.RFC3339), len(d.Items))
	if query.Get("limit") == "0" {
		_, err := fmt.Fprintln(cmd.OutOrStdout(), total)
		return err
	}
	var rows [][]string
	for _, change := range d.Items {
		hit, status := change.After, ""
		if hit == nil {
			hit = change.Before
		}
		if status = hit.Status; change.Before != nil && change.Before.Status != status {
			status = change.Before.Status + " -> " + status
		}
		rows = append(rows, []string{change.Change, hit.Cluster, hit.Namespace, hit.Kind, hit.Name, status, strings.Join(change.Fields, ",")})
	}
	if len(rows) == 0 {
		return nil
	}
	return output.Table(cmd.OutOrStdout(), []string{"CHANGE", "CLUSTER", "NAMESPACE", "KIND", "NAME", "STATUS", "FIELDS"}, output.PlainRows(rows))
}
