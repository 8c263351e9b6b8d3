package scenario

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/deploy/image"
	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/fault"
)

// hardenedValues suit both charts. They take the registry, and the networks of the nodes.
const hardenedValues = `{registry: "%s", imagePullSecrets: [{name: registry}], networkPolicy: {enabled: true, networks: [%s]},
	resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {cpu: 2, memory: 1Gi}}}`

// hardenedFleet denies all traffic by default, enforces Pod Security and quotas, and pulls from a private registry.
type hardenedFleet struct {
	*Fleet
	t        *testing.T
	registry string
	clusters []string
	// values is the path of a file with hardenedValues.
	values string
}

// S209: Tripod is installed in hardened clusters, and protects, drills, releases and fails over there.
func TestS209TripodWorksInHardenedClusters(t *testing.T) {
	f := newHardenedFleet(t)
	f.installAgents()
	f.deployDatabase()
	f.wantRestrictionsEnforced()

	f.follows(t, "replica-access", "Load balancers", "shop/", "bank/", "192.0.2.0/24,198.51.100.0/24", strings.Join(f.nodeNetworks(), ","),
		"--yes", "--yes --convert-services --standby-workloads=deployment/api --proxy=per-node --proxy-image="+f.registry+"/haproxy:3.0")
	f.in("hub", "bank", "wait tapp/postgres --for condition=Ready --timeout 3m")
	f.in("hub", "bank", "wait tapp/postgres --for condition=SurvivesHubOutage --timeout 1m")
	f.query("north-1", "INSERT INTO orders VALUES (1001)")

	f.drillOnAClaim()
	f.release()
	f.installHubChart()

	f.in("hub", "bank", "wait tapp/postgres --for condition=Ready --timeout 3m")
	f.inject(t, fault.Fault{Kind: fault.PowerOff, Center: "north-1"})
	if rows := f.query("north-2", "INSERT INTO orders VALUES (1002) ON CONFLICT DO NOTHING; SELECT count(*) FROM orders"); rows != "1002" {
		t.Errorf("after the failover, the database has %s rows, want 1002", rows)
	}
}

func newHardenedFleet(t *testing.T) *hardenedFleet {
	f := &hardenedFleet{Fleet: ownFleet(t), t: t, values: filepath.Join(t.TempDir(), "values.yaml")}
	f.describeAfterFailure(t)
	noError(t, f.AddStorage(t.Context()))
	f.registry = startImageRegistry(t, f.Lab.Centers()[0].Gateway.String()).Addr
	for _, reference := range []string{"tripod.dev/agent:dev", "tripod.dev/guard:dev", "tripod.dev/postgres:15", "docker.io/library/haproxy:3.0"} {
		pushImage(t, f.registry+"/"+filepath.Base(reference), f.privateCopyOf(reference))
	}
	noError(t, os.WriteFile(f.values, fmt.Appendf(nil, hardenedValues, f.registry, strings.Join(f.nodeNetworks(), ",")), 0o600))
	for _, c := range f.Lab.Centers() {
		f.clusters = append(f.clusters, c.Name)
		f.allowPlainHTTPRegistry(t, c.Name, f.registry)
		f.in("direct-"+c.Name, "default", "delete namespace tripod-system --wait=false")
		f.in("direct-"+c.Name, "default", "apply -f testdata/hardened-cluster.yaml")
		f.assignLoadBalancers(t, c.Name)
		f.restrictNamespaces(c.Name)
	}
	f.enforcePolicies(t, f.clusters...)
	return f
}

// privateCopyOf changes the ID of one of the lab's images, so that a node has to pull it.
func (f *hardenedFleet) privateCopyOf(reference string) v1.Image {
	archives, err := filepath.Glob(filepath.Join(f.Lab.Folder("images"), strings.NewReplacer("/", "_", ":", "_").Replace(reference)+"-*.tar"))
	if err != nil || len(archives) != 1 {
		f.t.Fatalf("the lab has the archives %v of image %s: %v", archives, reference, err)
	}
	original, err := tarball.ImageFromPath(archives[0], nil)
	noError(f.t, err)
	private, err := mutate.CreatedAt(original, v1.Time{Time: time.Now()})
	noError(f.t, err)
	return private
}

// restrictNamespaces gives every namespace a default-deny policy and a quota until the test ends, as a policy engine would.
func (f *hardenedFleet) restrictNamespaces(cluster string) {
	api := f.chartClient(f.t, cluster)
	restricted := map[string]bool{}
	repeatUntilEnd(f.t, 100*time.Millisecond, func(ctx context.Context) {
		var namespaces corev1.NamespaceList
		_ = api.List(ctx, &namespaces) // The next round repeats a failed request.
		for _, namespace := range namespaces.Items {
			if restricted[string(namespace.UID)] || strings.HasPrefix(namespace.Name, "kube-") {
				continue
			}
			meta := metav1.ObjectMeta{Namespace: namespace.Name, Name: "default-restrictions"}
			quota := &corev1.ResourceQuota{ObjectMeta: meta, Spec: corev1.ResourceQuotaSpec{Hard: corev1.ResourceList{
				"requests.cpu": resource.MustParse("1"), "limits.cpu": resource.MustParse("8"), "limits.memory": resource.MustParse("4Gi"),
				"requests.storage": resource.MustParse("2Gi"), "services.loadbalancers": resource.MustParse("1")}}}
			deny := &networkingv1.NetworkPolicy{ObjectMeta: meta, Spec: networkingv1.NetworkPolicySpec{
				PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress, networkingv1.PolicyTypeEgress}}}
			restricted[string(namespace.UID)] = errors.Join(
				client.IgnoreAlreadyExists(api.Create(ctx, quota)), client.IgnoreAlreadyExists(api.Create(ctx, deny))) == nil
		}
	})
}

// in runs kubectl in a context and a namespace.
func (f *hardenedFleet) in(where, namespace, command string) string {
	f.t.Helper()
	return (&shop{Fleet: f.Fleet, namespace: namespace}).kubectl(f.t, where, command)
}

// createNamespace returns when a cluster's namespace has its restrictions and the pull Secret.
func (f *hardenedFleet) createNamespace(where, namespace string) {
	f.in(where, namespace, "create namespace "+namespace)
	f.in(where, namespace, fmt.Sprintf("create secret docker-registry registry --docker-server=%s --docker-username=%s --docker-password=%s",
		f.registry, registryUser.Username, registryUser.Password))
	if where != "hub" {
		f.in(where, namespace, "wait networkpolicy/default-restrictions --for create --timeout 1m")
	}
}

func (f *hardenedFleet) applyText(where, namespace, manifests string) {
	f.t.Helper()
	must(f.t)(f.Kubectl(f.t.Context(), strings.NewReader(manifests), "--context", where, "-n", namespace, "apply", "--server-side", "--force-conflicts", "-f", "-"))
}

func (f *hardenedFleet) applyFile(where, namespace, file string) {
	f.t.Helper()
	manifests, err := os.ReadFile(file)
	noError(f.t, err)
	f.applyText(where, namespace, strings.ReplaceAll(string(manifests), "REGISTRY", f.registry))
}

// installAgents lets the clusters join again, because newHardenedFleet has deleted the lab's own agents.
func (f *hardenedFleet) installAgents() {
	for _, c := range f.Lab.Centers() {
		f.in("direct-"+c.Name, "default", "wait namespace/tripod-system --for delete --timeout 2m")
		f.createNamespace("direct-"+c.Name, "tripod-system")
		f.applyText("direct-"+c.Name, "tripod-system", must(f.t)(f.Tripodctl(f.t.Context(), "agent-manifest", c.Name, "--rejoin", "--values", f.values,
			"--image", f.registry+"/agent:dev", "--agent-address", fmt.Sprintf("%s:%d", c.Address, center.AgentPort))))
	}
	for _, cluster := range f.clusters {
		f.in("direct-"+cluster, "tripod-system", "rollout status deployment/tripod-agent --timeout 3m")
	}
	noError(f.t, f.AwaitClusters(f.t.Context()))
}

func (f *hardenedFleet) deployDatabase() {
	f.createNamespace("direct-north-1", "bank")
	f.applyFile("direct-north-1", "bank", "testdata/hardened-database.yaml")
	f.query("north-1", "CREATE TABLE IF NOT EXISTS orders (id int PRIMARY KEY); INSERT INTO orders SELECT generate_series(1, 1000) ON CONFLICT DO NOTHING")
}

// query repeats statements in the application's pod until they succeed, and returns their output.
func (f *hardenedFleet) query(cluster, statements string) (out string) {
	f.t.Helper()
	noError(f.t, f.awaitEvery(f.t.Context(), time.Second, 2*time.Minute, "the application writes in "+cluster, func(ctx context.Context) (_ string, err error) {
		out, err = f.Kubectl(ctx, nil, "--context", "direct-"+cluster, "-n", "bank", "exec", "deployment/api", "--", "psql", "-qAtc", statements)
		return "", err
	}))
	return strings.TrimSpace(out)
}

// wantRestrictionsEnforced shows that each of the four restrictions rejects something.
func (f *hardenedFleet) wantRestrictionsEnforced() {
	manifests, err := os.ReadFile("testdata/hardened-release.yaml")
	noError(f.t, err)
	deployment, _, _ := strings.Cut(strings.ReplaceAll(string(manifests), "REGISTRY", f.registry), "---")
	for _, c := range []struct{ name, omitted, refusal string }{
		{"root", "runAsNonRoot: true, ", "restricted:latest"},
		{"unlimited", "resources: {limits: {cpu: 10m, memory: 32Mi}}", "limits.cpu"},
		{"anonymous", "imagePullSecrets: [{name: registry}]", "ErrImagePull"},
	} {
		f.applyText("direct-north-1", "bank", strings.NewReplacer(c.omitted, "", "web}", c.name+"}").Replace(deployment))
		noError(f.t, f.awaitEvery(f.t.Context(), time.Second, time.Minute, "the cluster rejects Deployment "+c.name, func(context.Context) (string, error) {
			return map[bool]string{false: "no Event says so"}[strings.Contains(f.in("direct-north-1", "bank", "get events"), c.refusal)], nil
		}))
		f.in("direct-north-1", "bank", "delete deployment/"+c.name+" --cascade=foreground")
	}
	says(f.t, must(f.t)(f.Kubectl(f.t.Context(), nil, "--context", "direct-north-1", "-n", "bank", "exec", "deployment/api", "--",
		"bash", "-c", "timeout 3 bash -c '</dev/tcp/"+f.address("north-2")+"/6444' || echo blocked")), "blocked")
}

// drillOnAClaim also checks that the drill leaves no volume with the database's rows.
func (f *hardenedFleet) drillOnAClaim() {
	api := f.chartClient(f.t, "north-2")
	var claimed atomic.Bool
	repeatUntilEnd(f.t, 500*time.Millisecond, func(ctx context.Context) {
		var claims corev1.PersistentVolumeClaimList
		if !claimed.Load() && api.List(ctx, &claims) == nil {
			claimed.Store(slices.ContainsFunc(claims.Items, func(c corev1.PersistentVolumeClaim) bool {
				return strings.HasPrefix(c.Namespace, "tripod-drill-") && c.Status.Phase == corev1.ClaimBound
			}))
		}
	})
	says(f.t, must(f.t)(f.Tripodctl(f.t.Context(), "drill", "bank/postgres", "--in", "north-2")), "Completed")
	if !claimed.Load() {
		f.t.Error("the drill has not used a claim")
	}
	noError(f.t, f.await(f.t.Context(), time.Minute, "the drill's volume is deleted", func(ctx context.Context) (string, error) {
		var volumes corev1.PersistentVolumeList
		err := api.List(ctx, &volumes)
		return map[bool]string{true: "the cluster has more volumes than the standby's"}[len(volumes.Items) > 1], err
	}))
}

func (f *hardenedFleet) release() {
	f.createNamespace("hub", "store")
	f.applyFile("hub", "store", "testdata/hardened-release.yaml")
	f.in("hub", "store", "wait placement/web --for condition=Released --timeout 2m")
	pushImage(f.t, f.registry+"/web:2", newPauseImage(f.t))
	f.in("hub", "store", "set image deployment/web web="+f.registry+"/web:2")
	f.in("hub", "store", "rollout status deployment/web --timeout 2m")
	for _, cluster := range f.clusters {
		says(f.t, f.in("direct-"+cluster, "store", "get pods -o jsonpath={.items[*].status.containerStatuses[?(@.ready==true)].image}"), "/web:2")
	}
}

// installHubChart starts a separate hub, because the lab's own members are not pods. A client outside the nodes' networks cannot reach it.
func (f *hardenedFleet) installHubChart() {
	binary, err := os.ReadFile(filepath.Join(binDir(f.t), "tripod-hub"))
	noError(f.t, err)
	hub, err := image.Of(0, image.File{Path: "tripod-hub", Mode: 0o755, Content: binary})
	noError(f.t, err)
	pushImage(f.t, f.registry+"/hub:dev", hub)
	f.createNamespace("direct-south-1", "hub")
	f.in("direct-south-1", "hub", "create secret generic tripod-hub --from-literal hub-token="+strings.Repeat("0123456789abcdef", 4))
	f.applyText("direct-south-1", "hub", must(f.t)(f.command(f.t.Context(), nil, "helm", "template", "tripod-hub", folder+"/deploy/hub/chart", "-n", "hub",
		"-f", f.values, "--set", "image="+f.registry+"/hub:dev,storage.size=1Gi,storage.className=btrfs,service.type=NodePort")))
	f.in("direct-south-1", "hub", "rollout status statefulset/tripod-hub --timeout 2m")
	address := net.JoinHostPort(f.address("south-1"), f.in("direct-south-1", "hub", "get service/tripod-hub -o jsonpath={.spec.ports[0].nodePort}"))
	connect, err := f.Lab.Command(f.t.Context(), "north-2", "timeout", "3", "bash", "-c", "</dev/tcp/"+strings.Replace(address, ":", "/", 1))
	noError(f.t, err)
	if out, err := connect.CombinedOutput(); err != nil {
		f.t.Errorf("another cluster's node cannot reach the hub member: %v %s", err, out)
	}
	if conn, err := net.DialTimeout("tcp", address, 3*time.Second); err == nil {
		conn.Close()
		f.t.Error("the host can reach the hub member")
	}
	f.in("direct-south-1", "hub", "delete namespace hub --wait=false")
}
