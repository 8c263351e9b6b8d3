// Command oldest is kubernode for the oldest Kubernetes that Tripod supports: the
// upstream entry points of the version in this folder's go.mod, chosen by the first
// argument. etcd and kubectl are left to kubernode-newest beside this program.
// `make test-oldest-kubernetes` boots a lab with it.
package main

import (
	"log"
	"os"
	"syscall"

	"github.com/spf13/cobra"
	"k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-base/cli"
	apiserver "k8s.io/kubernetes/cmd/kube-apiserver/app"
	controllermanager "k8s.io/kubernetes/cmd/kube-controller-manager/app"
	proxy "k8s.io/kubernetes/cmd/kube-proxy/app"
	scheduler "k8s.io/kubernetes/cmd/kube-scheduler/app"
	kubelet "k8s.io/kubernetes/cmd/kubelet/app"
)

var programs = map[string]func() *cobra.Command{
	"kube-apiserver":          apiserver.NewAPIServerCommand,
	"kube-controller-manager": controllermanager.NewControllerManagerCommand,
	"kube-scheduler":          func() *cobra.Command { return scheduler.NewSchedulerCommand() },
	"kubelet":                 kubelet.NewKubeletCommand,
	"kube-proxy":              proxy.NewProxyCommand,
}

func main() {
	if len(os.Args) < 2 || programs[os.Args[1]] == nil {
		log.Fatal(syscall.Exec(os.Args[0]+"-newest", os.Args, os.Environ()))
	}
	// The lab's kube-proxy uses nftables, which is behind a gate in this version.
	if err := feature.DefaultMutableFeatureGate.Set("NFTablesProxyMode=true"); err != nil {
		log.Fatal(err)
	}
	os.Args = os.Args[1:]
	os.Exit(cli.Run(programs[os.Args[0]]()))
}
