package install

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/test/manual"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/machine"
)

// hubMembers are the names that the manual gives to the members in lab.DefaultCenters.
var hubMembers = []string{"hub-a", "hub-b", "hub-c"}

// fleet is three clusters in which a person installs a release with the commands of docs/install.md.
type fleet struct {
	*person
	lab *lab.Lab
	// examples are pairs of an example value of the manual and its value in the lab.
	examples []string
	// startServices does what systemd would do when the machines boot. The lab's machines have no init system.
	startServices func()
}

func newFleet(t *testing.T) *fleet {
	skipInSlice(t)
	f := &fleet{person: withRelease(t), startServices: func() {}}
	f.lab = f.bootClusters(lab.DefaultCenters()...)
	f.run(`./install.sh programs; ln -s "$SOURCE/deploy" .; install -m 600 ` + f.lab.Kubeconfig() + " clusters.kubeconfig")
	f.examples = []string{"0.1.0", *version, "registry.example.test/tripod", "tripod.dev", "apps.example.test", "example.test",
		"multikind ", `"$SOURCE/bin/multikind" --name ` + labName() + " "}
	for i, c := range f.lab.Centers() {
		f.examples = append(f.examples, hubMembers[i]+".example.test", c.Address.String(), fmt.Sprint("192.0.2.1", i+1), c.Address.String())
	}
	for i, c := range f.lab.Centers() {
		f.examples = append(f.examples, fmt.Sprint("192.0.2.", i+1), c.Address.String())
	}
	return f
}

// adapt replaces pairs of strings in a text of the manual, and then its example values.
func (f *fleet) adapt(text string, pairs ...string) string {
	f.t.Helper()
	return manual.Substitute(f.t, strings.NewReplacer(pairs...).Replace(text), f.examples...)
}

func (f *fleet) follow(blocks []string, pairs ...string) {
	f.t.Helper()
	script := f.adapt(strings.Join(blocks, ""), pairs...)
	f.t.Logf("%s\n%s", time.Now().Format(time.TimeOnly), script)
	f.t.Log(f.run(script))
}

// use makes a cluster the current context.
func (f *fleet) use(cluster string) {
	f.export("KUBECONFIG=" + f.home + "/clusters.kubeconfig")
	f.run("kubectl config use-context " + lab.DirectContext(cluster))
}

func (f *fleet) onNode(node, script string) {
	f.t.Helper()
	out, err := must(f.lab.Command(f.t.Context(), node, "sh", "-ec", script)).CombinedOutput()
	if err != nil {
		f.t.Fatalf("%s on %s: %v: %s", script, node, err, out)
	}
}

// installHubInClusters does the work of a cloud provider too: each member gets a volume, and its node's address as its load balancer.
func (f *fleet) installHubInClusters() {
	f.write("hub-values.yaml", f.adapt(manual.Manifests(f.t, "install", "Run the hub in clusters")[0]))
	f.write("volume.yaml", "{apiVersion: v1, kind: PersistentVolume, metadata: {name: hub}, "+
		"spec: {storageClassName: standard, capacity: {storage: 32Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /var/lib/hub}}}")
	f.run("openssl rand -hex 32 > hub-token")
	commands := manual.Commands(f.t, "install", "Run the hub in clusters")
	for i, c := range f.lab.Centers() {
		f.use(c.Name)
		f.onNode(c.Name, "install -d -o 65532 /var/lib/hub") // fsGroup does not apply to a hostPath.
		f.run("kubectl apply -f volume.yaml")
		f.follow(commands[:1], "name=hub-a", "name="+hubMembers[i], "bootstrap=true", fmt.Sprint("bootstrap=", i == 0))
		f.run(`kubectl -n tripod-hub patch service tripod-hub --subresource status -p 'status: {loadBalancer: {ingress: [{ip: ` + c.Address.String() + `}]}}'`)
	}
	f.use("north-1")
	f.follow(commands[1:])
}

// installHubOnMachines unpacks the Debian package, because the lab's /usr and /etc are read-only. make test-machines covers dpkg and systemd.
func (f *fleet) installHubOnMachines() {
	f.run("cd " + f.lab.SANDirectory() + `; dpkg-deb --extract "$RELEASE"/tripod_*_$ARCH.deb .; openssl rand -hex 32 > hub-token`)
	example := manual.Manifests(f.t, "hub-configuration", "Start a hub")[0] + manual.Manifests(f.t, "install", "Run the hub on machines")[0]
	for i, c := range f.lab.Centers() {
		config := f.adapt(example, "name: hub-a\n", "name: "+hubMembers[i]+"\n", "bootstrap: true", fmt.Sprint("bootstrap: ", i == 0),
			"/etc/tripod", machine.SANDir, "192.0.2.1:53", c.Address.String()+":53")
		if err := os.WriteFile(filepath.Join(f.lab.SANDirectory(), c.Name+".yaml"), []byte(config), 0o600); err != nil {
			f.t.Fatal(err)
		}
	}
	f.startServices = func() {
		for _, c := range f.lab.Centers() {
			member := machine.Process{Name: "tripod-hub", Argv: []string{machine.SANDir + "/usr/bin/tripod-hub", "--config", machine.SANDir + "/" + c.Name + ".yaml"}}
			if err := f.lab.Start(f.t.Context(), c.Name, member); err != nil {
				f.t.Fatal(err)
			}
		}
	}
	f.startServices()
	f.eventually("cp " + f.lab.Folder("north-1") + "/disk/lib/tripod/admin.kubeconfig hub.kubeconfig")
}

// joinClusters uses each of the three methods once, and leaves the person with a kubeconfig for the whole fleet.
func (f *fleet) joinClusters() {
	t := f.t
	f.eventually("tripodctl --kubeconfig hub.kubeconfig hub status")

	f.use("north-1")
	f.follow(manual.Commands(t, "install", "Join with tripodctl"), "frankfurt-1", "north-1")

	f.use("north-2")
	f.follow(manual.Commands(t, "install", "Join with Helm"), "frankfurt-1", "north-2", "north-1", "north-2")

	f.use("south-1")
	f.run(f.adapt(`cp -r kustomize/example kustomize/mine; cd kustomize/mine
		tripodctl --kubeconfig ../../hub.kubeconfig join-token south-1 --region south --center south-1 > token`))
	f.write("kustomize/mine/kustomization.yaml", f.adapt(f.run("cat kustomize/mine/kustomization.yaml"), "frankfurt-1", "south-1"))
	f.run("kubectl apply -k kustomize/mine")

	f.eventually("kubectl --kubeconfig hub.kubeconfig wait cluster/south-1 --for condition=Ready")
	f.follow(manual.Commands(t, "install", "Use the fleet"))
	f.export("KUBECONFIG=" + f.home + "/fleet.kubeconfig")
}

func (f *fleet) restorePower() {
	f.lab = powerOn(f.t, lab.DefaultCenters()...)
	f.startServices()
}
