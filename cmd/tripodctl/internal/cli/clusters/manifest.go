package clusters

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/deploy/agent"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const manifestHelp = `Print the manifest that installs the agent in a cluster. Pipe it to kubectl apply -f -.

The manifest contains a new single-use join token for this cluster name, and the
addresses of all hub members. Keep it secret.

Your nodes must be able to pull the agent's image. A release includes the image as an
archive, and "make images" builds one. Set your registry with --registry.

The hub stores the values that you set with flags or --values. For a cluster that has
already joined, --upgrade prints this version's manifest without a token. It uses the
stored values, and any values that you set now override them.

Databases keep accepting writes while the hub is down only if the agents reach each
other. By default the manifest exposes the agent on a node port, and the agent reports
its addresses to the hub. If the other clusters cannot reach the nodes, give
--agent-address HOST:PORT. The Service is then a node port if PORT is 30000 to 32767,
and a load balancer otherwise. Point HOST at it, and allow the other clusters' traffic.

The agent never gets cluster-admin. It can always read the cluster, and gets one more
role for each feature:

  datasets      manages the certificates of databases
  volumes       moves replicated volumes and stops their workloads (requires datasets)
  placement     applies templates
  roles         applies templates of Roles and RoleBindings
  clusterroles  applies ClusterRoles, CRDs and other cluster-scoped objects (requires roles)
  backups       runs Velero backups and restores (requires placement, roles and clusterroles)
  standby       maintains the copies of standby applications (requires placement)
  gateway       forwards users' requests under their own identity

--without disables the features that you do not use. If the cluster had such a feature
before, delete its ClusterRole and ClusterRoleBinding tripod-agent-FEATURE.

--direct lets hub members forward users' requests without the tunnel, for a Cluster with
spec.access.mode Direct. The cluster's API server must also trust the hub's CA: add
DATADIR/pki/ca.crt of a hub member to the file that its --client-ca-file names.

`

// manifestRequest holds the flags of agent-manifest.
type manifestRequest struct {
	joinRequest
	given                func() (agent.Values, error)
	upgrade, reset, wait bool
	timeout              time.Duration
}

func NewAgentManifestCommand(conn *hubconn.Connection, version string) *cobra.Command {
	var r manifestRequest
	c := &cobra.Command{
		Use:   "agent-manifest CLUSTER",
		Short: "Print the manifest that installs the agent in a cluster",
		Long:  manifestHelp + string(agent.DefaultValues),
		Example: `  tripodctl agent-manifest north-1 --region north --center north-1 | kubectl apply -f -
  tripodctl agent-manifest north-1 --upgrade | kubectl apply -f -`,
		Args:        cobra.ExactArgs(1),
		Annotations: completion.FirstArg(completion.Cluster),
		RunE:        func(cmd *cobra.Command, args []string) error { return r.run(cmd, conn, args[0]) },
	}
	r.flags(c.Flags())
	r.given = valueFlags(c.Flags(), version)
	c.Flags().BoolVar(&r.upgrade, "upgrade", false, "print the manifest for a cluster that has already joined, using the values stored in the hub")
	c.Flags().BoolVar(&r.reset, "reset-values", false, "start from the default values instead of the stored ones")
	c.Flags().BoolVar(&r.wait, "wait", false, "after printing, wait until the cluster is Ready; exit code 2 if it is not in time")
	c.Flags().DurationVar(&r.timeout, "timeout", 5*time.Minute, "how long --wait waits")
	c.MarkFlagsMutuallyExclusive("upgrade", "rejoin")
	return c
}

func (r *manifestRequest) run(cmd *cobra.Command, conn *hubconn.Connection, name string) error {
	ctx, notes := cmd.Context(), cmd.ErrOrStderr()
	if r.upgrade && r.wait {
		return fmt.Errorf("--wait cannot be combined with --upgrade. To wait for the upgrade, run `%s` in the cluster", rolloutStatus)
	}
	given, err := r.given()
	if err != nil {
		return err
	}
	api, err := conn.Client()
	if err != nil {
		return err
	}
	// The values are checked first, so that a failure leaves no unused token.
	values, err := r.values(ctx, api, name, given)
	if err != nil {
		return err
	}
	manifest, err := r.render(ctx, conn, api, agent.Params{Cluster: name, Version: cmd.Root().Version, Values: values})
	if err != nil {
		return err
	}
	if err := storeValues(ctx, api, name, values); err != nil {
		fmt.Fprintf(notes, "warning: the hub could not store the agent's installation settings, "+
			"so pass the same flags and values files again at the next upgrade: %v\n", err)
	}
	if _, err := cmd.OutOrStdout().Write(manifest); err != nil {
		return err
	}
	if !r.wait {
		r.printNextSteps(notes, name, given, values)
		return nil
	}
	// kubectl applies nothing before its input ends.
	if pipe, ok := cmd.OutOrStdout().(io.Closer); ok {
		if err := pipe.Close(); err != nil {
			return err
		}
	}
	return awaitJoin(ctx, api, name, r.timeout, notes)
}

// values merges the given values over the stored ones, and validates the result.
func (r *manifestRequest) values(ctx context.Context, api client.Client, name string, given agent.Values) (agent.Values, error) {
	var cluster v1alpha1.Cluster
	err := api.Get(ctx, client.ObjectKey{Name: name}, &cluster)
	if client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("cannot get cluster %s: %w", name, err)
	}
	if r.upgrade && !cluster.HasJoined() {
		return nil, fmt.Errorf("no cluster named %s has joined: omit --upgrade to join it, or list the clusters with `tripodctl clusters`", name)
	}
	var kept agent.Values
	if err == nil && !r.reset {
		kept, err = storedValues(ctx, api, &cluster)
		// Creating join tokens requires no permission to read Secrets.
		if err != nil && (r.upgrade || !apierrors.IsForbidden(err)) {
			return nil, fmt.Errorf("cannot read the agent installation settings that the hub stores for cluster %s: %w. Use --reset-values to ignore them",
				name, err)
		}
		// The defaults would restore the permissions that --without removed.
		if r.upgrade && kept == nil {
			return nil, fmt.Errorf("the hub has no stored values (installation settings) for the agent of cluster %s. "+
				"If you installed the agent with Helm or kustomize, upgrade with that tool. Otherwise, pass --reset-values and the original installation's flags", name)
		}
	}
	port, err := peerPort(r.address)
	if err != nil {
		return nil, err
	}
	values := kept.With(given).With(port)
	return values, values.Validate()
}

// render records the cluster and its token in the hub, and renders the manifest.
func (r *manifestRequest) render(ctx context.Context, conn *hubconn.Connection, api client.Client, params agent.Params) (_ []byte, err error) {
	if params.Hub, err = conn.MemberHosts(ctx); err != nil {
		return nil, err
	}
	switch {
	case !r.upgrade:
		token, err := r.token(ctx, conn, params.Cluster)
		if err != nil {
			return nil, err
		}
		params.Token = token.String()
	case r.address != "":
		cluster := &v1alpha1.Cluster{}
		cluster.Name = params.Cluster
		patch := client.MergeFrom(cluster.DeepCopy())
		cluster.Spec.AgentAddress = r.address
		if err := api.Patch(ctx, cluster, patch); err != nil {
			return nil, fmt.Errorf("cannot store the agent's address in Cluster %s: %w", params.Cluster, err)
		}
	}
	return agent.Render(params)
}

const rolloutStatus = "kubectl -n " + agent.Namespace + " rollout status deployment/tripod-agent"

func (r *manifestRequest) printNextSteps(notes io.Writer, name string, given, values agent.Values) {
	if image, _ := values["image"].(string); image != "" && given["image"] == nil {
		fmt.Fprintf(notes, "# the agent's image stays %s, because it was set explicitly. Use --image to change the image, "+
			"or --registry to use the version that matches tripodctl\n", image)
	}
	if values["autoNodePort"] == false && values["peerPort"] == nil {
		fmt.Fprintln(notes, "#", askForAgentAddress(name))
	}
	if r.upgrade && given["without"] != nil {
		fmt.Fprintln(notes,
			"# applying this manifest removes no permissions that the agent already has. For each disabled feature, "+
				"run `kubectl delete clusterrole,clusterrolebinding tripod-agent-FEATURE`")
	}
	fmt.Fprintf(notes, "# next: apply the manifest to cluster %s (`| kubectl apply -f -`), run `%s` there, then `tripodctl clusters`\n", name, rolloutStatus)
}
