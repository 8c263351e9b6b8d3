package clusters

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/deploy/agent"
	"tripod.dev/tripod/hub/api/jointoken"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// valueFlags declares the flags that set values of the agent's chart. The returned function reads the
// given values, without defaults.
func valueFlags(f *pflag.FlagSet, version string) func() (agent.Values, error) {
	files := f.StringArrayP("values", "f", nil, "a values file; later files and flags override earlier ones")
	registry := f.String("registry", agent.DefaultRegistry, "the registry from which nodes pull REGISTRY/agent:VERSION")
	image := f.String("image", agent.DefaultRegistry+"/agent:"+version, "the agent's full image reference; --upgrade keeps it")
	replicas := f.Int("replicas", 2, "number of agent replicas; 2 tolerate the failure of one")
	without := f.StringSlice("without", nil, "omit the agent's RBAC permissions for these features: "+strings.Join(agent.Features, ", "))
	direct := f.Bool("direct", false, "allow hub members to call the cluster's API server on behalf of users; "+
		"required if the Cluster's spec.access.mode is Direct")
	level := f.String("log-level", "info", "debug, info, warn or error")
	return func() (agent.Values, error) {
		values := agent.Values{}
		for _, path := range *files {
			text, err := os.ReadFile(path)
			if err != nil {
				return nil, fmt.Errorf("cannot read --values: %w", err)
			}
			more, err := agent.ParseValues(text)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", path, err)
			}
			values = values.With(more)
		}
		for flag, value := range map[string]agent.Values{
			"registry": {"registry": *registry}, "image": {"image": *image}, "replicas": {"replicas": *replicas},
			"without": {"without": *without}, "direct": {"direct": *direct}, "log-level": {"logLevel": *level},
		} {
			if f.Changed(flag) {
				values = values.With(value)
			}
		}
		if values["registry"] != nil && values["image"] == nil {
			values["image"] = "" // a new registry ends an image that was kept
		}
		return values, nil
	}
}

// peerPort returns the chart value that an agent's address implies.
func peerPort(address string) (agent.Values, error) {
	if address == "" {
		return nil, nil
	}
	_, text, _ := net.SplitHostPort(address)
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil || port == 0 {
		return nil, fmt.Errorf("the agent's address %q is not HOST:PORT with a port from 1 to 65535", address)
	}
	return agent.Values{"peerPort": port}, nil
}

// valuesSecret stores a cluster's values beside the join tokens. They are sensitive: they choose the image
// that runs with the agent's permissions, and may contain a proxy's password.
func valuesSecret(cluster *v1alpha1.Cluster) *corev1.Secret {
	return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{
		Namespace: jointoken.Namespace, Name: "agent-values-" + cluster.Name,
		OwnerReferences: []metav1.OwnerReference{{
			APIVersion: v1alpha1.GroupVersion.String(), Kind: "Cluster", Name: cluster.Name, UID: cluster.UID, Controller: new(true),
		}},
	}}
}

// storedValues returns the values of the cluster's last manifest, or nil.
func storedValues(ctx context.Context, api client.Client, cluster *v1alpha1.Cluster) (agent.Values, error) {
	var secret corev1.Secret
	if err := api.Get(ctx, client.ObjectKeyFromObject(valuesSecret(cluster)), &secret); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	if !metav1.IsControlledBy(&secret, cluster) {
		return nil, nil // the Secret belongs to an earlier cluster with this name
	}
	return agent.ParseValues(secret.Data["values"])
}

// storeValues stores the values for the cluster's next manifest.
func storeValues(ctx context.Context, api client.Client, name string, values agent.Values) error {
	var cluster v1alpha1.Cluster
	if err := api.Get(ctx, client.ObjectKey{Name: name}, &cluster); err != nil {
		return err
	}
	text, err := json.Marshal(values)
	if err != nil {
		return err
	}
	secret := valuesSecret(&cluster)
	secret.Data = map[string][]byte{"values": text}
	if err := api.Create(ctx, secret.DeepCopy()); !apierrors.IsAlreadyExists(err) {
		return err
	}
	return api.Update(ctx, secret)
}
