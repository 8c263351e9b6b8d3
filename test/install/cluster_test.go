package install

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/toolbox/rootfs"
)

const (
	rolledOut = "kubectl $EAST -n tripod-system rollout status deployment/tripod-agent --timeout 3m"
	traces    = "kubectl $EAST get namespaces,clusterroles,clusterrolebindings -o name | sed -n /tripod/p"
)

func labName() string { return cmp.Or(os.Getenv("TRIPOD_LAB_NAME"), "scenario") + "-install" }

// powerOn starts or repairs a lab with one cluster in each center, and without Tripod.
func powerOn(t *testing.T, centers ...string) *lab.Lab {
	t.Helper()
	l, err := lab.Up(t.Context(), lab.Config{Name: labName(), BinDir: "../../bin", Nodes: lab.NodesReal, Centers: centers, Hub: new(false)}, func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// bootCluster boots one cluster, which the flags in $EAST select.
func (p *person) bootCluster() *lab.Lab {
	l := p.bootClusters("east-1")
	p.export("EAST=--kubeconfig=" + l.Kubeconfig())
	return l
}

// bootClusters gives the person real clusters, and the unpacked offline archive, whose images every node has.
func (p *person) bootClusters(centers ...string) *lab.Lab {
	t := p.t
	t.Helper()
	down := func() {
		if t.Failed() && os.Getenv("TRIPOD_KEEP_LAB") != "" {
			return
		}
		if err := lab.Down(context.WithoutCancel(t.Context()), "", labName(), func(string) {}); err != nil {
			t.Error(err)
		}
	}
	down()
	t.Cleanup(down)
	l := powerOn(t, centers...)
	ctr := must(must(rootfs.FindCache()).Ensure(t.Context(), func(string) {})).Command(t.Context(), "ctr")
	p.write("ctr", "#!/bin/sh\nexec '"+strings.Join(ctr.Args, "' '")+`' "$@"`)
	t.Cleanup(func() {
		for _, name := range centers {
			if t.Failed() {
				t.Log(p.try(fmt.Sprintf("kubectl --kubeconfig %s --context %s --request-timeout 5s get pods -A; tail -n 8 %s/logs/pods/*tripod*/*/*.log",
					l.Kubeconfig(), lab.DirectContext(name), l.Folder(name))))
			}
		}
	})
	p.run(`tar -xf "$RELEASE"/*_offline.tar --strip-components 1; chmod +x ctr`)
	for _, name := range centers {
		enter := must(l.Command(t.Context(), name, "true")).Args
		p.run("CONTAINERD_ADDRESS=/proc/" + enter[slices.Index(enter, "--target")+1] + "/root" + center.ContainerdSocket + " PATH=$PWD:$PATH ./install.sh import")
	}
	return l
}

// proxyToHub returns the URL of a proxy on host. The trial hub listens on loopback, so
// pods reach it in no other way.
func proxyToHub(t *testing.T, host string) string {
	listener := must(net.Listen("tcp", host+":0"))
	t.Cleanup(func() { listener.Close() })
	go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Proxy-Authorization") != "Basic YW5uOnNlY3JldA==" || r.URL.Hostname() != hubprocess.Loopback(1) {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		hub, err := net.Dial("tcp", r.Host)
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		agent, _, _ := http.NewResponseController(w).Hijack()
		defer agent.Close()
		fmt.Fprint(agent, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { io.Copy(hub, agent); hub.Close() }()
		io.Copy(agent, hub)
	}))
	return "http://ann:secret@" + listener.Addr().String()
}

func TestFromTheOfflineArchiveToAPlacementAndBack(t *testing.T) {
	p := withRelease(t)
	t.Parallel()
	proxy := proxyToHub(t, p.bootCluster().Centers()[0].Gateway.String())
	p.run("./install.sh try", "The hub is ready")
	p.write("values.yaml", "podSecurity: restricted\nresources: {limits: {memory: 2Gi}}\nproxy: "+proxy)
	p.run("tripodctl agent-manifest east-1 --region east --center east-1 -f values.yaml --without roles --wait 2>progress | kubectl $EAST apply -f -")
	p.run("cat progress", "waiting for the agent", "east-1: Ready", "next: ")

	p.write("placement.yaml",
		"apiVersion: tripod.dev/v1alpha1\nkind: Placement\nmetadata: {name: hello}\nspec: {resources: [{apiVersion: v1, kind: ConfigMap, name: hello}]}")
	p.run("kubectl create namespace web; kubectl -n web create configmap hello; kubectl -n web apply -f placement.yaml; tripodctl kubeconfig > fleet")
	p.eventually("kubectl --kubeconfig fleet --context east-1 -n web get configmap hello")

	p.silent("tripodctl agent-manifest east-1 --upgrade | kubectl $EAST diff -f -")
	if !testing.Short() {
		p.run("tripodctl agent-manifest east-1 --upgrade --log-level debug | kubectl $EAST apply -f -; " + rolledOut)
		p.run("kubectl $EAST -n tripod-system get pods -o yaml", "memory: 2Gi", "--log-level=debug")
	}

	p.run("tripodctl agent-manifest east-1 --upgrade | kubectl $EAST delete --ignore-not-found -f -; PURGE=1 ./install.sh remove")
	p.silent(traces)
	p.silent("find prefix state -type f")
}

// Three members from the hub's chart, and an agent by Helm, then by kustomize.
func TestByHelmAndKustomize(t *testing.T) {
	skipInSlice(t)
	p := withRelease(t)
	p.installHub(p.bootCluster())
	tripodctl := "kubectl $EAST -n tripod-hub exec a-0 -- tripodctl "
	p.export("HUB=a.tripod-hub.svc,b.tripod-hub.svc,c.tripod-hub.svc")
	p.eventually(tripodctl + "hub status")
	p.run(tripodctl+"kubeconfig --server hub.example.test", "https://hub.example.test:6443", "client-key-data")

	p.run(tripodctl + "join-token east-1 --region east --center east-1 > token")
	p.run(`helm $EAST install tripod-agent tripod-agent-$VERSION.tgz --set "cluster=east-1,hub={$HUB},podSecurity=restricted,resources.limits.memory=2Gi" --set-file joinToken=token --wait`)
	p.run("helm $EAST upgrade tripod-agent tripod-agent-$VERSION.tgz --reset-then-reuse-values --set logLevel=debug --wait")
	p.run("kubectl $EAST -n tripod-system get deployment -o yaml", "memory: 2Gi", "--log-level=debug")
	p.run("helm $EAST -n tripod-hub upgrade a tripod-hub-$VERSION.tgz --reset-then-reuse-values --set config.storeHistory=2h --wait")
	p.eventually(tripodctl + "hub status; " + tripodctl + "clusters | grep east-1")
	p.run("helm $EAST uninstall tripod-agent --wait")

	p.run(tripodctl + "join-token frankfurt-1 --region east --center east-1 > kustomize/example/token")
	p.run(uncommentOptions + "kustomize/example/kustomization.yaml")
	p.run(`sed -i "/PROXY/d; /^images/d; /newName/d; s/arm64/$ARCH/; s/TRIPOD_HUB=.*/TRIPOD_HUB=$HUB/" kustomize/example/kustomization.yaml`)
	p.run("kubectl $EAST apply -k kustomize/example; " + rolledOut)
	p.run("kubectl $EAST delete -k kustomize/example; helm $EAST -n tripod-hub uninstall a b c; kubectl $EAST delete namespace tripod-hub")
	p.silent(traces)
}

func (p *person) installHub(l *lab.Lab) {
	each := func(text string) (all string) {
		for _, name := range []string{"a", "b", "c"} {
			all += strings.ReplaceAll(text, "NAME", name) + "\n"
		}
		return all
	}
	// The lab's volumes are folders of the node, which fsGroup does not reach.
	if err := must(l.Command(p.t.Context(), "east-1", "sh", "-c", each("install -d -o 65532 /var/lib/hub-NAME"))).Run(); err != nil {
		p.t.Fatal(err)
	}
	p.write("volumes.yaml", each("---\n{apiVersion: v1, kind: PersistentVolume, metadata: {name: NAME}, spec: "+
		"{storageClassName: hub, capacity: {storage: 32Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /var/lib/hub-NAME}}}"))
	p.write("hub.yaml", "storage: {className: hub}\nresources: {requests: {cpu: 300m}}\nconfig:\n  dns: {listen: ':5353', zones: [example.test]}\n  members:\n"+
		each("  - {name: NAME, region: east, center: NAME, address: NAME.tripod-hub.svc}"))
	p.run(`kubectl $EAST apply -f volumes.yaml; kubectl $EAST create namespace tripod-hub
		kubectl $EAST label namespace tripod-hub pod-security.kubernetes.io/enforce=restricted
		openssl rand -hex 32 > hub-token; kubectl $EAST -n tripod-hub create secret generic tripod-hub --from-file hub-token`)
	p.run("first=true; " +
		each("helm $EAST -n tripod-hub install NAME tripod-hub-$VERSION.tgz -f hub.yaml --set config.name=NAME,config.bootstrap=$first; first=false"))
	p.run(each("kubectl $EAST -n tripod-hub rollout status statefulset/NAME --timeout 3m"))
}
