package procedure

import (
	"bytes"
	"context"
	"fmt"
	"io"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes/scheme"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/internal/controller/kinds"
)

// fieldManager exempts tripodctl's updates from the agent's admission policies and webhook.
const fieldManager = "tripodctl"

// NewClient knows the kinds of Kubernetes and of Tripod.
func NewClient(config *rest.Config) (client.Client, error) {
	config = rest.CopyConfig(config)
	config.QPS, config.Burst, config.WarningHandlerWithContext = 100, 200, rest.NoWarnings{}
	api, err := kinds.NewClient(config)
	if err != nil {
		return nil, err
	}
	return client.WithFieldOwner(api, fieldManager), nil
}

// Gateway leads through the hub to one cluster, with the caller's own permissions.
func Gateway(hub *rest.Config, cluster string) *rest.Config {
	config := rest.CopyConfig(hub)
	config.Host += "/clusters/" + cluster
	return config
}

// Exec returns what a command prints in a container.
func Exec(ctx context.Context, hub *rest.Config, cluster string, pod client.ObjectKey, container string, command []string) ([]byte, error) {
	var stdout, stderr bytes.Buffer
	switch err := Stream(ctx, hub, cluster, pod, container, command, nil, &stdout, &stderr); {
	case apierrors.IsForbidden(err):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("%w: %s", err, bytes.TrimSpace(stderr.Bytes()))
	}
	return stdout.Bytes(), nil
}

// Stream runs a command in a container until it exits or ctx ends. stdin may be nil.
func Stream(ctx context.Context, hub *rest.Config, cluster string, pod client.ObjectKey, container string, command []string,
	stdin io.Reader, stdout, stderr io.Writer) error {
	config := Gateway(hub, cluster)
	core, err := coreclient.NewForConfig(config)
	if err != nil {
		return err
	}
	request := core.RESTClient().Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("exec").
		VersionedParams(&corev1.PodExecOptions{Container: container, Command: command, Stdin: stdin != nil, Stdout: true, Stderr: true}, scheme.ParameterCodec)
	stream, err := remotecommand.NewSPDYExecutor(config, "POST", request.URL())
	if err != nil {
		return err
	}
	switch err := stream.StreamWithContext(ctx, remotecommand.StreamOptions{Stdin: stdin, Stdout: stdout, Stderr: stderr}); {
	case apierrors.IsForbidden(err):
		return fmt.Errorf("cannot run %s in pod %s of cluster %s: %w. You need pods/exec permission there. If a TerminalPolicy applies, "+
			"it must also allow the command (docs/terminal.md)", command[0], pod, cluster, err)
	case err != nil:
		return fmt.Errorf("the command failed in pod %s of cluster %s: %w", pod, cluster, err)
	}
	return nil
}
