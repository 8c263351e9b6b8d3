// Package protection has the commands that put a database under protection and remove Tripod again.
package protection

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/cnpgprotect"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/takeover"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const protectHelp = `Take over a running PostgreSQL, MySQL or MariaDB StatefulSet, and add standbys in other clusters.
The argument may also name a CloudNativePG Cluster, which stays under its operator and is not restarted.

Without --yes, the command inspects the database and prints either the unmet requirements or the
planned steps. With --yes, it performs the steps, which restart the database once. If the command
is interrupted, run it again.

The database's Services are converted to connect to the primary from every cluster. Workloads that
use them get stopped copies in the other clusters, and move with the primary. To add both to a
database that was taken over earlier, run the command again; it does not restart the database.

An HAProxy behind the Services closes the clients' connections to a former primary. The command
refuses if that would change the effect of address rules or NetworkPolicies; see --proxy.

The other clusters reach each replica through a node port or a load balancer. The command refuses
if that would admit clients that cannot connect today; see --allow-from.

Replication is not a backup. --archive adds continuous archiving, also to a database that was taken
over earlier. See docs/archiving.md.

If the database does not start after the restart, or you interrupt the restart, the command rolls
back to the original StatefulSet. --rollback abandons an unfinished takeover.

-o yaml only prints the manifests for the hub, for use with kubectl or Git. Applying them does not
affect the running database. Run the command with --yes afterwards to complete the takeover.
For a database that is already protected, -o yaml prints its current manifests without the Secrets.

To undo a completed takeover, use "tripodctl remove protection".`

func NewProtectCommand(conn *hubconn.Connection) *cobra.Command {
	var r takeover.Request
	var confirmed, convert bool
	var output string
	var limit time.Duration
	var stores []string
	c := &cobra.Command{
		Use:     "protect NAMESPACE/STATEFULSET --cluster CLUSTER [--to CLUSTER]",
		Short:   "Take over a running database's StatefulSet, and add standbys in other clusters",
		Long:    protectHelp,
		Example: "  tripodctl protect shop/postgres --cluster north-1 --to north-2,south-1 --host db.shop.example.test",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Set.Namespace, r.Set.Name, _ = strings.Cut(args[0], "/")
			if r.Set.Namespace == "" || r.Set.Name == "" {
				return fmt.Errorf("the argument %q does not have the form NAMESPACE/STATEFULSET. "+
					"Run `kubectl --context fleet get statefulsets -A` to list them", args[0])
			}
			if err := checkOutputFlag(output, confirmed); err != nil {
				return err
			}
			if cmd.Flags().Changed("timeout") && !cmd.Flags().Changed("restart-timeout") {
				r.RestartTimeout = limit
			}
			r.KeepServices, r.RequireServices = !convert, convert && cmd.Flags().Changed("convert-services")
			hub, err := conn.SingleMemberConfig(cmd.Context())
			if err != nil {
				return err
			}
			options := cnpgprotect.Options{Request: r, Confirmed: confirmed, Manifests: output != "", Timeout: limit}
			if found, err := cnpgprotect.Run(cmd, hub, options); found || err != nil {
				return err
			}
			return protectStatefulSet(cmd, hub, options, stores)
		},
	}
	fs := c.Flags()
	addTakeoverFlags(fs, &r)
	addNetworkFlags(fs, &r)
	fs.BoolVar(&convert, "convert-services", true,
		"make the database's Services connect to the primary from every cluster; "+
			"pass this flag explicitly to fail instead of skipping a Service that cannot be converted")
	fs.StringSliceVar(&stores, "archive", nil, "archive the database continuously to these stores, for point-in-time restores; "+
		"each is the name of a Secret in the hub")
	fs.StringVarP(&output, "output", "o", "", "set to yaml to print the manifests for the hub without applying them")
	fs.BoolVar(&confirmed, "yes", false, "perform the steps; without this flag they are only printed")
	fs.DurationVar(&limit, "timeout", 5*time.Minute, "timeout for each step")
	_ = c.MarkFlagRequired("cluster") // the flag exists
	return c
}

func protectStatefulSet(cmd *cobra.Command, hub *rest.Config, o cnpgprotect.Options, stores []string) error {
	ctx, out, r := cmd.Context(), cmd.OutOrStdout(), o.Request
	if in, ok := cmd.InOrStdin().(*os.File); ok && term.IsTerminal(int(in.Fd())) {
		r.Terminal = &takeover.Terminal{In: in, Out: cmd.ErrOrStderr()}
	}
	var archive *archivePlan
	if cmd.Flags().Changed("archive") && !r.Rollback {
		api, err := procedure.NewClient(hub)
		if err == nil {
			archive, err = planArchive(ctx, api, r.Set, stores)
		}
		if err != nil {
			return fmt.Errorf("%s cannot be archived, and nothing was changed: %w", r.Set, err)
		}
		r.FinalSteps = archive.addSteps
	}
	t, err := takeover.Prepare(ctx, hub, r)
	switch {
	case err != nil:
		return err
	case o.Confirmed:
		return t.Run(ctx, out, max(o.Timeout, r.RestartTimeout))
	case !o.Manifests:
		t.Steps().Print(out)
		return nil
	case t.Protected():
		err = t.Export(ctx, out)
	default:
		t.Steps().Print(cmd.ErrOrStderr())
		err = t.PrintManifests(out)
	}
	if err != nil || archive == nil {
		return err
	}
	return archive.printManifest(out)
}

func checkOutputFlag(output string, confirmed bool) error {
	switch {
	case output != "" && output != "yaml":
		return fmt.Errorf("-o %s is invalid, because -o accepts only yaml", output)
	case output != "" && confirmed:
		return fmt.Errorf("-o %s only prints the manifests, so it cannot be combined with --yes", output)
	}
	return nil
}

func addTakeoverFlags(fs *pflag.FlagSet, r *takeover.Request) {
	fs.StringVar(&r.Cluster, "cluster", "", "the cluster in which the database runs")
	fs.StringSliceVar(&r.To, "to", nil, "the clusters that get a standby: synchronous in the same region, asynchronous in another (default: prompt)")
	fs.StringVar((*string)(&r.Protection), "protection", string(v1alpha1.ZeroLoss), "the replication mode: ZeroLoss, MaxAvailability or Asynchronous")
	fs.StringVar(&r.Host, "host", "", "the DNS name that points clients to the primary, in one of the hub's DNS zones")
	fs.StringVar(&r.TLSSecret, "tls-secret", "", `a Secret with the tls.crt and tls.key for clients, or "none" for a self-signed certificate`)
	fs.StringVar(&r.GuardImage, "guard-image", "", "the image of tripod-guard, which runs the database (default: from the same registry as the agent's image)")
	fs.BoolVar(&r.RunAsRoot, "run-as-root", false, "run tripod-guard as root, and only the database as its own user "+
		"(default: only if the volumes require it)")
	fs.StringVar(&r.Data, "pgdata", "", "PostgreSQL's data directory, if the container's environment does not set it")
	fs.StringVar(&r.Image, "image", "", "the database image for every replica (default: the running image, pinned by its digest)")
	fs.DurationVar(&r.RestartTimeout, "restart-timeout", 2*time.Minute,
		"roll back if the database takes longer than this to restart; an explicit --timeout replaces the default")
	fs.DurationVar(&r.RTO, "rto", 30*time.Second, "the application's recovery time objective; 0 declares none")
	fs.DurationVar(&r.RPO, "rpo", time.Minute, "the application's recovery point objective; applies only if all standbys are asynchronous")
	fs.StringSliceVar(&r.Workloads, "standby-workloads", nil, "the client workloads that fail over with the database: auto, all, none, "+
		"or names such as deployment/api. The default, auto, selects the workloads that need no extra setup")
	fs.StringVar(&r.URL, "url", "", "a URL of the application that responds only if the application can use the database; "+
		"its host then follows the primary, and runs and reports measure the application there")
	fs.StringVar(&r.Proxy, "proxy", takeover.ProxyAuto, "the proxy behind the Services, which closes connections to a former primary: per-node, shared, none, "+
		"or auto, which chooses by the clusters' sizes and versions and leaves Services that are already converted as they are")
	fs.StringVar(&r.ProxyImage, "proxy-image", "", "the proxy's HAProxy image, for clusters that cannot pull "+v1alpha1.DefaultProxyImage)
	fs.BoolVar(&r.Rollback, "rollback", false, "undo an unfinished run of this command, and restore the original StatefulSet")
}

func addNetworkFlags(fs *pflag.FlagSet, r *takeover.Request) {
	fs.StringVar(&r.ReplicaService, "replica-service", takeover.ReplicaNodePort, "how the other clusters reach each replica: node-port or load-balancer")
	fs.Int32Var(&r.Port, "port", 30432, "the port of every replica, on its nodes or its load balancer")
	fs.StringToStringVar(&r.Addresses, "address", nil,
		"the address of a cluster's replica, as CLUSTER=IP; if omitted, the IP address of the load balancer or of one node is used")
	fs.StringToStringVar(&r.LoadBalancerAnnotations, "load-balancer-annotations", nil,
		"annotations of the replicas' LoadBalancer Services, as KEY=VALUE, for example to request an internal load balancer")
	fs.StringSliceVar(&r.AllowFrom, "allow-from", nil, "the networks that may connect to the replicas, as CIDRs; "+
		"they must include the addresses from which the clusters connect to each other")
	fs.BoolVar(&r.NodePortFirewalled, "node-port-firewalled", false,
		"confirm that a firewall lets only the clusters' nodes or load balancers reach the replicas' node ports")
	fs.BoolVar(&r.AllowAllPods, "allow-all-pods", false,
		"accept that pods with unrestricted egress can bypass the database's NetworkPolicies through another cluster's replica")
}
