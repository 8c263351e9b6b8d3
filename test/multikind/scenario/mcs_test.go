package scenario

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/mcs-api/config/crd"

	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/lab"
)

// mcsFleet boots a lab without the ledger, and prepares its clusters as the manual says.
func mcsFleet(t *testing.T, config lab.Config) *Fleet {
	t.Helper()
	record(t)
	discardLab(t)
	t.Cleanup(func() { discardLab(t) })
	start := time.Now()
	config.Name, config.Nodes = labName(), lab.NodesReal
	config.BinDir = must(t)(filepath.Abs(cmp.Or(os.Getenv("TRIPOD_PROGRAMS"), folder+"/bin")))
	f, err := Boot(t.Context(), config, func(line string) { fmt.Printf("%7.1fs  %s\n", time.Since(start).Seconds(), line) })
	noError(t, err)
	noError(t, f.Lab.LoadNetworkTools(t.Context()))

	checkout := t.TempDir()
	noError(t, os.MkdirAll(checkout+"/config/crd", 0o755))
	noError(t, os.WriteFile(checkout+"/config/crd/exports.yaml", crd.ServiceExportCRD, 0o644))
	noError(t, os.WriteFile(checkout+"/config/crd/imports.yaml", crd.ServiceImportCRD, 0o644))
	t.Setenv("MCS_API", checkout)
	page, err := os.ReadFile(folder + "/docs/multi-cluster-services.md")
	noError(t, err)
	plugin := regexp.MustCompile("(?s)```corefile\n(.*?)```").FindSubmatch(page)[1]
	for _, c := range f.Lab.Centers() {
		t.Setenv("CONTEXT", lab.DirectContext(c.Name))
		t.Setenv("CLUSTER", c.Name)
		f.follows(t, "multi-cluster-services", "Prepare each cluster")
		corefile := f.kubectlIn(t, c.Name, "", "-n", "kube-system", "get", "configmap", "coredns", "-o", "jsonpath={.data.Corefile}")
		corefile = regexp.MustCompile(`(?s)kubernetes .*?}\n`).ReplaceAllLiteralString(corefile, string(plugin))
		patch, err := json.Marshal(corev1.ConfigMap{Data: map[string]string{"Corefile": corefile}})
		noError(t, err)
		f.kubectlIn(t, c.Name, "", "-n", "kube-system", "patch", "configmap", "coredns", "--type", "merge", "-p", string(patch))
		f.restartCoreDNS(t, c.Name)
	}
	return f
}

// quotesComeFrom opens 20 connections from a pod, and requires answers from exactly these clusters.
func (f *Fleet) quotesComeFrom(client string, servers ...string) look {
	return func(ctx context.Context) (string, error) {
		out, err := f.Kubectl(ctx, nil, "--context", lab.DirectContext(client), "-n", "shop", "exec", "quotes", "--", "sh", "-c",
			"for i in $(seq 20); do nc -d -w 1 quotes.shop.svc.clusterset.local 80 2>&1 || { echo failed; break; }; done")
		if got := slices.Compact(slices.Sorted(strings.FieldsSeq(out))); !slices.Equal(got, servers) {
			return fmt.Sprintf("the answers are %q", out), err
		}
		return "", err
	}
}

// S102: all three clusters run the Service and have the same pod network. Only the northern ones export it.
func TestS102AMultiClusterServiceFailsOver(t *testing.T) {
	const first, second = "north-1", "north-2"
	f, ctx := mcsFleet(t, lab.Config{OverlappingNetworks: true}), t.Context()
	manifest, err := os.ReadFile("testdata/mcs-quotes.yaml")
	noError(t, err)
	for _, c := range f.Lab.Centers() {
		f.kubectlIn(t, c.Name, "", "create", "namespace", "shop")
		t.Setenv("CONTEXT", lab.DirectContext(c.Name))
		f.follows(t, "multi-cluster-services", "Opt a namespace in")
		f.kubectlIn(t, c.Name, "", "-n", "shop", "wait", "--for", "create", "serviceaccount/default")
		f.kubectlIn(t, c.Name, strings.ReplaceAll(string(manifest), "CLUSTER", c.Name), "apply", "-f", "-")
		t.Cleanup(func() {
			if t.Failed() {
				t.Log(f.Kubectl(context.WithoutCancel(ctx), nil, "--context", lab.DirectContext(c.Name), "--request-timeout", "3s", "-n", "shop",
					"get", "pods,serviceexports,serviceimports,services,endpointslices", "-o", "yaml"))
			}
		})
	}
	var changed time.Time
	step := func(what string, change func()) {
		t.Log(what)
		changed = time.Now()
		change()
	}
	expect := func(client string, servers ...string) {
		t.Helper()
		what := fmt.Sprintf("a client in %s reaches %v", client, servers)
		noError(t, f.await(ctx, time.Minute, what, f.quotesComeFrom(client, servers...)))
		t.Logf("%s after %v", what, time.Since(changed).Round(100*time.Millisecond))
	}
	inFirstPod := func(command string) func() {
		return func() { f.kubectlIn(t, first, "", "-n", "shop", "exec", "quotes", "--", command, "/tmp/unready") }
	}
	powerOff := func() {
		_, err := f.Inject(ctx, fault.Fault{Kind: fault.PowerOff, Center: second})
		noError(t, err)
	}

	step("two clusters export the Service", func() {
		for _, cluster := range []string{first, second} {
			t.Setenv("CONTEXT", lab.DirectContext(cluster))
			f.follows(t, "multi-cluster-services", "Export a Service")
		}
	})
	expect(remoteCenter, first, second)
	expect(first, first)
	expect(second, second)
	podIP := func(cluster string) string {
		return f.kubectlIn(t, cluster, "", "-n", "shop", "get", "pod", "quotes", "-o", "jsonpath={.status.podIP}")
	}
	says(t, podIP(second), "10.100.0.")
	says(t, podIP(first), "10.100.0.")

	step("the pod of north-1 becomes unready", inFirstPod("touch"))
	expect(first, second)
	expect(remoteCenter, second)
	step("the pod becomes ready", inFirstPod("rm"))
	expect(first, first)
	expect(remoteCenter, first, second)

	step("all hub members hang", func() { f.onAllHubMembers(t, fault.Stop) })
	noError(t, f.Throughout(ctx, leaseTTL, "remote clients keep connecting", f.quotesComeFrom(remoteCenter, first, second)))
	step("the pod becomes unready without the hub", inFirstPod("touch"))
	expect(first, second)
	step("the pod becomes ready without the hub", inFirstPod("rm"))
	expect(first, first)
	step("the hub returns", func() { f.onAllHubMembers(t, fault.Cont) })
	noError(t, f.Throughout(ctx, 2*leaseTTL, "the hub's return removes no endpoint", f.quotesComeFrom(remoteCenter, first, second)))
	noError(t, f.AwaitClusters(ctx))

	noError(t, f.LeadFrom(ctx, first))
	step("north-2 loses power", powerOff)
	expect(remoteCenter, first)
	step("north-2 returns", func() { noError(t, f.Repair(ctx)) })
	expect(remoteCenter, first, second)

	noError(t, f.LeadFrom(ctx, second))
	step("north-2 loses power with the hub's leader", powerOff)
	expect(remoteCenter, first)
	says(t, f.kubectlIn(t, remoteCenter, "", "-n", "shop", "get", "serviceimport", "quotes", "-o", "jsonpath={.status.clusters}"), second)
}

// S103: the suite tells clusters apart by their pod IPs, so the pod networks differ here. They are not routed.
func TestS103MultiClusterServicesConform(t *testing.T) {
	f, ctx := mcsFleet(t, lab.Config{}), t.Context()
	var contexts []string
	for _, cluster := range []string{"north-1", remoteCenter} {
		contexts = append(contexts, lab.DirectContext(cluster))
		f.kubectlIn(t, cluster, "", "apply", "-f", "testdata/mcs-opt-in.yaml")
		noError(t, f.await(ctx, time.Minute, "new namespaces are opted in", func(ctx context.Context) (string, error) {
			out, err := f.Kubectl(ctx, nil, "--context", lab.DirectContext(cluster), "create", "namespace", "mcs-conformance-0", "--dry-run=server", "-o", "yaml")
			if strings.Contains(out, "tripod.dev/hub-namespace") {
				return "", nil
			}
			return out, err
		}))
	}
	suite := f.prepare(ctx, "mcs-conformance", "-kubeconfig", f.Lab.Kubeconfig(), "-contexts", strings.Join(contexts, ","), "-project", "Tripod",
		"-ginkgo.label-filter", "!(Headless && DNS)", "-ginkgo.fail-on-empty", "-ginkgo.v", "-ginkgo.no-color")
	suite.Dir, suite.Stdout, suite.Stderr = folder+"/_scenarios/mcs", t.Output(), t.Output()
	noError(t, os.MkdirAll(suite.Dir, 0o755))
	if err := suite.Run(); err != nil {
		t.Fatalf("run the conformance suite, which `make mcs-conformance` builds: %v", err)
	}
}
