package login

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/endpoint"
)

// fleetRoute is one context: a path that every member serves.
type fleetRoute struct{ name, path, namespace string }

func clusterRoute(name string) fleetRoute {
	route := fleetRoute{name: name, path: "/clusters/" + name}
	if name == "hub" || name == "fleet" {
		route.name = "clusters/" + name
	}
	return route
}

// applicationRoute uses the application's namespace as kubectl's default, because placed objects keep
// their namespace.
func applicationRoute(namespace, name string) fleetRoute {
	return fleetRoute{name: namespace + "/" + name, path: "/applications/" + namespace + "/" + name, namespace: namespace}
}

// fleetConfig holds the inputs of a fleet kubeconfig.
type fleetConfig struct {
	// server is the HOST:PORT of the contexts that are not pinned to a member.
	server      string
	members     []hubconn.Member
	each        bool
	routes      []fleetRoute
	credentials *clientcmdapi.AuthInfo
	authority   []byte
	// unnamed is true if some member's certificate lacks the server names of contexts.
	unnamed bool
}

func (f fleetConfig) config() (*clientcmdapi.Config, error) {
	out := clientcmdapi.NewConfig()
	known, err := json.Marshal(f.members)
	if err != nil {
		return nil, fmt.Errorf("cannot write the list of hub members into the kubeconfig: %w", err)
	}
	extensions := map[string]runtime.Object{hubconn.MembersExtension: &runtime.Unknown{Raw: known, ContentType: runtime.ContentTypeJSON}}
	out.CurrentContext = "hub"
	out.AuthInfos["me"] = f.credentials
	for _, route := range f.routes {
		f.add(out, route, route.name, f.server, extensions)
		if !f.each {
			continue
		}
		for _, member := range f.members {
			f.add(out, route, route.name+"@"+member.Name, member.Server, extensions)
		}
	}
	return out, nil
}

func (f fleetConfig) add(out *clientcmdapi.Config, route fleetRoute, name, server string, extensions map[string]runtime.Object) {
	out.Clusters[name] = &clientcmdapi.Cluster{
		Server:                   "https://" + server + route.path,
		TLSServerName:            serverName(route.path, f.unnamed),
		CertificateAuthorityData: f.authority, Extensions: extensions,
	}
	out.Contexts[name] = &clientcmdapi.Context{Cluster: name, AuthInfo: "me", Namespace: route.namespace}
}

// serverName returns a name from every member's certificate. The name identifies the context's target, so
// that a client that drops the path does not reach the hub's own API.
func serverName(path string, unnamed bool) string {
	if unnamed {
		return endpoint.ServerName
	}
	return endpoint.ServerNameFor(path)
}

// target is where a hub's contexts should point.
type target struct {
	// server is HOST:PORT of a member that answers.
	server string
	// unnamed has the same meaning as in the fleet's configuration.
	unnamed bool
}

// repoint points the unpinned contexts of a kubeconfig at the endpoint that find returns for their hub.
// Pinned contexts and those of other systems keep their server. Every context of the hub gets its server
// name, which files from older versions lack. It returns the number of unpinned contexts, and the number
// of changed contexts.
func repoint(config *clientcmdapi.Config, find func([]hubconn.Member) (target, error)) (all, changed int, err error) {
	for name, cluster := range config.Clusters {
		members := hubconn.MembersOf(cluster)
		if len(members) == 0 {
			continue
		}
		to, err := find(members)
		if err != nil {
			return all, changed, err
		}
		before := *cluster
		address, path, _ := strings.Cut(strings.TrimPrefix(cluster.Server, "https://"), "/")
		_, member, found := strings.Cut(name, "@")
		if !found || !slices.ContainsFunc(members, func(m hubconn.Member) bool { return m.Name == member }) {
			all++
			address = to.server
		}
		cluster.Server = "https://" + strings.TrimSuffix(address+"/"+path, "/")
		cluster.TLSServerName = serverName(path, to.unnamed)
		if cluster.Server != before.Server || cluster.TLSServerName != before.TLSServerName {
			changed++
		}
	}
	return all, changed, nil
}
