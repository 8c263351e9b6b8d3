package clusters

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/jointoken"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// joinRequest holds the user's description of a joining cluster.
type joinRequest struct {
	region, center string
	// address is where other clusters' agents reach this cluster's agent.
	address string
	ttl     time.Duration
	rejoin  bool
}

func (j *joinRequest) flags(f *pflag.FlagSet) {
	f.StringVar(&j.region, "region", "", "region of the cluster (needed when the hub does not know the cluster yet)")
	f.StringVar(&j.center, "center", "", "data center in which the cluster runs (required for a new cluster)")
	f.StringVar(&j.address, "agent-address", "",
		"HOST:PORT where the agents of other clusters reach this cluster's agent; default: discovered from its Service and the nodes")
	f.DurationVar(&j.ttl, "ttl", time.Hour, "how long the agent's token for joining the hub is valid")
	f.BoolVar(&j.rejoin, "rejoin", false, "allow a cluster that has already joined to join again, for example after its agent lost its key")
}

func NewJoinTokenCommand(conn *hubconn.Connection) *cobra.Command {
	var j joinRequest
	c := &cobra.Command{
		Use:   "join-token CLUSTER",
		Short: "Create a single-use token that lets a cluster join the hub",
		Long: `Create a single-use token that lets a cluster join the hub.

The token is valid only for this cluster name and this hub, until it is used or expires.
Creating it accepts the cluster, and creates the Cluster object if there is none. Keep the
token secret. It is the only text on standard output.`,
		Example: `  tripodctl join-token north-1 --region north --center north-1
  tripodctl join-token north-1 --rejoin`,
		Args:        cobra.ExactArgs(1),
		Annotations: completion.FirstArg(completion.Cluster),
		RunE: func(cmd *cobra.Command, args []string) error {
			token, err := j.token(cmd.Context(), conn, args[0])
			if err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), token)
			return nil
		},
	}
	j.flags(c.Flags())
	return c
}

// token accepts the cluster and records a new token for it in the hub.
func (j *joinRequest) token(ctx context.Context, conn *hubconn.Connection, cluster string) (jointoken.Token, error) {
	if j.ttl <= 0 {
		return jointoken.Token{}, fmt.Errorf("--ttl %s is invalid: use a positive duration, such as 1h", j.ttl)
	}
	config, err := conn.RESTConfig()
	if err != nil {
		return jointoken.Token{}, err
	}
	trusted, err := conn.TrustedCAs(ctx, config)
	if err != nil {
		return jointoken.Token{}, err
	}
	ca, err := signingCA(trusted)
	if err != nil {
		return jointoken.Token{}, err
	}
	token, err := jointoken.New(cluster, ca)
	if err != nil {
		return jointoken.Token{}, err
	}
	api, err := conn.Client()
	if err != nil {
		return jointoken.Token{}, err
	}
	secret := token.NewSecret(time.Now().Add(j.ttl), j.rejoin)
	if err := api.Create(ctx, secret.DeepCopy(), client.DryRunAll); apierrors.IsForbidden(err) {
		return jointoken.Token{}, fmt.Errorf("you may not create a join token for cluster %s, so nothing was changed (%w). Ask an administrator of the hub",
			cluster, err)
	}
	j.warnAboutRegion(ctx, conn, api)
	if err := j.accept(ctx, api, cluster); err != nil {
		return jointoken.Token{}, err
	}
	if err := api.Create(ctx, secret); err != nil {
		return jointoken.Token{}, fmt.Errorf("cannot store the join token of cluster %s in the hub: %w", cluster, err)
	}
	return token, nil
}

// accept creates the Cluster, or accepts an existing one that has not joined.
func (j *joinRequest) accept(ctx context.Context, api client.Client, name string) error {
	var cluster v1alpha1.Cluster
	err := api.Get(ctx, client.ObjectKey{Name: name}, &cluster)
	switch {
	case apierrors.IsNotFound(err):
		if j.region == "" || j.center == "" {
			return fmt.Errorf("cluster %s is new to the hub. Set its region and data center with --region and --center", name)
		}
		cluster = v1alpha1.Cluster{
			ObjectMeta: metav1.ObjectMeta{Name: name},
			Spec: v1alpha1.ClusterSpec{
				Region: j.region, Center: j.center, Admission: v1alpha1.AdmissionAccepted,
				Access: v1alpha1.ClusterAccess{Mode: v1alpha1.AccessTunnel}, AgentAddress: j.address,
			},
		}
		if err := api.Create(ctx, &cluster); err != nil {
			return fmt.Errorf("cannot create cluster %s: %w", name, err)
		}
		return nil
	case err != nil:
		return fmt.Errorf("cannot get cluster %s: %w", name, err)
	}
	if (j.region != "" && j.region != cluster.Spec.Region) || (j.center != "" && j.center != cluster.Spec.Center) {
		return fmt.Errorf("the name %s is taken by a cluster in region %s, data center %s. If you mean that cluster, omit --region and --center. "+
			"Otherwise, choose another name",
			name, cluster.Spec.Region, cluster.Spec.Center)
	}
	if cluster.HasJoined() && !j.rejoin {
		return fmt.Errorf("the name %s is taken by a cluster that has joined the hub. For a new cluster, choose another name. "+
			"If the existing agent lost its private key, pass --rejoin. To upgrade the agent, run: tripodctl agent-manifest %[1]s --upgrade", name)
	}
	if cluster.Spec.Admission == v1alpha1.AdmissionAccepted && (j.address == "" || j.address == cluster.Spec.AgentAddress) {
		return nil
	}
	cluster.Spec.Admission = v1alpha1.AdmissionAccepted
	if j.address != "" {
		cluster.Spec.AgentAddress = j.address
	}
	if err := api.Update(ctx, &cluster); err != nil {
		return fmt.Errorf("cannot allow cluster %s to join the hub: %w", name, err)
	}
	return nil
}

// signingCA returns the first trusted CA, which signs the members' certificates.
func signingCA(text []byte) (*x509.Certificate, error) {
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, errors.New("cannot create a join token, because the kubeconfig has no CA certificate with which the agent could verify the hub. " +
			"Use the admin.kubeconfig of a hub member")
	}
	ca, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("cannot read the hub's CA: %w", err)
	}
	return ca, nil
}
