package restores

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive/restore"
)

// locator finds existing restores.
type locator struct {
	conn    *hubconn.Connection
	cluster string
	direct  bool
}

// located is a restore with its cluster.
type located struct {
	cluster restore.Cluster
	record  restore.Record
}

func newLocator(c *cobra.Command, conn *hubconn.Connection) *locator {
	l := &locator{conn: conn}
	l.addClusterFlag(c)
	c.Flags().BoolVar(&l.direct, "direct", false, "look in the cluster of --context, without the hub")
	c.MarkFlagsMutuallyExclusive("cluster", "direct")
	return l
}

func (l *locator) addClusterFlag(c *cobra.Command) {
	c.Flags().StringVar(&l.cluster, "cluster", "", "look only in this cluster (default: the clusters of the namespace's Datasets)")
	completion.Flag(c.Flags(), "cluster", completion.Cluster)
}

func (l *locator) clusters(cmd *cobra.Command, namespace string) (clusters []restore.Cluster, _ error) {
	if l.direct {
		cluster, err := direct(cmd, l.conn)
		return []restore.Cluster{cluster}, err
	}
	names := []string{l.cluster}
	if l.cluster == "" {
		var datasets v1alpha1.DatasetList
		hub, err := l.conn.Client()
		if err == nil {
			err = hub.List(cmd.Context(), &datasets, client.InNamespace(namespace))
		}
		if err != nil {
			return nil, fmt.Errorf("cannot list the Datasets of namespace %s: %w", namespace, err)
		}
		names = nil
		for _, dataset := range datasets.Items {
			for _, member := range dataset.Spec.Members {
				names = append(names, member.Cluster)
			}
		}
		slices.Sort(names)
	}
	for _, name := range slices.Compact(names) {
		cluster, err := viaGateway(l.conn, name)
		if err != nil {
			return nil, err
		}
		clusters = append(clusters, cluster)
	}
	return clusters, nil
}

// all returns the restores of the clusters that answer, together with the errors of the others.
func (l *locator) all(cmd *cobra.Command, namespace string) (all []located, _ error) {
	clusters, err := l.clusters(cmd, namespace)
	if err != nil {
		return nil, err
	}
	records, failures := make([][]restore.Record, len(clusters)), make([]error, len(clusters))
	var work sync.WaitGroup
	for i, cluster := range clusters {
		work.Go(func() { records[i], failures[i] = cluster.Restores(cmd.Context(), namespace) })
	}
	work.Wait()
	for i, cluster := range clusters {
		for _, record := range records[i] {
			all = append(all, located{cluster, record})
		}
	}
	return all, errors.Join(failures...)
}

func (l *locator) one(cmd *cobra.Command, argument string) (located, error) {
	name, err := parseName(argument)
	if err != nil {
		return located{}, err
	}
	all, err := l.all(cmd, name.Namespace)
	switch all = slices.DeleteFunc(all, func(l located) bool { return l.record.Name != name.Name }); len(all) {
	case 0:
		return located{}, cmp.Or(err, fmt.Errorf("there is no restore %s. Run `tripodctl restore list %s`, or name its cluster with --cluster",
			name, name.Namespace))
	case 1:
		return all[0], nil
	}
	return located{}, fmt.Errorf("the clusters %s and %s both have a restore %s. Choose one with --cluster", all[0].cluster.Name, all[1].cluster.Name, name)
}

func newListCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{Use: "list NAMESPACE", Short: "List the restored databases of a namespace", Args: cobra.ExactArgs(1),
		Example: "  tripodctl restore list pay"}
	l := newLocator(c, conn)
	output.Flag(c, &format, "table", "json")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		all, err := l.all(cmd, args[0])
		if err != nil && len(all) == 0 {
			return err
		}
		summaries, rows := []summary{}, [][]string{}
		for _, found := range all {
			r := found.record
			status, failure := found.cluster.Observe(cmd.Context(), r)
			summaries, err = append(summaries, summary{found.cluster.Name, r, status}), errors.Join(err, failure)
			rows = append(rows, []string{r.Namespace + "/" + r.Name, found.cluster.Name, r.Archive.Dataset, cmp.Or(describeTarget(r.Target), string(r.Purpose)),
				r.Store, string(status.Phase), output.Age(r.CreatedAt), status.Message})
		}
		if format == "json" {
			return errors.Join(output.JSON(cmd.OutOrStdout(), summaries), err)
		}
		header := []string{"RESTORE", "CLUSTER", "DATASET", "TARGET", "STORE", "PHASE", "AGE", "MESSAGE"}
		return errors.Join(output.Table(cmd.OutOrStdout(), header, output.PlainRows(rows)), err)
	}
	return c
}

func newWaitCommand(conn *hubconn.Connection) *cobra.Command {
	var f follower
	c := &cobra.Command{Use: "wait NAMESPACE/RESTORE", Short: "Follow a restore until its database accepts connections", Args: cobra.ExactArgs(1),
		Example: "  tripodctl restore wait pay/restore-ledger-db-5f3c9a1e"}
	l := newLocator(c, conn)
	c.Flags().DurationVar(&f.timeout, "timeout", 0, "stop waiting after this time, such as 10m; the restore continues (default: no limit)")
	output.Flag(c, &f.format, "text", "json")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		found, err := l.one(cmd, args[0])
		if err != nil {
			return err
		}
		f.cmd, f.direct = cmd, l.direct
		return f.follow(found.cluster, found.record)
	}
	return c
}

func newDeleteCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{Use: "delete NAMESPACE/RESTORE", Short: "Delete a restored database with its volume", Args: cobra.ExactArgs(1),
		Example: "  tripodctl restore delete pay/restore-ledger-db-5f3c9a1e"}
	l := newLocator(c, conn)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		found, err := l.one(cmd, args[0])
		if err != nil {
			return err
		}
		r := found.record
		kept, err := found.cluster.Remove(cmd.Context(), r)
		if kept != "" {
			fmt.Fprintf(cmd.OutOrStdout(), "The claim is kept, because %s. If nothing needs its data, run:\n  kubectl --context %s -n %s delete pvc %s\n",
				kept, found.cluster.Name, r.Namespace, r.Name)
		}
		if err == nil {
			fmt.Fprintf(cmd.OutOrStdout(), "Restore %s/%s is deleted from cluster %s.\n", r.Namespace, r.Name, found.cluster.Name)
		}
		return err
	}
	return c
}
