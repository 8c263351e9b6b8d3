package scenario

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/report"
)

// S135: the policy has the default interval and thresholds.
func TestS135InspectionNamesABlockedPortAndBrokenDNS(t *testing.T) {
	f := fleet(t)
	primary, standby, before := f.pair(t)
	partner := startEchoService(t, fmt.Sprint(f.Lab.Centers()[0].Gateway))
	f.enableInspection(t, partner)
	awaitPassed := func() {
		for _, cluster := range []string{primary, standby, remoteCenter} {
			noError(t, f.awaitInspection(t, cluster, ""))
		}
		noError(t, f.awaitEvery(t.Context(), 2*time.Second, 2*time.Minute, "the probes on nodes pass", func(ctx context.Context) (string, error) {
			_, err := f.Tripodctl(ctx, "inspection")
			return "", err
		}))
	}
	awaitPassed()
	matrices := f.follows(t, "inspection", "Read the results")
	f.tell(matrices)
	says(t, matrices, "APIServer", "Clock", "Link "+standby, "Replication ledger-db/"+standby, "Gateway ledger/",
		", "+f.address(standby), ", "+f.address(remoteCenter)) // These are the source addresses after NAT.

	start := time.Now()
	unblock := f.dropPodTraffic(t, standby, fmt.Sprintf("ip daddr %s tcp dport %d", partner.Addr(), partner.Port()))
	repairDNS := f.dropPodTraffic(t, remoteCenter, "meta l4proto { tcp, udp } th dport 53")
	var measuring sync.WaitGroup
	for _, fault := range []struct{ name, cluster, message string }{
		{"blocked-port", standby, "Dependency cards: tcp://" + partner.String()},
		{"broken-dns", remoteCenter, "DNS: kubernetes.default.svc"},
	} {
		measuring.Go(func() {
			err := f.awaitInspection(t, fault.cluster, fault.message)
			row := report.Row{Bench: "isolation/named/" + fault.name, Ours: time.Since(start).Seconds(), Unit: "s", Better: report.Lower,
				Goal: new(60.0), Incomplete: err != nil}
			if row.Print(os.Stdout) != nil || !row.MeetsGoal() {
				t.Errorf("%s after %.0f s: %v", fault.name, row.Ours, err)
			}
		})
	}
	measuring.Wait()
	noError(t, f.awaitInspection(t, primary, ""))
	unblock()
	repairDNS()
	awaitPassed()
	if wrong, err := unmoved(f, before)(t.Context()); err != nil || wrong != "" {
		t.Errorf("the primary has moved: %s %v", wrong, err)
	}
}

// startEchoService returns the address of an HTTP server that responds with the client's IP address.
func startEchoService(t *testing.T, host string) netip.AddrPort {
	socket, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	noError(t, err)
	t.Cleanup(func() { socket.Close() })
	go http.Serve(socket, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(w, netip.MustParseAddrPort(r.RemoteAddr).Addr())
	}))
	return netip.MustParseAddrPort(socket.Addr().String())
}

func (f *Fleet) enableInspection(t *testing.T, partner netip.AddrPort) {
	setSpec := func(inspection string) {
		must(t)(f.Kubectl(context.WithoutCancel(t.Context()), nil, "--context", "hub", "-n", ledger.Namespace, "patch", "application", "ledger",
			"--type", "merge", "-p", `{"spec":{"inspection":`+inspection+`}}`))
	}
	network := netip.PrefixFrom(partner.Addr(), 24).Masked()
	f.allowInspection(t, network)
	t.Cleanup(func() { setSpec("null") })
	setSpec(fmt.Sprintf(`{"podLabels":{"egress":"cards"},
"dependencies":[{"name":"cards","url":"tcp://%s","egress":{"echoURL":"http://%[1]s","expected":["%s"]}}]}`, partner, network))
}

// allowInspection creates the InspectionPolicy until the test ends.
func (f *Fleet) allowInspection(t *testing.T, network netip.Prefix) {
	t.Cleanup(func() {
		drop(t, f, "hub", "inspectionpolicy/default")
		for _, center := range f.Lab.Centers() { // The hub would delete these pods during the next scenario.
			drop(t, f, "direct-"+center.Name, "deployments,daemonsets", "--all-namespaces", "--selector", "tripod.dev/prober")
		}
	})
	policy := fmt.Sprintf("apiVersion: tripod.dev/v1alpha1\nkind: InspectionPolicy\nmetadata: {name: default}\nspec: {allow: [{networks: [%s]}]}", network)
	must(t)(f.Kubectl(t.Context(), strings.NewReader(policy), "--context", "hub", "apply", "-f", "-"))
}

func (f *Fleet) nftOn(t *testing.T, node, script string) {
	command, err := f.Lab.Command(context.WithoutCancel(t.Context()), node, "nft", "-f", "-")
	noError(t, err)
	command.Stdin = strings.NewReader(script)
	if out, err := command.CombinedOutput(); err != nil {
		t.Errorf("nft on %s: %v: %s", node, err, out)
	}
}

// dropPodTraffic drops the matching packets that a center's node forwards, until repair is called or the test ends.
func (f *Fleet) dropPodTraffic(t *testing.T, center, match string) (repair func()) {
	f.nftOn(t, center, "table ip firewall {\nchain forward {\ntype filter hook forward priority 0; policy accept;\n"+match+" drop\n}\n}\n")
	repair = sync.OnceFunc(func() { f.nftOn(t, center, "delete table ip firewall\n") })
	t.Cleanup(repair)
	return repair
}

// awaitInspection waits until a cluster's preflight check fails with a message or, if that is empty, does not fail.
func (f *Fleet) awaitInspection(t *testing.T, cluster, message string) error {
	return f.awaitEvery(t.Context(), 5*poll, 2*time.Minute, fmt.Sprintf("the inspection of %s reports %q", cluster, message), func(ctx context.Context) (string, error) {
		api, err := f.API()
		if err != nil {
			return "", err
		}
		var app v1alpha1.Application
		err = api.Get(ctx, client.ObjectKey{Namespace: ledger.Namespace, Name: "ledger"}, &app)
		if err != nil || slices.ContainsFunc(app.Status.Preflight, func(c v1alpha1.PreflightCheck) bool {
			return c.Check == "Inspection" && c.Target == cluster && (c.Result == v1alpha1.PreflightFailed) == (message != "") && strings.Contains(c.Message, message)
		}) {
			return "", err
		}
		return fmt.Sprintf("%+v", app.Status.Inspection), nil
	})
}
