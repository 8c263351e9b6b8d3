package scenario

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	accessClientPod = `{apiVersion: v1, kind: Pod, metadata: {name: client, namespace: NAMESPACE}, spec: {terminationGracePeriodSeconds: 1,
		containers: [{name: client, image: "tripod.dev/postgres:15", command: [sleep, infinity]}]}}`
	// onlyOwnNamespace takes the policy's types.
	onlyOwnNamespace = `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: only-inside, namespace: NAMESPACE},
		spec: {podSelector: {}, policyTypes: [%s], ingress: [{from: [{podSelector: {}}]}], egress: [{to: [{podSelector: {}}]}, {ports: [{port: 53, protocol: UDP}]}]}}`
	onlyOwnCluster = `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: only-cluster, namespace: NAMESPACE},
		spec: {podSelector: {}, policyTypes: [Egress], egress: [{to: [{namespaceSelector: {}}]}]}}`
	// tryLogins prints those of its arguments at which the application's password is accepted.
	tryLogins = `for a; do psql "postgres://shop:shop@$a/shop?connect_timeout=5" -Atc "SELECT '$a'" 2>/dev/null & done; wait`

	strangerNamespace = "stranger"
)

var accessClusters = []string{"north-1", "north-2"}

// internalDatabase has only a cluster IP before it is protected.
type internalDatabase struct {
	*shop
	flags []string
	// byPolicy is true if a NetworkPolicy restricts its clients. Otherwise pg_hba.conf does, and admits every pod.
	byPolicy bool
}

// S208: a client that has the password, but could not connect before, can log in at none of the database's addresses.
func TestS208ProtectionAdmitsNoNewClient(t *testing.T) {
	f := ownFleet(t) // The command would name the pods of other scenarios.
	stopEnforcing := f.enforcePolicies(t, accessClusters...)
	nodes := strings.Join(f.nodeNetworks(), ",")
	balanced := &internalDatabase{&shop{Fleet: f, namespace: "balanced", port: 30801}, []string{"--replica-service=load-balancer", "--allow-from=" + nodes}, true}
	nodePort := &internalDatabase{&shop{Fleet: f, namespace: "node-port", port: 30802}, []string{"--allow-from=" + nodes}, true}
	rules := &internalDatabase{&shop{Fleet: f, namespace: "rules", port: 30803}, []string{"--allow-from=0.0.0.0/0", "--proxy=none"}, false}
	each := func(name string, do func(*internalDatabase, *testing.T)) {
		if !t.Run(name, func(t *testing.T) {
			for _, d := range []*internalDatabase{balanced, nodePort, rules} {
				t.Run(d.namespace, func(t *testing.T) { t.Parallel(); do(d, t) })
			}
		}) {
			t.FailNow()
		}
	}
	stranger := &shop{Fleet: f, namespace: strangerNamespace}
	f.describeAfterFailure(t)
	for _, cluster := range accessClusters {
		stranger.kubectl(t, "direct-"+cluster, "apply -f "+folder+"/deploy/postgresql/folders.yaml")
		stranger.kubectl(t, "direct-"+cluster, "create namespace "+strangerNamespace)
		stranger.startClient(t, cluster)
	}
	each("before", (*internalDatabase).deploy)

	_, err := f.Tripodctl(t.Context(), balanced.protectCommand(balanced.flags...)...)
	saysError(t, err, strangerNamespace+"/client", "--allow-all-pods")
	balanced.rollBackUnassignedLoadBalancers(t)
	for _, cluster := range accessClusters {
		stranger.apply(t, "direct-"+cluster, onlyOwnCluster)
		f.assignLoadBalancers(t, cluster)
	}
	each("protected", (*internalDatabase).protect)
	each("switched over", func(d *internalDatabase, t *testing.T) {
		says(t, must(t)(f.Tripodctl(t.Context(), "switchover", d.namespace+"/postgres")), "Completed")
		d.wantSameClients(t, accessClusters...)
	})

	// Each login below shows that one protection was necessary. Load balancers and address rules need no policy controller.
	stranger.kubectl(t, "direct-north-1", "delete networkpolicy/only-cluster")
	f.awaitLogin(t, "a pod with open egress", func() []string {
		return balanced.loginsOfPod(t, "north-1", strangerNamespace, balanced.replicaAddresses()...)
	})
	stopEnforcing()
	f.awaitLogin(t, "the host without a policy controller", func() []string { return nodePort.loginsOfHost(t.Context()) })
	if got := slices.Concat(balanced.loginsOfHost(t.Context()), rules.loginsOfHost(t.Context())); len(got) > 0 {
		t.Errorf("without a policy controller, the host can log in at %v", got)
	}
	rules.kubectl(t, "hub", `patch service/postgres-copy -p {"spec":{"externalTrafficPolicy":"Cluster"}}`)
	f.awaitLogin(t, "the host with source NAT", func() []string { return rules.loginsOfHost(t.Context()) })

	must(t)(f.Tripodctl(t.Context(), "remove", "protection", "node-port/postgres", "--yes"))
	nodePort.kubectl(t, "direct-north-2", "wait networkpolicy/postgres-tripod-ingress networkpolicy/postgres-tripod-egress --for delete --timeout 30s")
}

func (s *shop) startClient(t *testing.T, cluster string) {
	s.kubectl(t, "direct-"+cluster, "wait serviceaccount/default --for create --timeout 1m")
	s.apply(t, "direct-"+cluster, accessClientPod)
	s.kubectl(t, "direct-"+cluster, "wait pod/client --for condition=Ready --timeout 2m")
}

func (d *internalDatabase) deploy(t *testing.T) {
	manifests, err := os.ReadFile("testdata/internal-database.yaml")
	noError(t, err)
	d.apply(t, "direct-north-1", string(manifests))
	d.startClient(t, "north-1")
	d.kubectl(t, "direct-north-1", "rollout status statefulset/postgres --timeout 3m")
	if d.byPolicy {
		d.apply(t, "direct-north-1", fmt.Sprintf(onlyOwnNamespace, "Ingress, Egress"))
		noError(t, d.await(t.Context(), time.Minute, "the policy is enforced", func(context.Context) (string, error) {
			return strings.Join(d.loginsOfPod(t, "north-1", strangerNamespace, d.addressesIn(t, "north-1")...), " "), nil
		}))
	} else {
		networks := d.nodeNetworks()
		for _, c := range d.Lab.Centers() {
			networks = append(networks, c.PodCIDR.String())
		}
		d.inPod(t, "north-1", `{ echo local all all trust; printf 'host all all %s scram-sha-256\n' `+strings.Join(networks, " ")+
			`; } > $PGDATA/pg_hba.conf; psql -U shop -c 'SELECT pg_reload_conf()'`)
		// Without a proxy, the client connects to the other cluster itself.
		d.apply(t, "direct-north-1", strings.Replace(fmt.Sprintf(onlyOwnNamespace, "Egress"), "port: 53,", fmt.Sprintf("port: %d}, {port: 53,", d.port), 1))
	}
	d.wantSameClients(t, "north-1")
}

func (d *internalDatabase) protectCommand(flags ...string) []string {
	return append([]string{"protect", d.namespace + "/postgres", "--cluster=north-1", "--to=north-2", fmt.Sprint("--port=", d.port), "--yes"}, flags...)
}

// rollBackUnassignedLoadBalancers must run before the clusters assign addresses.
func (d *internalDatabase) rollBackUnassignedLoadBalancers(t *testing.T) {
	_, err := d.Tripodctl(t.Context(), d.protectCommand(append(d.flags, "--allow-all-pods", "--timeout=8s")...)...)
	saysError(t, err, "postgres-copy", "--rollback")
	d.kubectl(t, "direct-north-1", "get service/postgres-copy")
	must(t)(d.Tripodctl(t.Context(), d.protectCommand("--rollback")...))
	for _, where := range []string{"hub", "direct-north-1", "direct-north-2"} {
		d.kubectl(t, where, "wait service/postgres-copy --for delete --timeout 30s")
	}
}

func (f *Fleet) awaitLogin(t *testing.T, who string, logins func() []string) {
	t.Helper()
	noError(t, f.await(t.Context(), time.Minute, who+" logs in", func(context.Context) (string, error) {
		if len(logins()) == 0 {
			return "it is rejected", nil
		}
		return "", nil
	}))
}

func (d *internalDatabase) protect(t *testing.T) {
	_, err := d.Tripodctl(t.Context(), d.protectCommand()...)
	saysError(t, err, "--node-port-firewalled", map[bool]string{true: "NetworkPolicy only-inside", false: d.nodeNetworks()[0]}[d.byPolicy])
	t.Log(must(t)(d.Tripodctl(t.Context(), d.protectCommand(d.flags...)...)))
	d.startClient(t, "north-2")
	d.kubectl(t, "hub", "wait tapp/postgres --for condition=Ready --timeout 2m")
	d.wantSameClients(t, accessClusters...)
}

// wantSameClients checks that the application logs in from its clusters, and that no other client does from anywhere.
func (d *internalDatabase) wantSameClients(t *testing.T, clusters ...string) {
	t.Helper()
	for _, cluster := range clusters {
		d.awaitLogin(t, "the application in "+cluster, func() []string { return d.loginsOfPod(t, cluster, d.namespace, "postgres:5432") })
	}
	for _, cluster := range accessClusters {
		addresses := append(d.addressesIn(t, cluster), d.replicaAddresses()...)
		if got := d.loginsOfPod(t, cluster, strangerNamespace, addresses...); d.byPolicy && len(got) > 0 {
			t.Errorf("a pod of another namespace in %s can log in at %v", cluster, got)
		}
		t.Logf("a pod of another namespace in %s has tried %v", cluster, addresses)
	}
	if got := d.loginsOfHost(t.Context()); len(got) > 0 {
		t.Errorf("the host can log in at %v", got)
	}
}

func (d *internalDatabase) replicaAddresses() (addresses []string) {
	for _, cluster := range accessClusters {
		addresses = append(addresses, net.JoinHostPort(d.address(cluster), fmt.Sprint(d.port)))
	}
	return addresses
}

// addressesIn returns the addresses of the namespace's Services, of the replica and of the proxy.
func (d *internalDatabase) addressesIn(t *testing.T, cluster string) (addresses []string) {
	var services corev1.ServiceList
	var pods corev1.PodList
	api := d.chartClient(t, cluster)
	noError(t, errors.Join(api.List(t.Context(), &services, client.InNamespace(d.namespace)), api.List(t.Context(), &pods, client.InNamespace(d.namespace))))
	for _, s := range services.Items {
		addresses = append(addresses, hostAndPort(s.Spec.ClusterIP, s.Spec.Ports[0].Port))
		if port := s.Spec.Ports[0].NodePort; port != 0 && int(port) != d.port {
			t.Errorf("Service %s in %s has the additional node port %d", s.Name, cluster, port)
		}
	}
	for _, pod := range pods.Items {
		if pod.Name != "client" && pod.Status.PodIP != "" {
			addresses = append(addresses, hostAndPort(pod.Status.PodIP, 5432), hostAndPort(pod.Status.PodIP, 5433)) // The proxy has a second port for reads.
		}
	}
	return addresses
}

func hostAndPort(host string, port int32) string { return net.JoinHostPort(host, fmt.Sprint(port)) }

func (d *internalDatabase) loginsOfPod(t *testing.T, cluster, namespace string, addresses ...string) []string {
	t.Helper()
	command := []string{"--context", "direct-" + cluster, "-n", namespace, "exec", "client", "--", "bash", "-c", tryLogins, "bash"}
	return strings.Fields(must(t)(d.Kubectl(t.Context(), nil, append(command, addresses...)...)))
}

// loginsOfHost tries the addresses that a host outside the clusters can route to.
func (d *internalDatabase) loginsOfHost(ctx context.Context) (accepted []string) {
	for _, address := range d.replicaAddresses() {
		if conn, err := pgx.Connect(ctx, "postgres://shop:shop@"+address+"/shop?connect_timeout=3"); err == nil {
			accepted = append(accepted, address)
			conn.Close(ctx)
		}
	}
	return accepted
}
