package arrive

import (
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

// Controllers of kube-controller-manager.
const (
	bookkeepers         = "clusterrole-aggregation,garbagecollector,pvc-protection,pv-protection,resourcequota"
	workloadControllers = ",deployment,replicaset,statefulset,daemonset,job,disruption,endpoint,endpointslice,endpointslicemirroring"
)

// fleet is a hub and two clusters. Comparisons place in north, and write directly to south.
type fleet struct{ hub, north, south *server }

// TestKeepFleet runs a fleet until it is interrupted, for other runs with the same -fleet.
func TestKeepFleet(t *testing.T) {
	if *kept == "" {
		t.Skip("give -fleet FOLDER")
	}
	startFleet(t, *kept, bookkeepers+workloadControllers)
	t.Log("the fleet runs; its kubeconfigs are in", *kept)
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	<-ctx.Done()
}

func openFleet(t *testing.T, controllers string) *fleet {
	if testing.Short() {
		t.Skip("starts a hub and API servers")
	}
	dir := *kept
	if dir == "" {
		dir = t.TempDir()
		startFleet(t, dir, controllers)
	}
	return &fleet{hub: connect(t, dir, "hub"), north: connect(t, dir, "north"), south: connect(t, dir, "south")}
}

// startFleet writes the kubeconfigs hub, north and south into dir.
func startFleet(t *testing.T, dir, controllers string) {
	f, address := startServers(t, dir, controllers)
	f.north.join(t, f.hub, address)
	f.south.join(t, f.hub, address)
	f.hub.does(t, "kubectl wait clusters --all --for=condition=Leased --timeout="+patience.String())
}

// startServers starts a hub and two clusters without agents.
func startServers(t *testing.T, dir, controllers string) (_ *fleet, hubAddress string) {
	member, err := hubprocess.Alone(t.TempDir())
	must(t, err)
	kubeapi.Run(t, program(t, "tripod-hub"), "--config", member.Config)
	north, south := startCluster(t, dir, "north", controllers), startCluster(t, dir, "south", controllers)
	eventually(t, "the hub is ready", func() error {
		_, err := member.Ready(t.Context())
		return err
	})
	write(t, filepath.Join(dir, "hub"), read(t, filepath.Join(member.Data, "admin.kubeconfig")))
	return &fleet{hub: connect(t, dir, "hub"), north: north, south: south}, member.Address
}

// startCluster runs a control plane that calls no webhook and no Service: no pod runs there.
func startCluster(t *testing.T, dir, name, controllers string) *server {
	admin := kubeapi.Start(t, "--allow-privileged", "--enable-aggregator-routing",
		"--disable-admission-plugins", "TaintNodesByCondition,MutatingAdmissionWebhook,ValidatingAdmissionWebhook")
	writeKubeconfig(t, filepath.Join(dir, name), admin.Host, admin.BearerToken)
	s := connect(t, dir, name)
	kubeapi.Run(t, kubeapi.Program(t), "kube-controller-manager", "--kubeconfig", s.kubeconfig, "--controllers", controllers,
		"--leader-elect=false", "--secure-port=0", "--kube-api-qps=200")
	return s
}

// join applies the agent's manifest, and runs an agent as the manifest's service account.
func (s *server) join(t *testing.T, hub *server, address string) {
	s.applies(t, "", hub.does(t, "tripodctl agent-manifest "+s.name+" --region "+s.name+" --center "+s.name+"-1"))
	s.runAgent(t, address)
}

// runAgent runs the agent of a cluster that has its manifest, until the test ends.
func (s *server) runAgent(t *testing.T, address string, flags ...string) {
	var secret corev1.Secret
	must(t, s.Get(t.Context(), client.ObjectKey{Namespace: "tripod-system", Name: "tripod-agent-join"}, &secret))
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	writeKubeconfig(t, kubeconfig, s.host, strings.TrimSpace(s.does(t, "kubectl -n tripod-system create token tripod-agent --duration=24h")))
	kubeapi.Run(t, program(t, "tripod-agent"), append([]string{"--cluster=" + s.name, "--hub", address, "--kubeconfig", kubeconfig,
		"--join-token-file", file(t, string(secret.Data["token"])), "--listen-guard", "127.0.0.1:0", "--listen-health", "", "--listen-webhook", ""}, flags...)...)
}

func writeKubeconfig(t *testing.T, path, host, token string) {
	must(t, clientcmd.WriteToFile(clientcmdapi.Config{
		Clusters:  map[string]*clientcmdapi.Cluster{"c": {Server: host, InsecureSkipTLSVerify: true}},
		AuthInfos: map[string]*clientcmdapi.AuthInfo{"c": {Token: token}},
		Contexts:  map[string]*clientcmdapi.Context{"c": {Cluster: "c", AuthInfo: "c"}}, CurrentContext: "c",
	}, path))
}

// newNamespace makes a namespace in the hub.
func (f *fleet) newNamespace(t *testing.T) string {
	name := "t-" + rand.String(8)
	f.hub.hasNamespace(t, name)
	return name
}
