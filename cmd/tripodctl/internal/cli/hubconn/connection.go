// Package hubconn connects to whichever hub member answers, through the Kubernetes API or gRPC.
package hubconn

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/endpoint"
	"tripod.dev/tripod/internal/controller/kinds"
)

// Connection finds the hub and opens clients to whichever member answers.
type Connection struct {
	Kubeconfig string
	context    string
	hosts      string
	// Fake replaces the hub in tests.
	Fake client.WithWatch
}

func (c *Connection) AddFlags(f *pflag.FlagSet) {
	f.StringVar(&c.Kubeconfig, "kubeconfig", "", "path of the kubeconfig (default $KUBECONFIG, then ~/.kube/config)")
	f.StringVar(&c.context, "context", "", `kubeconfig context (default "hub" if it exists)`)
	f.StringVar(&c.hosts, "hub", "", "hub members, HOST,HOST,HOST (default $TRIPOD_HUB, then the members listed in the kubeconfig)")
}

// load reads the kubeconfig and returns the context to use. An empty name means the current context.
func (c *Connection) load() (*clientcmdapi.Config, string, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = c.Kubeconfig
	rules.WarnIfAllMissing = false // the error below reports it
	raw, err := rules.Load()
	if err != nil {
		return nil, "", fmt.Errorf("cannot read the kubeconfig: %w", err)
	}
	name := c.context
	if _, ok := raw.Contexts["hub"]; name == "" && ok {
		name = "hub"
	}
	if len(raw.Contexts) == 0 {
		return nil, "",
			fmt.Errorf("cannot connect to the hub, because there is no kubeconfig in %s. Pass --kubeconfig FILE or set KUBECONFIG, "+
				"for example to admin.kubeconfig in a hub member's data directory",
				strings.Join(rules.GetLoadingPrecedence(), ", "))
	}
	if _, ok := raw.Contexts[name]; name != "" && !ok {
		return nil, "", fmt.Errorf("the kubeconfig has no context %q. Its contexts are %s", name, strings.Join(slices.Sorted(maps.Keys(raw.Contexts)), ", "))
	}
	return raw, name, nil
}

// KnownMembers returns the members that the kubeconfig lists.
func (c *Connection) KnownMembers() []Member {
	raw, name, err := c.load()
	if err != nil {
		return nil
	}
	used := raw.Contexts[cmp.Or(name, raw.CurrentContext)]
	if used == nil {
		return nil
	}
	return MembersOf(raw.Clusters[used.Cluster])
}

// RESTConfig returns a configuration whose connections go to the first member
// that is ready, or else to the first that answers.
func (c *Connection) RESTConfig() (*rest.Config, error) {
	raw, name, err := c.load()
	if err != nil {
		return nil, err
	}
	config, err := clientcmd.NewNonInteractiveClientConfig(*raw, name, &clientcmd.ConfigOverrides{}, nil).ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("cannot load a kubeconfig for the hub: %w. Pass --kubeconfig FILE, "+
			"for example admin.kubeconfig in a hub member's data directory", err)
	}
	// A gateway context has a path, but the hub's own API is at the root.
	if server, err := url.Parse(config.Host); err == nil && server.Scheme != "" {
		config.Host = server.Scheme + "://" + server.Host
	}
	config.Timeout = 15 * time.Second
	config.QPS, config.Burst = 100, 200
	if members := c.Members(config); len(members) > 0 {
		config.ServerName = endpoint.ServerName
		probing := rest.CopyConfig(config)
		config.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			return endpoint.Dialer(readyFirst(ctx, probing, members))(ctx, network, address)
		}
	}
	return config, nil
}

// Members returns HOST:6443 of every known member.
func (c *Connection) Members(config *rest.Config) []string {
	if members := endpoint.Parse(cmp.Or(c.hosts, os.Getenv("TRIPOD_HUB")), endpoint.APIPort); len(members) > 0 {
		return members
	}
	if known := c.KnownMembers(); len(known) > 0 {
		return Addresses(known)
	}
	host, _, _ := strings.Cut(strings.TrimPrefix(config.Host, "https://"), "/")
	return endpoint.Parse(host, endpoint.APIPort)
}

// Client returns a client for Tripod's kinds and the core group.
func (c *Connection) Client() (client.WithWatch, error) { return c.ClientWithWarnings(io.Discard) }

// ClientWithWarnings is like Client, but writes the hub's warnings to w.
func (c *Connection) ClientWithWarnings(w io.Writer) (client.WithWatch, error) {
	if c.Fake != nil {
		return c.Fake, nil
	}
	config, err := c.RESTConfig()
	if err != nil {
		return nil, err
	}
	config.WarningHandler = rest.NewWarningWriter(w, rest.WarningWriterOptions{})
	return kinds.NewClient(config)
}

// GetJSON reads a non-resource route of the hub. The hub's request timeout applies.
func (c *Connection) GetJSON(ctx context.Context, route string, into any, switches ...string) error {
	config, err := c.RESTConfig()
	if err != nil {
		return err
	}
	config.Timeout = time.Minute
	kube, err := kubernetes.NewForConfig(config)
	if err != nil {
		return fmt.Errorf("cannot create a client for the hub's API: %w", err)
	}
	request := kube.RESTClient().Get().AbsPath(route)
	for _, name := range switches {
		request.Param(name, "true")
	}
	answer := request.Do(ctx)
	body, err := answer.Raw()
	if err != nil {
		return answer.Error()
	}
	return json.Unmarshal(body, into)
}

// FirstMember returns the first of members that accepts a connection.
func FirstMember(ctx context.Context, members []string) (string, error) {
	conn, err := endpoint.Dialer(members)(ctx, "tcp", "")
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }()
	return conn.RemoteAddr().String(), nil
}

// Credentials returns the current context's credentials unchanged, so an exec login remains one.
func (c *Connection) Credentials() (*clientcmdapi.AuthInfo, error) {
	raw, name, err := c.load()
	if err != nil {
		return nil, err
	}
	name = cmp.Or(name, raw.CurrentContext)
	used := raw.Contexts[name]
	if used == nil || raw.AuthInfos[used.AuthInfo] == nil {
		return nil, fmt.Errorf("the kubeconfig's context %q names no user with credentials. Select another context with --context", name)
	}
	return raw.AuthInfos[used.AuthInfo].DeepCopy(), nil
}

// SingleMemberConfig returns a configuration for one member that answers, because exec streams do not use our
// dialer.
func (c *Connection) SingleMemberConfig(ctx context.Context) (*rest.Config, error) {
	config, err := c.RESTConfig()
	if err != nil {
		return nil, err
	}
	member, err := FirstMember(ctx, readyFirst(ctx, config, c.Members(config)))
	if err != nil {
		return nil, err
	}
	config.Host = "https://" + member
	return config, nil
}

// ClusterConfig returns the context that --context names, as a cluster's own API server.
func (c *Connection) ClusterConfig() (*rest.Config, error) {
	if c.context == "" {
		return nil, errors.New("this command needs direct access to a cluster: select the cluster with --context, " +
			"in the kubeconfig that you used to install its agent")
	}
	raw, name, err := c.load()
	if err != nil {
		return nil, err
	}
	if used := raw.Contexts[name]; len(MembersOf(raw.Clusters[used.Cluster])) > 0 {
		return nil, fmt.Errorf("context %s points to the hub, but this command needs direct access to the cluster. "+
			"Give the cluster's own --kubeconfig and --context",
			name)
	}
	return clientcmd.NewNonInteractiveClientConfig(*raw, name, &clientcmd.ConfigOverrides{}, nil).ClientConfig()
}

// RawClient returns a client for non-resource routes. A timeout of 0 means none.
func (c *Connection) RawClient(timeout time.Duration) (rest.Interface, error) {
	config, err := c.RESTConfig()
	if err != nil {
		return nil, err
	}
	config.Timeout = timeout
	kube, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("cannot create a client for the hub's API: %w", err)
	}
	return kube.RESTClient(), nil
}

// GetView reads a route of package search.
func (c *Connection) GetView(ctx context.Context, route string, query url.Values, into any) error {
	api, err := c.RawClient(time.Minute)
	if err != nil {
		return err
	}
	request := api.Get().AbsPath("/fleet", route)
	for name, values := range query {
		for _, value := range values {
			request.Param(name, value)
		}
	}
	answer := request.Do(ctx)
	body, err := answer.Raw()
	switch {
	case apierrors.IsNotFound(err), apierrors.IsForbidden(err):
		return errors.Join(answer.Error(), errors.New("if the hub is older than tripodctl, it may not support search. In that case, upgrade the hub"))
	case err != nil:
		return answer.Error()
	}
	return json.Unmarshal(body, into)
}
