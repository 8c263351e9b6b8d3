// Package login has the commands that give a user access: kubeconfigs, certificates and the console.
package login

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/clientcmd"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/endpoint"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// kubeconfig writes a kubeconfig for the whole fleet, or refreshes one.
type kubeconfig struct {
	conn    *hubconn.Connection
	server  string
	each    bool
	refresh string
}

func NewKubeconfigCommand(conn *hubconn.Connection) *cobra.Command {
	k := kubeconfig{conn: conn}
	c := &cobra.Command{
		Use:   "kubeconfig",
		Short: "Print a kubeconfig with contexts for the hub, all clusters and all applications",
		Long: `Print a kubeconfig with contexts for the hub, all clusters and all applications.

The kubeconfig uses your current credentials, and has these contexts:

  hub              the hub
  fleet            all clusters at once, read-only
  CLUSTER          one cluster
  NAMESPACE/NAME   the cluster in which that application is active

Each context also exists as CONTEXT@MEMBER for every hub member.

kubectl uses one server per context, and does not fail over to another. The contexts without
a member name point to the member that responded to this command. If that member fails, you can:

  - Use another member: kubectl --context CONTEXT@OTHERMEMBER
  - Point the contexts to a reachable member, for example from cron or before a script:
    tripodctl kubeconfig --refresh FILE
  - Use a DNS name with the addresses of all members, which kubectl tries in turn:
    tripodctl kubeconfig --server NAME

With a DNS name, kubectl immediately skips a member that refuses connections. A member that does
not respond at all, for example after a power failure, delays each new connection by about 10 s
(30 s divided by the number of addresses) until you remove it from DNS. tripodctl needs none of
this, because it reads the list of members from the kubeconfig.`,
		Example: `  tripodctl kubeconfig > fleet.kubeconfig
  tripodctl kubeconfig --refresh fleet.kubeconfig`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if k.refresh != "" {
				return k.refreshFile(cmd.Context(), cmd.OutOrStdout())
			}
			return k.write(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	c.Flags().StringVar(&k.server, "server", "", "HOST[:PORT] for the contexts without @MEMBER (default: the member that responded)")
	c.Flags().BoolVar(&k.each, "each-member", true, "also write CONTEXT@MEMBER for every member of the hub")
	c.Flags().StringVar(&k.refresh, "refresh", "", "update this FILE, created by this command, so that its contexts point to a reachable member")
	return c
}

// write prints a new kubeconfig.
func (k kubeconfig) write(ctx context.Context, out, notes io.Writer) error {
	config, err := k.conn.RESTConfig()
	if err != nil {
		return err
	}
	credentials, err := k.conn.Credentials()
	if err != nil {
		return err
	}
	routes, err := k.routes(ctx, notes)
	if err != nil {
		return err
	}
	members, err := k.members(ctx, notes)
	if err != nil {
		return err
	}
	server, err := hubconn.FirstMember(ctx, hubconn.Addresses(members))
	if err != nil {
		return err
	}
	if named := endpoint.Parse(k.server, endpoint.APIPort); len(named) > 0 {
		server = named[0]
	}
	authority, err := k.conn.TrustedCAs(ctx, config)
	if err != nil {
		return err
	}
	made := fleetConfig{
		server: server, members: members, each: k.each, routes: routes, credentials: credentials,
		authority: authority,
	}
	if lacking := withoutServerNames(ctx, members, authority); len(lacking) > 0 {
		made.unnamed = true
		fmt.Fprintf(notes, "warning: some hub members (%s) are older than this tripodctl. With this kubeconfig, "+
			"kubectl before version 1.36 sends --raw requests to the hub instead of the cluster. Upgrade those members, and then refresh the kubeconfig\n",
			strings.Join(lacking, ", "))
	}
	encoded, err := made.config()
	if err != nil {
		return err
	}
	text, err := clientcmd.Write(*encoded)
	if err != nil {
		return fmt.Errorf("cannot encode the kubeconfig: %w", err)
	}
	_, err = out.Write(text)
	return err
}

// routes returns a context for everything that the user may list.
func (k kubeconfig) routes(ctx context.Context, notes io.Writer) ([]fleetRoute, error) {
	api, err := k.conn.Client()
	if err != nil {
		return nil, err
	}
	routes := []fleetRoute{{name: "hub"}, {name: "fleet", path: "/fleet"}}
	var clusters v1alpha1.ClusterList
	switch err := api.List(ctx, &clusters); {
	case apierrors.IsForbidden(err):
		fmt.Fprintln(notes, "the kubeconfig has no cluster contexts, because you may not list clusters")
	case err != nil:
		return nil, fmt.Errorf("cannot list clusters: %w", err)
	}
	for _, c := range clusters.Items {
		routes = append(routes, clusterRoute(c.Name))
	}
	applications, err := k.conn.Applications(ctx, "")
	switch {
	case apierrors.IsForbidden(err):
		fmt.Fprintln(notes, "the kubeconfig has no application contexts, because you may not list applications in any namespace")
	case err != nil:
		return nil, err
	}
	for _, a := range applications {
		routes = append(routes, applicationRoute(a.Namespace, a.Name))
	}
	return routes, nil
}

// members returns the members that the hub reports, or else those that are known locally.
func (k kubeconfig) members(ctx context.Context, notes io.Writer) ([]hubconn.Member, error) {
	named, err := k.conn.ReportedMembers(ctx)
	if err == nil && len(named) > 0 {
		return named, nil
	}
	config, configErr := k.conn.RESTConfig()
	if configErr != nil {
		return nil, configErr
	}
	fmt.Fprintf(notes, "warning: the kubeconfig may have outdated addresses, because the hub's current list of members could not be read: %v\n",
		hubconn.PlainError(err))
	if members := k.conn.KnownMembers(); len(members) > 0 {
		return members, nil
	}
	var members []hubconn.Member
	for _, address := range k.conn.Members(config) {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, fmt.Errorf("the hub member address %q is invalid: %w", address, err)
		}
		members = append(members, hubconn.Member{Name: host, Server: address})
	}
	return members, nil
}
