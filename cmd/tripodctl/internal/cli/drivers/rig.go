package drivers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/builtin"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/driver/conformance"
	"tripod.dev/tripod/failover/driver/hook"
	"tripod.dev/tripod/failover/driver/socket"
)

// driverUnderTest holds the flags of `driver test`.
type driverUnderTest struct {
	name, socket, hooks, kubeconfig, context string
	dataset, cluster, address, restart, peer string
	parameters                               []string
	timeout                                  time.Duration
	log                                      *slog.Logger
}

func (s driverUnderTest) rig(ctx context.Context) (rig conformance.Rig, err error) {
	rig = conformance.Rig{Name: s.name, Address: s.address, Patience: s.timeout, Peer: s.peer}
	if s.timeout <= 0 {
		return rig, errors.New("--patience must be above 0, for example 30s")
	}
	if rig.Dataset, err = s.replica(); err != nil {
		return rig, err
	}
	forgets := false // the driver has no process that outlives a call
	switch {
	case s.socket != "" && s.hooks != "":
		err = errors.New("--socket and --hooks cannot be combined: pass only one of them")
	case s.socket != "":
		rig.Driver, err = s.behindSocket()
	case s.hooks != "":
		rig.Driver, forgets, err = s.declaredHook()
	default:
		rig.Driver, err = s.builtIn()
	}
	if forgets {
		rig.Lapse = func() {}
	}
	if err != nil || s.restart == "" {
		return rig, err
	}
	_, err = exec.LookPath(s.restart)
	rig.Lapse = func() {
		if err := exec.CommandContext(ctx, s.restart).Run(); err != nil {
			s.log.Error("the --restart command failed, so the result of the next conformance test is unreliable", "error", err)
		}
	}
	return rig, err
}

func (s driverUnderTest) replica() (driver.Dataset, error) {
	d := driver.Dataset{Cluster: s.cluster, Address: s.address, Parameters: map[string]string{}}
	if d.Namespace, d.Name, _ = strings.Cut(s.dataset, "/"); d.Namespace == "" || d.Name == "" {
		return d, fmt.Errorf("--dataset %q is invalid. Use the NAMESPACE/NAME of a replica that was created for this test", s.dataset)
	}
	if s.peer != "" {
		d.Peers = []string{s.peer}
	}
	for _, parameter := range s.parameters {
		name, value, ok := strings.Cut(parameter, "=")
		if !ok || name == "" {
			return d, fmt.Errorf("--parameter %q is invalid: use the form NAME=VALUE", parameter)
		}
		d.Parameters[name] = value
	}
	return d, nil
}

func (s driverUnderTest) behindSocket() (driver.Driver, error) {
	path, err := filepath.Abs(s.socket)
	if err != nil {
		return nil, err
	}
	return socket.New(s.name, path)
}

// declaredHook returns the bare hook, because the agent's checks would hide its faults.
func (s driverUnderTest) declaredHook() (_ driver.Driver, isCommand bool, _ error) {
	hooks, err := hook.Load(s.hooks)
	if err != nil {
		return nil, false, err
	}
	declared, ok := hooks[s.name]
	if !ok {
		return nil, false, fmt.Errorf("the hooks file %s declares no hook %q", s.hooks, s.name)
	}
	opened, err := declared.Open(s.name)
	return opened, len(declared.Command) > 0, err
}

func (s driverUnderTest) builtIn() (driver.Driver, error) {
	entry := builtin.Drivers().Find(s.name)
	switch {
	case entry.New == nil || entry.Name == hook.Name:
		return nil, fmt.Errorf("the command does not know how to reach driver %q. Pass the driver's Unix socket with --socket, or its hooks file with --hooks",
			s.name)
	case entry.Guard != nil:
		return nil, fmt.Errorf("this command cannot test driver %s, which works only with a running hub and database pod. "+
			"Test the driver in a failover rehearsal with `tripodctl drill`", s.name)
	}
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = s.kubeconfig
	config, err := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, &clientcmd.ConfigOverrides{CurrentContext: s.context}).ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("cannot find the replica's cluster: %w", err)
	}
	core, err := corev1client.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	return entry.New(catalog.Agent{Cluster: s.cluster, Namespace: "tripod-system", RESTConfig: config, Secrets: clusterSecrets{core}, Log: s.log})
}

// clusterSecrets implements catalog.Secrets with the user's permissions.
type clusterSecrets struct{ corev1client.SecretsGetter }

func (c clusterSecrets) Secret(ctx context.Context, namespace, name string) (map[string][]byte, error) {
	secret, err := c.Secrets(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	return secret.Data, nil
}
