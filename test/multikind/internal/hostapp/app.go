package hostapp

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/deploy/hosts"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/internal/webapp"
)

// App is a Helm release of the chart on the hub. Of the embedded App, it uses the names, one cluster, Version and RouteMode.
type App struct {
	*webapp.App
	Hosts *Hosts
	// Helm is the path of the program.
	Helm string
	// PodService gets PodPercent of the requests.
	PodService string
	PodPercent int
	// Tasks is the chart's value tasks.
	Tasks map[string][]map[string]string
}

// Deploy installs the first version, and waits until all hosts serve it.
func (a *App) Deploy(ctx context.Context) error {
	err := a.Env.AwaitHub(ctx, func(ctx context.Context, hub client.Client) error {
		return client.IgnoreAlreadyExists(hub.Create(ctx, &corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Namespace: a.Namespace, Name: "host-key", Annotations: map[string]string{v1alpha1.AnnotationSkipRelease: "true"}},
			Type:       corev1.SecretTypeSSHAuth, StringData: map[string]string{corev1.SSHAuthPrivateKey: a.Hosts.PrivateKey},
		}))
	})
	if err == nil {
		err = a.ApplyRoute(ctx)
	}
	if err == nil {
		err = a.Edit(ctx)
	}
	if err != nil {
		return err
	}
	return a.AwaitDeployed(ctx)
}

// Edit installs or upgrades the chart with the current values, and waits until the hub has stored them as a revision.
func (a *App) Edit(ctx context.Context) error {
	directory, err := os.MkdirTemp("", "tripod-hosts-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(directory)
	type object = map[string]any
	values, err := json.Marshal(object{
		"image": Image(a.Version), "hosts": object{a.Clusters[0]: a.Hosts.Addresses()}, "unit": Unit, "directory": Directory,
		"ssh":     object{"secret": "host-key", "knownHosts": a.Hosts.KnownHosts()},
		"pods":    object{"service": a.PodService, "percent": a.PodPercent},
		"tasks":   object{"beforeRestart": a.Tasks["beforeRestart"], "afterRestart": a.Tasks["afterRestart"]},
		"release": object{"debounceSeconds": 1, "minHealthySeconds": 1, "pods": object{"drainSeconds": 1}},
	})
	if err := errors.Join(err, os.CopyFS(directory, hosts.Chart)); err != nil {
		return err
	}
	helm := exec.CommandContext(ctx, a.Helm, "upgrade", "--install", a.Name, filepath.Join(directory, "chart"), "--values", "-",
		"--kubeconfig", a.Hosts.kubeconfig, "--kube-context", "hub", "--namespace", a.Namespace)
	helm.Stdin = bytes.NewReader(values)
	if out, err := helm.CombinedOutput(); err != nil {
		return fmt.Errorf("install the chart: %w: %s", err, out)
	}
	return a.EditObjects(ctx, nil)
}

// CheckVersion returns an error unless a host has exactly one complete current version, and runs it.
func (a *App) CheckVersion(ctx context.Context, host int, version string) error {
	_, digest, err := Artifact(version)
	if err != nil {
		return err
	}
	vm := a.Hosts.VMs[host]
	got, err := vm.Run(ctx, "cd "+Directory+"; ls -d releases/*/conf >/dev/null; "+
		"echo $(readlink current running) $(curl -sfo /dev/null -w '%header{server}' localhost:8080)")
	if want := fmt.Sprintf("releases/%s %[1]s %s", digest, version); err == nil && got != want {
		return fmt.Errorf("host %s has the links and the version %q, want %q", vm.Name, got, want)
	}
	return err
}
