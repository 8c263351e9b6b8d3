package tasks

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/manual"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

// startFleet starts a hub, and joins the clusters north-1 and south-1 as the manual describes. No pods run in the clusters.
func startFleet(t *testing.T) shell {
	s := newShell(t)
	member, err := hubprocess.Alone(t.TempDir())
	must(t, err)
	kubeapi.Run(t, filepath.Join(s.bin, "tripod-hub"), "--config", member.Config)
	machine{s, member}.awaitReady(t)
	s = s.with("DATADIR", member.Data)
	s.run(t, "cp DATADIR/admin.kubeconfig hub.kubeconfig")
	for _, region := range []string{"north", "south"} {
		joinCluster(t, s.with("frankfurt", region, "north", region), region+"-1", member.Address)
	}
	contains(t, s.using("hub.kubeconfig").eventually(t, manual.Commands(t, "gateway", "Create a kubeconfig")...), "tripod-system")
	return s.using("fleet.kubeconfig")
}

// joinCluster starts the agent in place of a kubelet, while the manual's command waits for the cluster to become ready.
func joinCluster(t *testing.T, s shell, name, hubAddress string) {
	admin := kubeapi.Start(t)
	writeKubeconfig(t, s.path(name+".kubeconfig"), admin.Host, admin.BearerToken)
	s = s.using(name + ".kubeconfig")
	kubeapi.Run(t, kubeapi.Program(t), "kube-controller-manager", "--kubeconfig", s.path(name+".kubeconfig"),
		"--controllers", "clusterrole-aggregation", "--leader-elect=false", "--secure-port=0")
	s.write(t, "node.yaml", "apiVersion: v1\nkind: Node\nmetadata: {name: node}\nstatus: {conditions: [{type: Ready, status: 'True'}]}")
	s.run(t, "kubectl create -f node.yaml")

	awaitJoin := s.start(t, manual.Commands(t, "install", "Join with tripodctl")...)
	s.eventually(t, "kubectl -n tripod-system get deployment tripod-agent",
		"kubectl -n tripod-system get secret tripod-agent-join -o jsonpath={.data.token} | base64 -d > "+name+".token",
		"kubectl -n tripod-system create token tripod-agent > account.token")
	token, err := os.ReadFile(s.path("account.token"))
	must(t, err)
	writeKubeconfig(t, s.path(name+".agent"), admin.Host, strings.TrimSpace(string(token)))
	kubeapi.Run(t, filepath.Join(s.bin, "tripod-agent"), "--cluster="+name, "--hub", hubAddress, "--kubeconfig", s.path(name+".agent"),
		"--join-token-file", s.path(name+".token"), "--listen-guard", "127.0.0.1:0", "--listen-health", "")
	contains(t, awaitJoin(), name+": Ready")
}

func writeKubeconfig(t *testing.T, path, host, token string) {
	must(t, clientcmd.WriteToFile(clientcmdapi.Config{
		Clusters:  map[string]*clientcmdapi.Cluster{"c": {Server: host, InsecureSkipTLSVerify: true}},
		AuthInfos: map[string]*clientcmdapi.AuthInfo{"c": {Token: token}},
		Contexts:  map[string]*clientcmdapi.Context{"c": {Cluster: "c", AuthInfo: "c"}}, CurrentContext: "c",
	}, path))
}
