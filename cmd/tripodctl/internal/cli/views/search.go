// Package views has the commands that list and search the objects of the hub and the fleet.
package views

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/search"
)

// searchFlag is a flag that becomes a parameter of the hub's search.
type searchFlag struct{ name, short, parameter, usage string }

var scopeFlags = []searchFlag{
	{"kind", "k", "kind", "kinds as kubectl names them, such as pods,deploy (default all)"},
	{"cluster", "", "cluster", "names of clusters"},
	{"region", "", "region", "names of regions"},
	{"center", "", "center", "names of centers"},
}

var objectFlags = []searchFlag{
	{"namespace", "n", "namespace", "names of namespaces (default all)"},
	{"name", "", "name", "names of objects"},
	{"selector", "l", "labelSelector", "label selector, such as app=ledger"},
	{"field-selector", "", "fieldSelector", "field selector with any path, such as spec.replicas=0"},
	{"image", "", "image", "part of an image's reference"},
	{"node", "", "node", "names of nodes"},
	{"owner", "", "owner", "show objects with this owner reference, given as NAME or Kind/NAME"},
	{"status", "", "status", "value of the STATUS column to match, such as CrashLoopBackOff or 0/*"},
	{"condition", "", "condition", "conditions that must all match, such as Ready=False"},
	{"older-than", "", "olderThan", "minimum age, such as 7d"},
	{"younger-than", "", "youngerThan", "maximum age, such as 10m"},
	{"sort", "", "sort", "name, namespace, cluster, kind, node, status or age; a leading - reverses the order"},
	{"group-by", "", "groupBy", "count by cluster, region, center, namespace, kind, node, image, owner, status or label:KEY"},
	{"limit", "", "limit", "objects to show, at most 1000 (default 100)"},
	{"offset", "", "offset", "number of objects to skip"},
	{"as-of", "", "asOf", "show objects as they were at this time, such as 2026-11-21T08:30:00+08:00, or 5m for five minutes ago"},
	{"changed-since", "", "from", "show what has changed from this time until now, or until --as-of"},
}

// parameterFlags declares flags, and returns a function that reads them as a query.
func parameterFlags(c *cobra.Command, lists ...[]searchFlag) func() url.Values {
	values := map[string]*[]string{}
	for _, list := range lists {
		for _, f := range list {
			values[f.parameter] = c.Flags().StringArrayP(f.name, f.short, nil, f.usage)
		}
	}
	return func() url.Values {
		query := url.Values{}
		for parameter, given := range values {
			if len(*given) > 0 {
				query[parameter] = *given
			}
		}
		return query
	}
}

func NewSearchCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	var count bool
	c := &cobra.Command{
		Use:   "search [WORD ...]",
		Short: "Find objects in all clusters, now or at an earlier time",
		Long: `Find objects in all clusters, now or at an earlier time.

Every word must occur in an object's name, namespace, labels, images, owner, node, address or
status. Flags accept comma-separated values, and * matches any text. The results include only
objects that you may list in the context "fleet". For a disconnected cluster, the command searches
its last known state and prints a warning.

With --as-of, the column NOW shows where an object of the same name is now.`,
		Example: `  tripodctl search ledger
  tripodctl search -k pods --condition Ready=False --group-by cluster,status
  tripodctl search -k deploy,sts --center north-1 --as-of 5m
  tripodctl search -n pay --changed-since 30m`,
	}
	parameters := parameterFlags(c, scopeFlags, objectFlags)
	completion.Flag(c.Flags(), "cluster", completion.Cluster)
	c.RunE = func(cmd *cobra.Command, approvals []string) error {
		query := parameters()
		if len(approvals) > 0 {
			query.Set("q", strings.Join(approvals, " "))
		}
		if count || query.Has("groupBy") && !query.Has("limit") {
			query.Set("limit", "0")
		}
		if query.Has("from") {
			return showDifference(cmd, conn, query, format)
		}
		var result search.Result
		if err := conn.GetView(cmd.Context(), search.Path, query, &result); err != nil {
			return err
		}
		warnAboutClusters(cmd, result.Clusters)
		switch {
		case format == "json":
			return output.JSON(cmd.OutOrStdout(), result)
		case count:
			_, err := fmt.Fprintln(cmd.OutOrStdout(), result.Total)
			return err
		}
		return printFound(cmd, result, query.Has("asOf"), format == "wide")
	}
	c.Flags().BoolVar(&count, "count", false, "print only how many objects are found")
	output.Flag(c, &format, "table", "wide", "json")
	return c
}

func warnAboutClusters(cmd *cobra.Command, clusters []search.Cluster) {
	for _, cluster := range clusters {
		if cluster.Reason != "" {
			fmt.Fprintf(cmd.ErrOrStderr(), "Warning: cluster %s: %s\n", cluster.Name, cluster.Reason)
		}
	}
}
