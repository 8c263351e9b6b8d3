package removal

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Hub is the hub's API, and its clusters' through the gateway, with the caller's own rights.
type Hub struct {
	api    client.Client
	config *rest.Config
}

// NewHub asks nothing yet.
func NewHub(config *rest.Config) (*Hub, error) {
	api, err := newClient(config)
	return &Hub{api, config}, err
}

func newClient(config *rest.Config) (client.Client, error) {
	kinds := runtime.NewScheme()
	if err := errors.Join(scheme.AddToScheme(kinds), v1alpha1.AddToScheme(kinds)); err != nil {
		return nil, err
	}
	config = rest.CopyConfig(config)
	config.QPS, config.Burst, config.WarningHandlerWithContext = 100, 200, rest.NoWarnings{}
	return client.New(config, client.Options{Scheme: kinds})
}

func (h *Hub) gateway(cluster string) *rest.Config {
	config := rest.CopyConfig(h.config)
	config.Host += "/clusters/" + cluster
	return config
}

// exec returns what a command prints in a container.
func (h *Hub) exec(ctx context.Context, cluster string, pod client.ObjectKey, container string, command []string) ([]byte, error) {
	config := h.gateway(cluster)
	core, err := coreclient.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	request := core.RESTClient().Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("exec").
		VersionedParams(&corev1.PodExecOptions{Container: container, Command: command, Stdout: true, Stderr: true}, scheme.ParameterCodec)
	stream, err := remotecommand.NewSPDYExecutor(config, "POST", request.URL())
	if err != nil {
		return nil, err
	}
	var out, complaint bytes.Buffer
	if err := stream.StreamWithContext(ctx, remotecommand.StreamOptions{Stdout: &out, Stderr: &complaint}); err != nil {
		return nil, fmt.Errorf("in pod %s of %s: %w: %s", pod, cluster, err, bytes.TrimSpace(complaint.Bytes()))
	}
	return out.Bytes(), nil
}
