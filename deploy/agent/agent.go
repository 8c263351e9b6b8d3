// Package agent makes the manifest that puts Tripod's agent into a member cluster,
// from the Helm chart in chart/. `tripodctl agent-manifest NAME` prints it.
package agent

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/endpoint"
	"tripod.dev/tripod/hub/api/jointoken"
)

// Namespace is where the agent runs. It is fixed: the names in the agent's
// certificate, by which guards recognise it, hold it.
const Namespace = "tripod-system"

// DefaultRegistry begins the names of a release's images.
const DefaultRegistry = "tripod.dev"

// Features are what an agent may do beyond seeing its cluster, each with a
// ClusterRole of its own: to keep datasets, to move volumes, to apply templates, to apply templates
// of roles in namespaces, to apply those of roles in the whole cluster, to have
// Velero back up and restore, to keep the copies of standby applications, and to pass
// the gateway's callers on. Without roles there are no clusterroles either,
// without datasets no volumes, and without placement neither standby nor traffic. Who may order a restore has all
// rights, so there are no backups without placement, roles and clusterroles.
var Features = []string{"datasets", "volumes", "placement", "roles", "clusterroles", "backups", "standby", "gateway", "traffic", "isolation", "cloudnativepg"}

// Params fill the manifest.
type Params struct {
	// Cluster is the name that Token was made for.
	Cluster string
	// Hub is every member's HOST or HOST:PORT of the session listener.
	Hub []string
	// Token is the join token's text, empty for a cluster that has joined. It is a
	// secret, and so is the manifest.
	Token string
	// Version is the tag of the image; dev if empty.
	Version string
	// Without, unless nil, replaces the value "without"; see Features.
	Without []string
	Values  Values

	// Deprecated: set the value hubAPI.
	HubAPI []string
	// Deprecated: set the values peerPort, image and logLevel.
	Address, Image, LogLevel string
	// Deprecated: set the value replicas.
	Replicas int
	// Deprecated: set the value direct.
	Direct bool
}

// Render returns the manifest as YAML documents for `kubectl apply -f -`.
func Render(p Params) ([]byte, error) {
	if len(p.Hub) == 0 {
		return nil, errors.New("cannot generate the agent's manifest, because no hub member is specified. Give the address of every hub member")
	}
	var heading []byte
	if p.Token != "" {
		token, err := jointoken.Parse(p.Token)
		if err != nil {
			return nil, err
		}
		if err := token.ForCluster(p.Cluster); err != nil {
			return nil, err
		}
		heading = fmt.Appendf(nil, "# Tripod's agent for cluster %s. It holds a join token: keep it secret.\n", p.Cluster)
	}
	values, err := p.deprecatedValues()
	if err != nil {
		return nil, err
	}
	values = values.With(p.Values).With(Values{
		"cluster": p.Cluster, "joinToken": strings.TrimSpace(p.Token), "hub": endpoint.Parse(strings.Join(p.Hub, ","), endpoint.RPCPort),
	})
	if p.Without != nil {
		values["without"] = p.Without
	}
	manifest, err := RenderChart(cmp.Or(p.Version, "dev"), values)
	if err != nil {
		return nil, err
	}
	return append(heading, manifest...), nil
}

// Role is the ClusterRole of a feature, and what binds it, as in the manifest of an agent
// of a cluster in mode Direct: for clusters that get nothing else of it.
func Role(feature string) (*rbacv1.ClusterRole, *rbacv1.ClusterRoleBinding, error) {
	text, err := RenderChart("dev", Values{"direct": true})
	if err != nil {
		return nil, nil, err
	}
	role, binding := &rbacv1.ClusterRole{}, &rbacv1.ClusterRoleBinding{}
	for document := range bytes.SplitSeq(text, []byte("\n---\n")) {
		var meta metav1.PartialObjectMetadata
		if err := yaml.Unmarshal(document, &meta); err != nil {
			return nil, nil, fmt.Errorf("cannot read the agent's manifest: %w", err)
		}
		var into any
		switch {
		case meta.Name != "tripod-agent-"+feature:
			continue
		case meta.Kind == "ClusterRole":
			into = role
		case meta.Kind == "ClusterRoleBinding":
			into = binding
		default:
			continue
		}
		if err := yaml.UnmarshalStrict(document, into); err != nil {
			return nil, nil, fmt.Errorf("cannot read the agent's %s for %s: %w", meta.Kind, feature, err)
		}
	}
	if role.Name == "" || binding.Name == "" {
		return nil, nil, fmt.Errorf("the agent's manifest has no role for feature %q: the features are %s", feature, strings.Join(Features, ", "))
	}
	return role, binding, nil
}
