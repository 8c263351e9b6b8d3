// Package access has the commands that explain and review permissions.
package access

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/accessreview"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
)

// query answers who may do what, and why, from the RBAC objects of the hub and of a cluster behind the
// gateway.
type query struct {
	conn                                         *hubconn.Connection
	cluster, application, namespace, name, group string
	groups                                       []string
}

func NewCommand(conn *hubconn.Connection) *cobra.Command {
	a := query{conn: conn}
	c := &cobra.Command{
		Use:   "access",
		Short: "Show who has which permissions in the hub or in a cluster",
		Long: `Show who has which permissions in the hub or in a cluster.

A request to a cluster is authorized twice. The hub checks the permission "clusters/proxy"
for that cluster (or "applications/proxy"), and the cluster checks its own RBAC. Both must
allow the request, and these commands show both results.

The results come from the RBAC objects that you can list. In the hub, the role
tripod:auditor grants that. Webhooks and other authorizers of a cluster are not consulted.`,
		Example: "  tripodctl access who-can delete pods --cluster north-1 -n pay",
	}
	flags := c.PersistentFlags()
	flags.StringVar(&a.cluster, "cluster", "", "check this cluster, through the gateway (default: the hub)")
	completion.Flag(flags, "cluster", completion.Cluster)
	flags.StringVar(&a.application, "application", "", "check the active cluster of this application, NAMESPACE/NAME")
	completion.Flag(flags, "application", completion.Application)
	flags.StringVarP(&a.namespace, "namespace", "n", "", "check this namespace (default: all)")
	flags.StringVar(&a.name, "name", "", "check the object with this name (default: any)")
	flags.StringVar(&a.group, "api-group", "", "API group of the resource, for instance apps (default core)")
	explain := &cobra.Command{
		Use:   "explain USER VERB RESOURCE[/SUBRESOURCE]",
		Short: "Show whether a user may perform an action, and which bindings allow it",
		Long: `Show whether a user may perform an action, and which bindings allow it.

Exit code 2 means that the action is not allowed.`,
		Example: "  tripodctl access explain oidc:ann delete pods --group oidc:sre --cluster north-1 -n pay",
		Args:    cobra.ExactArgs(3),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.explain(cmd.Context(), cmd.OutOrStdout(), identity{args[0], a.groups}, args[1], args[2])
		},
	}
	explain.Flags().StringSliceVar(&a.groups, "group", nil, "a group of the user; may be repeated")
	c.AddCommand(newAccessReviewCommand(conn, &a.namespace), newAccessEnforceCommand(conn), explain, &cobra.Command{
		Use:     "who-can VERB RESOURCE[/SUBRESOURCE]",
		Short:   "List who may perform an action, and which binding allows it",
		Example: "  tripodctl access who-can create pods/exec --cluster north-1 -n pay",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.whoCan(cmd.Context(), cmd.OutOrStdout(), args[0], args[1])
		},
	})
	return c
}

// stage is one authorization check of a request.
type stage struct {
	policy policy
	action action
	// renames is true if the hub's service accounts have other names at this stage.
	renames bool
}

// stages returns the authorization checks that a request passes, in order.
func (a query) stages(ctx context.Context, verb, resource string) ([]stage, error) {
	if a.cluster != "" && a.application != "" {
		return nil, errors.New("--cluster and --application cannot be combined: pass only one of them")
	}
	inner := action{verb: verb, group: a.group, namespace: a.namespace, name: a.name}
	inner.resource, inner.subresource, _ = strings.Cut(resource, "/")
	hub, err := a.read(ctx, "", "the hub")
	if apierrors.IsForbidden(err) {
		return nil, fmt.Errorf("%w. Ask an administrator for the role tripod:auditor, or check only your own permissions with `kubectl auth can-i`", err)
	}
	if err != nil {
		return nil, err
	}
	pass := action{verb: gatewayVerb(verb, inner.subresource), group: "tripod.dev", subresource: "proxy"}
	switch {
	case a.cluster != "":
		pass.resource, pass.name = "clusters", a.cluster
		behind, err := a.read(ctx, "/clusters/"+url.PathEscape(a.cluster), "cluster "+a.cluster)
		if err != nil {
			return nil, err
		}
		return []stage{{policy: hub, action: pass}, {policy: behind, action: inner}}, nil
	case a.application != "":
		var found bool
		pass.resource = "applications"
		if pass.namespace, pass.name, found = strings.Cut(a.application, "/"); !found {
			return nil, fmt.Errorf("--application %q is invalid: use the form NAMESPACE/NAME", a.application)
		}
		behind, err := a.read(ctx, "/applications/"+a.application, "the active cluster of "+a.application)
		if err != nil {
			return nil, err
		}
		return []stage{{policy: hub, action: pass}, {policy: behind, action: inner}}, nil
	default:
		return []stage{{policy: hub, action: inner}}, nil
	}
}

// gatewayVerb returns the verb that the gateway authorizes, which follows from the HTTP method.
func gatewayVerb(verb, subresource string) string {
	if slices.Contains([]string{"exec", "attach", "portforward"}, subresource) {
		return "create"
	}
	switch verb {
	case "list", "watch":
		return "get"
	case "deletecollection":
		return "delete"
	}
	return verb
}

// read lists the RBAC objects at a path of the hub.
func (a query) read(ctx context.Context, path, site string) (policy, error) {
	config, err := a.conn.RESTConfig()
	if err != nil {
		return policy{}, err
	}
	behind := rest.CopyConfig(config)
	behind.Host = strings.TrimSuffix(config.Host, "/") + path
	client, err := kubernetes.NewForConfig(behind)
	if err != nil {
		return policy{}, fmt.Errorf("cannot create a client for the API of %s: %w", site, err)
	}
	return readPolicy(ctx, client, site)
}

func readPolicy(ctx context.Context, client kubernetes.Interface, site string) (policy, error) {
	found := policy{source: site}
	api := client.RbacV1()
	clusterRoles, err := api.ClusterRoles().List(ctx, metav1.ListOptions{})
	if err != nil {
		return found, fmt.Errorf("cannot list the roles of %s: %w", site, err)
	}
	clusterRoleBindings, err := api.ClusterRoleBindings().List(ctx, metav1.ListOptions{})
	if err != nil {
		return found, fmt.Errorf("cannot list the bindings of %s: %w", site, err)
	}
	roles, err := api.Roles("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return found, fmt.Errorf("cannot list the roles of %s: %w", site, err)
	}
	roleBindings, err := api.RoleBindings("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return found, fmt.Errorf("cannot list the bindings of %s: %w", site, err)
	}
	found.clusterRoles, found.clusterRoleBindings, found.roles, found.roleBindings = clusterRoles.Items, clusterRoleBindings.Items, roles.Items, roleBindings.Items
	return found, nil
}

func (a query) explain(ctx context.Context, out io.Writer, user identity, verb, resource string) error {
	stages, err := a.stages(ctx, verb, resource)
	if err != nil {
		return err
	}
	if name := v1alpha1.InClusters(user.user); name != user.user && len(stages) > 1 {
		var own accessreview.Own
		stages[1].renames = a.conn.GetJSON(ctx, accessreview.OwnPath, &own) == nil && own.Enforced
	}
	if !writeExplanation(out, stages, user) {
		return exit.ErrNotReady
	}
	return nil
}

// writeExplanation reports whether every stage allows the request.
func writeExplanation(out io.Writer, stages []stage, user identity) bool {
	allowed := true
	for _, s := range stages {
		if s.renames {
			user = user.inClusters()
		}
		reasons := s.policy.explain(user, s.action)
		if len(reasons) == 0 {
			allowed = false
			fmt.Fprintf(out, "no   in %s: %s\n       no binding of user %s", s.policy.source, s.action, user.user)
			if len(user.groups) > 0 {
				fmt.Fprintf(out, " or of the groups %s", strings.Join(user.groups, ", "))
			}
			fmt.Fprintln(out, " allows it. To see who has this permission, run `tripodctl access who-can`")
			continue
		}
		fmt.Fprintf(out, "yes  in %s: %s\n", s.policy.source, s.action)
		for _, why := range reasons {
			fmt.Fprintf(out, "       %s\n", why)
		}
	}
	return allowed
}

func (a query) whoCan(ctx context.Context, out io.Writer, verb, resource string) error {
	stages, err := a.stages(ctx, verb, resource)
	if err != nil {
		return err
	}
	writeWhoCan(out, stages)
	return nil
}

func writeWhoCan(out io.Writer, stages []stage) {
	for _, s := range stages {
		fmt.Fprintf(out, "in %s: %s\n", s.policy.source, s.action)
		reasons := s.policy.grants(s.action)
		if len(reasons) == 0 {
			fmt.Fprintln(out, "  nobody but group system:masters has this permission")
		}
		for _, r := range reasons {
			fmt.Fprintf(out, "  %s: %s\n", subjectText(r.subject), r)
		}
	}
	if len(stages) > 1 {
		fmt.Fprintln(out, "A user needs all of the permissions above for this action. Each permission can be granted directly or through a group.")
	}
}
