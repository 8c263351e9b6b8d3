package clusters

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/deploy/agent"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cli/hubconn"
)

const manifestHelp = `Print what puts the agent into a cluster: pipe it to kubectl apply -f -.

The manifest holds a new join token, good for this cluster's name and once, and
the addresses of every hub member as the hub knows them. It is a secret.

Your nodes must be able to pull the agent's image: a release has it as an archive,
and "make images" writes one. Name your registry with --registry.

The hub keeps the values that you give, by flags or by --values. --upgrade prints
the manifest of this version for a cluster that has joined: with the kept values,
changed by those you give now, and without a token.

Databases keep accepting writes while the hub is down only if the agents reach each
other. By default the manifest exposes the agent on a node port, and the agent reports
its addresses to the hub. If the other clusters cannot reach the nodes, give
--agent-address HOST:PORT. The Service is then a node port if PORT is 30000 to 32767,
and a load balancer otherwise. Point HOST at it, and allow the other clusters' traffic.

The agent's rights in the cluster are a role for each feature, never cluster-admin:
every agent sees the cluster; "datasets" keeps databases' certificates, "volumes" moves
replicated volumes and stops their workloads (not without "datasets"), "placement"
applies templates, "roles" applies templates of Roles and RoleBindings,
"clusterroles" of ClusterRoles, CRDs and other objects of the whole cluster (not without "roles"),
"backups" has Velero back up and restore (not without "placement", "roles" and "clusterroles"),
"standby" keeps the copies of standby applications (not without "placement"),
"gateway" passes people on, as themselves. --without leaves out what you do not use; delete
the ClusterRole and the ClusterRoleBinding tripod-agent-FEATURE of a cluster that
had it.

--direct lets the hub's members pass people on without the tunnel, for a Cluster with
spec.access.mode Direct. Its API server must believe the hub's CA, too: add
ca.crt of a member's DATADIR/pki to what its --client-ca-file names.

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
		Short: "Print what puts the agent into a cluster: pipe it to kubectl apply -f -",
		Long:  manifestHelp + string(agent.DefaultValues),
		Args:  cobra.ExactArgs(1),
		RunE:  func(cmd *cobra.Command, args []string) error { return r.run(cmd, conn, args[0]) },
	}
	r.flags(c.Flags())
	r.given = valueFlags(c.Flags(), version)
	c.Flags().BoolVar(&r.upgrade, "upgrade", false, "print the manifest for a cluster that has joined, with the values that the hub keeps")
	c.Flags().BoolVar(&r.reset, "reset-values", false, "begin with the default values instead of the kept ones")
	c.Flags().BoolVar(&r.wait, "wait", false, "after printing, wait until the cluster is Ready; exit code 2 if it is not in time")
	c.Flags().DurationVar(&r.timeout, "timeout", 5*time.Minute, "how long --wait waits")
	c.MarkFlagsMutuallyExclusive("upgrade", "rejoin")
	return c
}

func (r *manifestRequest) run(cmd *cobra.Command, conn *hubconn.Connection, name string) error {
	ctx, notes := cmd.Context(), cmd.ErrOrStderr()
	if r.upgrade && r.wait {
		return fmt.Errorf("a cluster stays Ready during an upgrade: leave --wait out, and run `%s` there", rolloutStatus)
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
		fmt.Fprintf(notes, "warning: the hub has not kept these values, so give them again at the next upgrade: %v\n", err)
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
		return nil, fmt.Errorf("get the cluster %s: %w", name, err)
	}
	if r.upgrade && !cluster.HasJoined() {
		return nil, fmt.Errorf("no cluster %s has joined: leave --upgrade out to let it join; `tripodctl clusters` lists the others", name)
	}
	var kept agent.Values
	if err == nil && !r.reset {
		kept, err = storedValues(ctx, api, &cluster)
		// Creating join tokens requires no permission to read Secrets.
		if err != nil && (r.upgrade || !apierrors.IsForbidden(err)) {
			return nil, fmt.Errorf("read the kept values of %s: %w; --reset-values does without them", name, err)
		}
		// The defaults would restore the permissions that --without removed.
		if r.upgrade && kept == nil {
			return nil, fmt.Errorf("the hub keeps no values of %s, which joined by Helm, kustomize or an older tripodctl: "+
				"upgrade by Helm or kustomize, or give --reset-values with the flags that it joined with", name)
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
			return nil, fmt.Errorf("set the agent's address of %s: %w", params.Cluster, err)
		}
	}
	return agent.Render(params)
}

const rolloutStatus = "kubectl -n " + agent.Namespace + " rollout status deployment/tripod-agent"

func (r *manifestRequest) printNextSteps(notes io.Writer, name string, given, values agent.Values) {
	if image, _ := values["image"].(string); image != "" && given["image"] == nil {
		fmt.Fprintf(notes, "# the image stays %s: --image changes it, --registry lets it follow the version\n", image)
	}
	if values["autoNodePort"] == false && values["peerPort"] == nil {
		fmt.Fprintln(notes, "#", askForAgentAddress(name))
	}
	if r.upgrade && given["without"] != nil {
		fmt.Fprintln(notes, "# applying removes no rights: for each feature left out, `kubectl delete clusterrole,clusterrolebinding tripod-agent-FEATURE`")
	}
	fmt.Fprintf(notes, "# next: apply the manifest to %s (`| kubectl apply -f -`), run `%s` there, then `tripodctl clusters`\n", name, rolloutStatus)
}
