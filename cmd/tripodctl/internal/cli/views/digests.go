package views

import (
	"context"
	"fmt"
	"net/url"
	"slices"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/tools/pager"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/search"
	"tripod.dev/tripod/internal/exit"
	"tripod.dev/tripod/syncer"
)

// verifyTries is how many times a kind is compared if it changes while it is listed.
const verifyTries = 3

func NewDigestsCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	var verify bool
	c := &cobra.Command{
		Use:   "digests",
		Short: "Check that the hub's search cache matches the clusters",
		Long: `Check that the hub's search cache matches the clusters.

A digest is a hash of the names and resourceVersions of all objects of one kind in one cluster.
Agents send their digests with every change, and STATE shows whether the hub member's digest matches.
With --verify, tripodctl does not rely on the agents. It lists each kind in the cluster through the
gateway, and computes the digest locally.

Exit code 2 means that a digest differs or could not be compared.`,
		Example: "  tripodctl digests --cluster north-1\n  tripodctl digests -k pods,deploy --verify",
		Args:    cobra.NoArgs,
	}
	parameters := parameterFlags(c, scopeFlags)
	completion.Flag(c.Flags(), "cluster", completion.Cluster)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		var digests search.Digests
		if err := conn.GetView(cmd.Context(), search.DigestsPath, parameters(), &digests); err != nil {
			return err
		}
		if len(digests.Items) == 0 {
			return fmt.Errorf("nothing was checked, because no cached cluster objects are visible to you. " +
				"Check that you have the RBAC permissions to get the Cluster and to list the resource in all namespaces")
		}
		var rows [][]string
		for i := range digests.Items {
			d := &digests.Items[i]
			if verify && d.AgeSeconds == 0 {
				if err := verifyDigest(cmd.Context(), conn, d); err != nil {
					d.State = search.Unproven
					fmt.Fprintf(cmd.ErrOrStderr(), "Warning: could not check resource %s of cluster %s: %v\n", d.Resource, d.Cluster, err)
				}
			}
			rows = append(rows, []string{d.Cluster, d.APIVersion, d.Resource, fmt.Sprint(d.Objects), fmt.Sprintf("%.16s", d.Digest), d.State})
		}
		var err error
		if format == "json" {
			err = output.JSON(cmd.OutOrStdout(), digests)
		} else {
			err = output.Table(cmd.OutOrStdout(), []string{"CLUSTER", "APIVERSION", "RESOURCE", "OBJECTS", "DIGEST", "STATE"}, output.PlainRows(rows))
		}
		if err == nil && slices.ContainsFunc(digests.Items, func(d search.Digest) bool { return d.State != search.Equal }) {
			return exit.ErrNotReady
		}
		return err
	}
	c.Flags().BoolVar(&verify, "verify", false, "list the objects in the clusters, instead of trusting the agents' digests")
	output.Flag(c, &format, "table", "json")
	return c
}

// verifyDigest sets d's state from the cluster's own list. The view must have had the same digest before
// or after the list.
func verifyDigest(ctx context.Context, c *hubconn.Connection, d *search.Digest) error {
	version, err := schema.ParseGroupVersion(d.APIVersion)
	if err != nil {
		return err
	}
	for range verifyTries {
		before := d.Digest
		listed, err := digestInCluster(ctx, c, d.Cluster, version.WithResource(d.Resource))
		if err != nil {
			return err
		}
		if listed == before {
			d.State = search.Equal
			return nil
		}
		var again search.Digests
		if err := c.GetView(ctx, search.DigestsPath, url.Values{"cluster": {d.Cluster}, "kind": {d.Resource + "." + version.Group}}, &again); err != nil {
			return err
		}
		if len(again.Items) == 1 {
			*d = again.Items[0]
		}
		switch d.Digest {
		case listed:
			d.State = search.Equal
			return nil
		case before:
			d.State = search.Differs
		default:
			d.State = search.Unproven // the kind changes faster than it is listed
		}
	}
	return nil
}

func digestInCluster(ctx context.Context, c *hubconn.Connection, cluster string, resource schema.GroupVersionResource) (string, error) {
	config, err := c.RESTConfig()
	if err != nil {
		return "", err
	}
	config.Host += "/clusters/" + cluster
	api, err := metadata.NewForConfig(config)
	if err != nil {
		return "", fmt.Errorf("cannot create a client for the cluster's API: %w", err)
	}
	var digest syncer.Digest
	pages := pager.New(func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
		return api.Resource(resource).List(ctx, options)
	})
	err = pages.EachListItem(ctx, metav1.ListOptions{}, func(item runtime.Object) error {
		o := item.(metav1.Object)
		digest.Toggle(syncer.Key{Namespace: o.GetNamespace(), Name: o.GetName()}, o.GetResourceVersion())
		return nil
	})
	return digest.String(), err
}
