package scenario

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/endpoint"
	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/fault"
)

// kubectlIn runs kubectl against a cluster's own API server, also during a test's cleanup.
func (f *Fleet) kubectlIn(t *testing.T, cluster, input string, arguments ...string) string {
	t.Helper()
	return must(t)(f.Kubectl(context.WithoutCancel(t.Context()), strings.NewReader(input), append([]string{"--context", "direct-" + cluster}, arguments...)...))
}

func (f *Fleet) reapplyAgent(t *testing.T, cluster string, flags ...string) {
	t.Helper()
	arguments := append([]string{"agent-manifest", cluster, "--upgrade", "--reset-values", "--image", "tripod.dev/agent:dev"}, flags...)
	manifest := must(t)(f.Tripodctl(context.WithoutCancel(t.Context()), arguments...))
	f.kubectlIn(t, cluster, manifest, "apply", "--server-side", "--force-conflicts", "-f", "-")
}

func (f *Fleet) awaitHubOutageCondition(t *testing.T, reason string) {
	t.Helper()
	must(t)(f.Kubectl(t.Context(), nil, "--context", "hub", "-n", ledger.Namespace, "wait", "applications.tripod.dev/ledger", "--timeout", "2m",
		"--for", `jsonpath={.status.conditions[?(@.type=="SurvivesHubOutage")].reason}=`+reason))
}

func (f *Fleet) onAllHubMembers(t *testing.T, kind fault.Kind) {
	t.Helper()
	for _, c := range f.Lab.Centers() {
		_, err := f.Inject(context.WithoutCancel(t.Context()), fault.Fault{Kind: kind, Process: "hub", Center: c.Name})
		noError(t, err)
	}
}

// S83: the agents are installed without --agent-address. The status warns until their addresses
// are discovered and probed, and the primary then keeps accepting writes without a hub.
func TestS83AFleetWithoutConfiguredAddressesSurvivesTheHub(t *testing.T) {
	f, ctx := fleet(t), t.Context()
	primary, standby, _ := f.pair(t)
	setAddress := func(cluster, address string) {
		must(t)(f.Kubectl(ctx, nil, "--context", "hub", "patch", "clusters.tripod.dev", cluster, "--type", "merge", "-p", `{"spec":{"agentAddress":`+address+`}}`))
	}
	for _, c := range f.Lab.Centers() {
		t.Cleanup(func() {
			f.reapplyAgent(t, c.Name, "--agent-address", fmt.Sprintf("%s:%d", c.Address, center.AgentPort))
		})
		setAddress(c.Name, "null")
		f.kubectlIn(t, c.Name, "", "-n", "tripod-system", "delete", "service", "tripod-agent-peers", "tripod-agent-nodeport", "--ignore-not-found")
	}
	f.awaitHubOutageCondition(t, "NoAgentAddress")
	f.awaitOutput(t, "agent-manifest "+standby+" --upgrade --agent-address", true, "preflight", application)
	for _, c := range f.Lab.Centers() {
		f.reapplyAgent(t, c.Name)
	}
	f.awaitHubOutageCondition(t, "PledgersReachable")

	// An explicit address overrides the discovered ones, even if it is wrong.
	setAddress(standby, fmt.Sprintf(`"%s:%d"`, f.address(primary), center.AgentPort))
	f.awaitHubOutageCondition(t, "AgentUnreachable")
	f.awaitOutput(t, "the agent of "+primary+" cannot reach the agent of "+standby, true, "clusters")
	f.awaitOutput(t, "would stop to prevent a split brain", true, "apps")
	setAddress(standby, "null")
	f.awaitHubOutageCondition(t, "PledgersReachable")

	// A switchover clears status.failsafe, so only the probes can enable pledges for the new primary.
	f.pair(t) // a restart of the agents may have put the standby on hold
	b := business(t, f)
	says(t, must(t)(f.Tripodctl(ctx, "switchover", application, "--to", standby)), "Completed")
	before := awaitPledges(t, f)
	session, err := b.OpenSession(ctx, standby)
	noError(t, err)
	defer session.Close()
	f.onAllHubMembers(t, fault.Kill)
	if err := f.Throughout(ctx, 4*leaseTTL, "the primary acknowledges without a hub", session.acknowledges); err != nil {
		t.Error(err)
	}
	noError(t, f.Repair(ctx))
	noError(t, f.AwaitClusters(ctx))
	if wrong, err := unmoved(f, before)(ctx); err != nil || wrong != "" {
		t.Errorf("after the restart: %s %v", wrong, err)
	}
	audit(t, b)
}

// useDocumentedCorefile gives a cluster's CoreDNS the stanza of docs/routes-and-dns.md.
func (f *Fleet) useDocumentedCorefile(t *testing.T, cluster string) {
	t.Helper()
	page, err := os.ReadFile("../../../docs/routes-and-dns.md")
	noError(t, err)
	others := f.others(cluster)
	stanza := strings.NewReplacer(
		"192.0.2.1", f.address(cluster), "192.0.2.2", f.address(others[0]), "192.0.2.3", f.address(others[1]),
		"10.96.0.53", f.kubectlIn(t, cluster, "", "-n", "tripod-system", "get", "service", "tripod-agent-dns", "-o", "jsonpath={.spec.clusterIP}"),
	).Replace(string(regexp.MustCompile("(?s)```corefile\n(.*?)```").FindSubmatch(page)[1]))
	apply := func(corefile string) {
		patch, err := json.Marshal(corev1.ConfigMap{Data: map[string]string{"Corefile": corefile}})
		noError(t, err)
		f.kubectlIn(t, cluster, "", "-n", "kube-system", "patch", "configmap", "coredns", "--type", "merge", "-p", string(patch))
		f.restartCoreDNS(t, cluster)
	}
	original := f.kubectlIn(t, cluster, "", "-n", "kube-system", "get", "configmap", "coredns", "-o", "jsonpath={.data.Corefile}")
	t.Cleanup(func() { apply(original) })
	otherZones, _, _ := strings.Cut(original, "example.test:53")
	apply(otherZones + stanza)
}

func (f *Fleet) restartCoreDNS(t *testing.T, cluster string) {
	t.Helper()
	f.kubectlIn(t, cluster, "", "-n", "kube-system", "delete", "pods", "-l", "k8s-app=kube-dns")
	f.kubectlIn(t, cluster, "", "-n", "kube-system", "rollout", "status", "deployment/coredns", "--timeout", "2m")
}

// writesByName opens a new connection from a pod to the ledger's name, and requires a primary there.
func (f *Fleet) writesByName(cluster string) look {
	script := fmt.Sprintf(
		`PGPASSWORD=$(cat /etc/tripod-db/%s) psql 'host=%s port=%s user=%s dbname=%s connect_timeout=5 target_session_attrs=read-write' -Atc 'SELECT txid_current()'`,
		ledger.ClientPasswordKey, ledger.Host, ledger.Port, ledger.ClientUser, ledger.Database)
	return func(ctx context.Context) (string, error) {
		if _, err := f.Kubectl(ctx, nil, "--context", "direct-"+cluster, "-n", ledger.Namespace, "exec", "ledger-db-0",
			"-c", "database", "--", "sh", "-c", script); err != nil {
			return err.Error(), nil
		}
		return "", nil
	}
}

// S84: all hub members hang right after a switchover. A pod that has never asked for the name
// reaches the new primary, also after its cluster's CoreDNS and agents have restarted.
func TestS84NamesResolveWithoutTheHub(t *testing.T) {
	f, ctx := fleet(t), t.Context()
	_, standby, _ := f.pair(t)
	f.useDocumentedCorefile(t, remoteCenter)
	says(t, must(t)(f.Tripodctl(ctx, "switchover", application, "--to", standby)), "Completed")
	awaitPledges(t, f)
	f.awaitHubOutageCondition(t, "PledgersReachable")
	connects := func(when string) {
		t.Helper()
		start := time.Now()
		noError(t, f.await(ctx, time.Minute, "a pod connects by name "+when, f.writesByName(remoteCenter)))
		t.Logf("%s, the first connection succeeded after %v", when, time.Since(start).Round(100*time.Millisecond))
		noError(t, f.Throughout(ctx, 2*leaseTTL, "it keeps connecting", f.writesByName(remoteCenter)))
	}

	f.onAllHubMembers(t, fault.Stop)
	t.Cleanup(func() { f.onAllHubMembers(t, fault.Cont) })
	connects("with all hub members stopped")
	f.kubectlIn(t, remoteCenter, "", "-n", "tripod-system", "delete", "pods", "-l", "app.kubernetes.io/name=tripod-agent")
	f.restartCoreDNS(t, remoteCenter)
	connects("after CoreDNS and the agents restarted")
}

// S85: the link between the leader's center and the remote one is cut. The remote hub member
// keeps serving reads, writes and an open watch through the third member.
func TestS85AHubMemberIsCutOffFromTheLeaderOnly(t *testing.T) {
	f, ctx := fleet(t), t.Context()
	_, leader, before := f.pair(t)
	noError(t, f.LeadFrom(ctx, leader))
	at := func(member string, arguments ...string) []string {
		server := "https://" + net.JoinHostPort(f.address(member), endpoint.APIPort)
		return append([]string{"--context", "hub", "--server", server, "-n", ledger.Namespace}, arguments...)
	}
	mark := func(ctx context.Context, member, value string) (string, error) {
		return f.Kubectl(ctx, nil, at(member, "--request-timeout", "5s", "annotate", "--overwrite", "gsvc/ledger", "partition="+value)...)
	}
	must(t)(mark(ctx, leader, "before"))
	// Unlike `kubectl wait`, `get --watch` does not reopen a watch that has ended.
	watch := f.prepare(ctx, "kubernode",
		append([]string{"kubectl"}, at(remoteCenter, "get", "gsvc/ledger", "--watch", "-o", `jsonpath={.metadata.annotations.partition}{"\n"}`)...)...)
	output, err := os.Create(t.TempDir() + "/watch")
	noError(t, err)
	defer output.Close()
	watch.Stdout = output
	noError(t, watch.Start())
	t.Cleanup(func() { _ = watch.Wait() }) // the test's context ends it
	watched := func(value string) {
		t.Helper()
		noError(t, f.await(ctx, 30*time.Second, "the watch shows "+value, func(context.Context) (string, error) {
			text, err := os.ReadFile(output.Name())
			if !strings.Contains(string(text), value+"\n") {
				return fmt.Sprintf("it shows %q", text), err
			}
			return "", err
		}))
	}
	watched("before")

	start := time.Now()
	f.cut(t, [2]string{leader, remoteCenter})
	noError(t, f.await(ctx, 30*time.Second, "the remote member accepts a write", func(ctx context.Context) (string, error) {
		_, err := mark(ctx, remoteCenter, "cut")
		return "", err
	}))
	t.Logf("the first write succeeded %v after the cut", time.Since(start).Round(100*time.Millisecond))
	for i := range 8 {
		members, value := []string{leader, remoteCenter}, fmt.Sprint("write-", i)
		must(t)(mark(ctx, members[i%2], value))
		says(t, must(t)(f.Kubectl(ctx, nil, at(members[(i+1)%2], "get", "gsvc/ledger", "-o", "jsonpath={.metadata.annotations.partition}")...)), value)
	}
	watched("write-7")
	relayed := func(want float64) {
		t.Helper()
		noError(t, f.await(ctx, time.Minute, fmt.Sprintf("the remote member relays to %v members", want), func(ctx context.Context) (string, error) {
			got, err := f.gauge(ctx, remoteCenter, "tripod_store_relayed_peers")
			if got != want {
				return fmt.Sprintf("it relays to %v", got), err
			}
			return "", err
		}))
	}
	relayed(1)
	f.heal(t)
	relayed(0)
	must(t)(mark(ctx, remoteCenter, "healed"))
	watched("healed")
	if wrong, err := unmoved(f, before)(ctx); err != nil || wrong != "" {
		t.Errorf("after the partition: %s %v", wrong, err)
	}
}
