package scenario

import (
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/manual"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/internal/webapp"
	"tripod.dev/tripod/test/multikind/machine"
)

// buildJob takes a script. The image provides only a shell.
const buildJob = `{apiVersion: batch/v1, kind: Job, metadata: {name: build}, spec: {backoffLimit: 0, template: {spec: {restartPolicy: Never,
  containers: [{name: build, image: "tripod.dev/postgresql:15", command: [sh, -c, %q], securityContext: {runAsUser: 1000},
    env: [{name: PATH, value: "/lab:/usr/bin:/bin"}, {name: HOME, value: /tmp}, {name: COSIGN_PASSWORD}],
    volumeMounts: [{name: lab, mountPath: /lab}, {name: work, mountPath: /build}, {name: keys, mountPath: /keys}]}],
  volumes: [{name: lab, hostPath: {path: /run/tripod/bin}}, {name: work, emptyDir: {}}, {name: keys, emptyDir: {}}]}}}}`

// prepareBuild makes the recipe's inputs, and prints the public key.
const prepareBuild = `set -e; cd /keys; cosign generate-key-pair; cat cosign.pub; cp /lab/webapp /build; tar -C /etc -cf /tmp/base.tar passwd
crane append --new_layer /tmp/base.tar --new_tag registry.example.test/base:1
crane mutate registry.example.test/base:1 --set-platform linux/$(dpkg --print-architecture) --entrypoint /webapp --env VERSION=built
`

// startRegistries runs a registry in each center, as the mirror of the one in north-1. It returns what replaces the manual's names.
func (f *Fleet) startRegistries(t *testing.T) *strings.Replacer {
	at := func(center string) string { return f.address(center) + ":5000" }
	for _, c := range f.Lab.Centers() {
		const serve = `mkdir -p "$0"; printf 'server = "http://%s"\n[host."http://%s"]\n' "$1" "$2" >"$0/hosts.toml"; ` +
			`echo '{version: 0.1, http: {addr: ":5000"}, storage: {inmemory: {}}}' >/run/registry.yaml; exec "$3" serve /run/registry.yaml`
		noError(t, f.Lab.Start(t.Context(), c.Name, machine.Process{Name: "registry", Argv: []string{"/bin/sh", "-ec", serve,
			"/run/containerd/certs.d/" + at("north-1"), at("north-1"), at(c.Name), filepath.Join(machine.BinDir, "docker-registry")}}))
	}
	return strings.NewReplacer("north.registry.example.test", at("north-2"), "south.registry.example.test", at("south-1"), "registry.example.test", at("north-1"))
}

// buildImage runs the recipe in a pod, and returns the public key.
func (f *Fleet) buildImage(t *testing.T, registries *strings.Replacer) string {
	builder := &shop{Fleet: f, namespace: "default"}
	script := registries.Replace(prepareBuild + manual.Commands(t, "recipes", "Build an image and copy it to each center")[0])
	must(t)(f.Kubectl(t.Context(), strings.NewReader(fmt.Sprintf(buildJob, script)), "--context", "direct-north-1", "apply", "-f", "-"))
	builder.kubectl(t, "direct-north-1", "wait job/build --for=jsonpath={.status.conditions[0].status}=True --timeout=2m")
	log := builder.kubectl(t, "direct-north-1", "logs job/build")
	if builder.kubectl(t, "direct-north-1", "get job/build -o jsonpath={.status.succeeded}") != "1" {
		t.Fatalf("the build has failed: %s", log)
	}
	const end = "-----END PUBLIC KEY-----"
	return log[strings.Index(log, "-----BEGIN") : strings.Index(log, end)+len(end)]
}

func TestS223AFailoverNeedsNoSourceRegistry(t *testing.T) {
	f, ctx := fleetForReleases(t), t.Context()
	t.Cleanup(func() { discardLab(t) })
	registries := f.startRegistries(t)
	key := f.buildImage(t, registries)
	app := f.deployApp(t, webapp.App{Clusters: []string{"north-1", "north-2", remoteCenter}, Replicas: 1, Divide: true, Trigger: v1alpha1.ReleaseAutomatic})
	team := &shop{Fleet: f.Fleet, namespace: app.Namespace}
	apply := func(manifest string) {
		must(t)(f.Kubectl(ctx, strings.NewReader(manifest), "--context", "hub", "-n", app.Namespace, "apply", "-f", "-"))
	}
	awaitPreflight := func(result v1alpha1.PreflightResult) {
		noError(t, f.await(ctx, 2*time.Minute, "the image check has the result "+string(result), func(context.Context) (string, error) {
			if got := team.kubectl(t, "hub", `get tapp/web -o jsonpath={.status.preflight[?(@.check=="ImagePolicy")].result}`); strings.Count(got, string(result)) < 2 {
				return team.kubectl(t, "hub", "get placement/web -o jsonpath={.status.images}"), nil
			}
			return "", nil
		}))
	}
	awaitServed := func(cluster string) {
		noError(t, f.await(ctx, 2*time.Minute, cluster+" serves the new image", func(ctx context.Context) (string, error) {
			request, err := app.NodePort(ctx, cluster)
			if err == nil && len(request.Send(ctx, 1).Where(webapp.Has(webapp.HeaderVersion, "built"))) == 0 {
				return "another version responds", nil
			}
			return "", err
		}))
	}
	policy := strings.NewReplacer("shop", app.Namespace, "PUBLIC-KEY", fmt.Sprintf("%q", key),
		"    centers:", "    protocol: HTTP\n    centers:").Replace(registries.Replace(manual.Manifests(t, "recipes", "")[0]))
	withoutMirrors, _, _ := strings.Cut(policy, "    mirrors:")
	apply(`{apiVersion: tripod.dev/v1alpha1, kind: Application, metadata: {name: web}, spec: {placements: [web]}}`)
	apply(withoutMirrors)
	team.kubectl(t, "hub", `patch placement/web --type=merge -p {"spec":{"whenLost":"Move","clusters":{"names":["north-1"]}}}`)
	team.kubectl(t, "hub", `patch deployment/web -p {"spec":{"template":{"spec":{"containers":[{"name":"web","imagePullPolicy":"IfNotPresent","image":"`+
		registries.Replace("registry.example.test/web:2")+`"}]}}}}`)
	awaitServed("north-1")
	says(t, team.kubectl(t, "direct-north-1", "get deployment/web -o jsonpath={..image}"), "@sha256:")
	team.kubectl(t, "hub", `patch placement/web --type=merge -p {"spec":{"clusters":{"names":["north-1","north-2","south-1"]}}}`)
	awaitPreflight(v1alpha1.PreflightFailed)
	apply(policy)
	awaitPreflight(v1alpha1.PreflightPassed)

	const running = "get placement/web -o jsonpath={.status.decisions[?(@.replicas==1)].cluster}"
	says(t, team.kubectl(t, "hub", running), "north-1")
	f.inject(t, fault.Fault{Kind: fault.PowerOff, Center: "north-1"})
	var target string
	noError(t, f.await(ctx, 3*time.Minute, "the pod moves", func(ctx context.Context) (_ string, err error) {
		if target, err = f.Kubectl(ctx, nil, strings.Fields("--context hub -n "+app.Namespace+" "+running)...); target == "" || strings.Contains(target, "north-1") {
			return "it is in " + target, err
		}
		return "", nil
	}))
	awaitServed(target)
	noError(t, f.Repair(ctx))
}

func TestS224InspectionNamesANodeWithoutSNAT(t *testing.T) {
	f, ctx := fleetWithWorkers(t), t.Context()
	t.Cleanup(func() { discardLab(t) })
	partner := startEchoService(t, f.Lab.Centers()[0].Gateway.String())
	network := netip.PrefixFrom(partner.Addr(), 24).Masked()
	first := network.Addr().As4()
	first[3] = 224
	egress := netip.PrefixFrom(netip.AddrFrom4(first), 28)
	next := egress.Addr()
	translate := func(node string) {
		next = next.Next()
		command, err := f.Lab.Command(ctx, node, "ip", "address", "add", next.String()+"/32", "dev", "eth0")
		noError(t, err)
		if out, err := command.CombinedOutput(); err != nil {
			t.Fatalf("cannot add an address to %s: %v: %s", node, err, out)
		}
		f.nftOn(t, node, fmt.Sprintf("table ip egress {\nchain out {\ntype nat hook postrouting priority srcnat - 1;\nip daddr %s tcp dport %d snat to %s\n}\n}\n",
			partner.Addr(), partner.Port(), next))
	}
	const forgotten = "north-2-worker1"
	untaintControlPlane(t, f, "north-2")
	for _, node := range []string{"north-1", "north-1-worker1", "north-2", remoteCenter} {
		translate(node)
	}
	f.allowInspection(t, network)
	f.inPay(t, "patch", "application/ledger", "--type=merge", "-p", strings.NewReplacer("cards.example.test:443", partner.String(),
		"https://echo.example.test/ip", "http://"+partner.String(), "203.0.113.0/28", egress.String(),
	).Replace(manual.Manifests(t, "recipes", "Give each center fixed egress addresses")[0]))
	noError(t, f.awaitInspection(t, "north-2", forgotten))
	noError(t, f.awaitInspection(t, "north-1", ""))
	translate(forgotten)
	noError(t, f.awaitInspection(t, "north-2", ""))

	f.inPay(t, "patch", "application/ledger", "--type=merge", "-p", `{"spec":{"inspection":{"nodes":"One"}}}`)
	(&shop{Fleet: f, namespace: "pay"}).kubectl(t, "direct-north-2", "wait daemonsets --selector=tripod.dev/prober --for=delete --timeout=2m")
}
