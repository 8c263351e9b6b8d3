package scenario

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/internal/hostapp"
	"tripod.dev/tripod/test/multikind/internal/webapp"
)

const hostCluster = "north-1"

func (f *Fleet) startHosts(t *testing.T, count int) *hostapp.Hosts {
	t.Helper()
	hosts, err := hostapp.StartHosts(t.Context(), f.Lab, count)
	t.Cleanup(func() { noError(t, hosts.Remove(context.WithoutCancel(t.Context()))) })
	noError(t, err)
	return hosts
}

func TestS217HostsTakePartInReleases(t *testing.T) {
	f := fleetForCanaries(t)
	f.env.Timeout = 2 * time.Minute
	noError(t, hostapp.LoadImages(t.Context(), f.Lab, "v1", "v2", "v3", hostapp.CorruptVersion))
	hosts := f.startHosts(t, 3)
	web := f.deployApp(t, webapp.App{Clusters: []string{hostCluster}, Replicas: 3, RouteMode: "Nearest", InDNS: true})
	shop := &hostapp.App{Hosts: hosts, Helm: filepath.Join(f.config.BinDir, "helm"),
		App: f.newApp(t, webapp.App{Namespace: web.Namespace, Name: "shop", Kind: "StatefulSet", Clusters: web.Clusters, RouteMode: "Nearest"})}
	noError(t, shop.Deploy(t.Context()))
	startLosslessLoad(t, shop.Gateway(hostCluster), web.Gateway(hostCluster))

	f.releaseHostsAndPods(t, shop, web)
	f.expectNamesAcrossHostsAndPods(t, shop, web)
	f.failInstallations(t, shop)
	f.shiftFromHostsToPods(t, shop, web)
}

func expectHostVersions(t *testing.T, shop *hostapp.App, versions ...string) {
	t.Helper()
	for host, version := range versions {
		noError(t, shop.CheckVersion(t.Context(), host, version))
	}
}

func releaseOnHosts(t *testing.T, shop *hostapp.App, version, spec string, others ...*webapp.App) *webapp.Order {
	t.Helper()
	shop.Version = version
	noError(t, shop.Edit(t.Context()))
	order, err := webapp.StartOrder(t.Context(), spec, append(others, shop.App)...)
	noError(t, err)
	return order
}

func (f releaseFleet) releaseHostsAndPods(t *testing.T, shop *hostapp.App, web *webapp.App) {
	const spec = `
stages: [{name: first, groupPercents: [33], onSuccess: Pause}, {name: rest}]
checks: [{name: http, http: {port: 8080, timeoutSeconds: 10}}]`
	web.Version = "v2"
	noError(t, web.Edit(t.Context()))
	order := releaseOnHosts(t, shop, "v2", spec, web)
	awaitPauseAfter(t, order, "first")
	expectHostVersions(t, shop, "v1", "v1", "v2")
	addresses := shop.Hosts.Addresses()
	if got := order.Status.Applications[1].Clusters[0].Hosts; !slices.Equal(got.Names, addresses) || !slices.Equal(got.Updated, addresses[2:]) {
		t.Errorf("the order shows the hosts %+v, want %v with the last one updated", got, addresses)
	}
	shown := f.releaseCommand(t, "show", order)
	t.Log(shown)
	says(t, shown, addresses...)
	abortOrder(t, order)
	expectHostVersions(t, shop, "v1", "v1", "v1")

	order, err := webapp.StartOrder(t.Context(), strings.Replace(spec, "Pause", "Continue", 1), web, shop.App)
	noError(t, err)
	awaitOrderPhase(t, order, v1alpha1.ReleaseSucceeded, "")
	expectHostVersions(t, shop, "v2", "v2", "v2")
	expectResponses(t, shop.Gateway(hostCluster), hostapp.HeaderVersion, "v2")
	expectResponses(t, web.Gateway(hostCluster), webapp.HeaderVersion, "v2")
	expectEachStepOnce(t, order, f.releaseCommand(t, "report", order, "--output", "json"))
}

func (f releaseFleet) expectNamesAcrossHostsAndPods(t *testing.T, shop *hostapp.App, web *webapp.App) {
	_, port, _ := strings.Cut(web.Gateway(hostCluster).Address, ":")
	says(t, must(t)(shop.Hosts.VMs[0].Run(t.Context(), "curl -sSf http://"+web.Host()+":"+port)), hostCluster)
	f.kubectlIn(t, hostCluster, "", "-n", shop.Namespace, "run", "client", "--image", "tripod.dev/webapp:v1", "--restart=Never", "--env", "TRIPOD_POD_IPS=shop",
		"--env", "PORT=80", "--", "smoke-test")
	f.kubectlIn(t, hostCluster, "", "-n", shop.Namespace, "wait", "pod/client", "--for=jsonpath={.status.phase}=Succeeded", "--timeout=40s")
}

// failInstallations breaks the last host, which is updated first. It must keep one complete version each time.
func (f releaseFleet) failInstallations(t *testing.T, shop *hostapp.App) {
	last := shop.Hosts.VMs[2]
	for _, fault := range []struct{ version, cause, start, end string }{
		{hostapp.CorruptVersion, "SHA-256 checksum", ":", ":"},
		{"v3", "full", "fallocate -l $(($(df -Pk /opt | tail -1 | tr -s ' ' | cut -d' ' -f4) + 1024))K /opt/filler || true", ":"},
		{"v3", "unreachable", "rm /opt/filler; systemctl stop ssh.socket ssh.service", "systemctl start ssh"},
	} {
		must(t)(last.Run(t.Context(), fault.start))
		order := releaseOnHosts(t, shop, fault.version, "stages: [{name: all}]")
		awaitCause(t, order, fault.cause)
		says(t, order.Status.Message, last.Address)
		expectHostVersions(t, shop, "v2", "v2", "v2")
		must(t)(last.Run(t.Context(), fault.end))
		abortOrder(t, order)
		shop.Version = "v2"
		noError(t, shop.Edit(t.Context()))
	}

	// The host loses power as soon as it has unpacked the new version.
	shop.Tasks = map[string][]map[string]string{"beforeRestart": {{"shell": "echo left >>registry"}}, "afterRestart": {{"shell": "echo joined >>registry"}}}
	order := releaseOnHosts(t, shop, "v3", "stages: [{name: all}]")
	_, digest, err := hostapp.Artifact("v3")
	noError(t, err)
	must(t)(last.Run(t.Context(), fmt.Sprintf(`timeout 60 sh -c 'until [ -d %s/releases/%s ]; do sleep 0.01; done'`, hostapp.Directory, digest)))
	noError(t, errors.Join(last.PowerOff(t.Context()), last.PowerOn(t.Context())))
	must(t)(last.Run(t.Context(), "test -s "+hostapp.Directory+"/current/conf/server.xml"))
	awaitOrderPhase(t, order, v1alpha1.ReleaseSucceeded, "")
	expectHostVersions(t, shop, "v3", "v3", "v3")
	if got := must(t)(shop.Hosts.VMs[0].Run(t.Context(), "cat /home/deploy/registry")); got != "left\njoined" {
		t.Errorf("the Ansible tasks wrote %q", got)
	}
	shop.Tasks = nil

	// An evicted pod fails no request, and restarts nothing.
	const started = "systemctl show --property MainPID " + hostapp.Unit
	before := must(t)(last.Run(t.Context(), started))
	f.kubectlIn(t, hostCluster, "", "-n", shop.Namespace, "delete", "pod/shop-2")
	f.kubectlIn(t, hostCluster, "", "-n", shop.Namespace, "wait", "pod/shop-2", "--for=create")
	f.kubectlIn(t, hostCluster, "", "-n", shop.Namespace, "wait", "pod/shop-2", "--for=condition=Ready", "--timeout=1m")
	if after := must(t)(last.Run(t.Context(), started)); after != before {
		t.Errorf("the eviction changed %s to %s", before, after)
	}
}

func (f releaseFleet) shiftFromHostsToPods(t *testing.T, shop *hostapp.App, web *webapp.App) {
	shop.PodService = web.Name
	for _, shop.PodPercent = range []int{30, 100} {
		awaitOrderPhase(t, releaseOnHosts(t, shop, shop.Version, "stages: [{name: all}]"), v1alpha1.ReleaseSucceeded, "")
		got := webapp.CountBy(shop.Gateway(hostCluster).Send(t.Context(), 400), webapp.HeaderVersion)[web.Version] / 4
		if t.Logf("the pods answer %d %% of the requests", got); got < shop.PodPercent-10 || got > shop.PodPercent+10 {
			t.Errorf("the pods answer %d %% of the requests, want about %d %%", got, shop.PodPercent)
		}
	}
}
