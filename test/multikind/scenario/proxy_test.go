package scenario

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/test/freeport"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/image"
)

// onFirstNodes keeps the database off the workers, so that the loss of a worker affects only that node's proxy.
const onFirstNodes = `      tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
      affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [
        {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [north-1, north-2, south-1]}]}]}}}
      containers:
`

// javaClient has one pool for the database's Service, and one that bypasses the proxy.
const javaClient = `
apiVersion: v1
kind: Pod
metadata: {name: writer, namespace: NAMESPACE}
spec:
  nodeName: north-1
  terminationGracePeriodSeconds: 1
  containers:
  - name: java
    image: ` + image.JavaReference + `
    command: [java, -XX:TieredStopAtLevel=1, /source/Writer.java, service=postgres, "direct=%s:PORT"]
    volumeMounts: [{name: source, mountPath: /source}]
  volumes: [{name: source, configMap: {name: writer}}]
`

const anyResult = "a result"

// javaWrite is a line of testdata/Writer.java.
type javaWrite struct {
	pool, result, key string
	thread            int
	at                time.Time
}

func (s *shop) javaWrites(t *testing.T) (writes []javaWrite) {
	for line := range strings.Lines(s.kubectl(t, "direct-north-1", "logs writer")) {
		var w javaWrite
		var millis int64
		if _, err := fmt.Sscan(line, &w.pool, &w.thread, &w.result, &millis, &w.key); err == nil {
			w.at = time.UnixMilli(millis)
			writes = append(writes, w)
		}
	}
	return writes
}

// awaitThreads waits until every thread of a pool has had a result after since, and returns when the last thread first had it.
// The result may be anyResult.
func (s *shop) awaitThreads(t *testing.T, pool, result string, since time.Time) (last time.Time) {
	t.Helper()
	noError(t, s.awaitEvery(t.Context(), time.Second, time.Minute, "every thread of the pool "+pool+" logs "+result, func(context.Context) (string, error) {
		writes := s.javaWrites(t)
		for thread := range 4 {
			i := slices.IndexFunc(writes, func(w javaWrite) bool {
				return w.pool == pool && w.thread == thread && (w.result == result || result == anyResult) && w.at.After(since)
			})
			if i < 0 {
				return fmt.Sprint("thread ", thread, " has not"), nil
			}
			if writes[i].at.After(last) {
				last = writes[i].at
			}
		}
		return "", nil
	}))
	return last
}

// deployJavaClient protects a database in north-2, and starts its client in north-1.
func (f *Fleet) deployJavaClient(t *testing.T, proxyMode string, port int) *shop {
	s := &shop{Fleet: f, namespace: "pooled-" + proxyMode, port: port}
	plain, err := os.ReadFile(folder + "/deploy/postgresql/plain.yaml")
	noError(t, err)
	noError(t, f.Lab.LoadApplication(t.Context(), "java"))
	s.clearsAway(t, s.namespace)
	t.Cleanup(func() {
		if t.Failed() {
			cards{s}.dump(t)
		}
		noError(t, f.Repair(context.WithoutCancel(t.Context())))
	})
	for _, c := range f.Lab.Centers() {
		s.kubectl(t, "direct-"+c.Name, "apply -f "+folder+"/deploy/postgresql/folders.yaml")
	}
	rename := strings.NewReplacer("namespace: shop", "namespace: NAMESPACE", "{name: shop}", "{name: NAMESPACE}", "      containers:\n", onFirstNodes)
	s.apply(t, "direct-north-2", rename.Replace(string(plain)))
	s.kubectl(t, "direct-north-2", "rollout status statefulset/postgres --timeout 3m")
	cards{s}.awaitKubectl(t, "north-2", []string{"exec", "postgres-0", "--", "psql", "-U", "shop", "-c", "CREATE TABLE orders (key text PRIMARY KEY)"})
	cards{s}.tripodctl(t, fmt.Sprintf("protect %s/postgres --cluster north-2 --to north-1,south-1 --port %d --allow-from 0.0.0.0/0 --yes --address north-1=%s,north-2=%s --proxy %s",
		s.namespace, s.port, f.address("north-1"), f.address("north-2"), proxyMode))
	s.kubectl(t, "hub", "wait tapp/postgres --for condition=Ready --timeout 3m")
	s.kubectl(t, "direct-north-1", "create configmap writer --from-file testdata/Writer.java")
	s.restartJavaClient(t)
	return s
}

func (s *shop) restartJavaClient(t *testing.T) {
	s.kubectl(t, "direct-north-1", "delete pod/writer --ignore-not-found --grace-period 1")
	s.apply(t, "direct-north-1", fmt.Sprintf(javaClient, s.address("north-2")))
	s.kubectl(t, "direct-north-1", "wait pod/writer --for condition=Ready --timeout 1m")
}

// S194: HikariCP and pgJDBC run with their default settings, which include no timeout for a result.
func TestS194AConnectionPoolWithoutTimeoutsRecovers(t *testing.T) {
	s, ctx := fleetWithWorkers(t).deployJavaClient(t, "auto", 30620), t.Context()
	started := s.awaitThreads(t, "service", "ok", time.Time{})
	s.awaitThreads(t, "direct", "ok", time.Time{})
	s.forwardsToPrimary(t)

	nodeLoss, err := s.Inject(ctx, fault.Fault{Kind: fault.PowerOffNode, Node: "north-1-worker1"})
	noError(t, err)
	s.awaitThreads(t, "service", "ok", nodeLoss.Wall.Add(5*time.Second))
	if slices.ContainsFunc(s.javaWrites(t), func(w javaWrite) bool { return w.result != "ok" && w.at.After(started) }) {
		t.Error("a write failed although only another node was lost")
	}
	s.repairPool(t)
	s.wantPoolToSurviveAFailover(t)
}

// S194: clusters that are old or large get two proxy pods instead of one on each node.
func TestS194ASharedProxySurvivesTheLossOfANode(t *testing.T) {
	f := fleetWithWorkers(t)
	untaintControlPlane(t, f, "north-1")
	s, ctx := f.deployJavaClient(t, "shared", 30621), t.Context()
	s.awaitThreads(t, "service", "ok", time.Time{})
	s.kubectl(t, "direct-north-1", "wait deployment --selector tripod.dev/proxy --for jsonpath={.status.readyReplicas}=2 --timeout 1m")
	nodes := strings.Fields(s.kubectl(t, "direct-north-1", "get pods --selector tripod.dev/proxy -o jsonpath={.items[*].spec.nodeName}"))
	if slices.Sort(nodes); len(nodes) != 2 || nodes[0] == nodes[1] {
		t.Fatalf("the proxy runs on the nodes %v", nodes)
	}
	service := strings.TrimSpace(s.kubectl(t, "direct-north-1", "get service/postgres -o jsonpath={.spec.clusterIP}"))

	loss, err := s.Inject(ctx, fault.Fault{Kind: fault.PowerOffNode, Node: nodes[1]})
	noError(t, err)
	// The deadline precedes Kubernetes' own reaction to a lost node. Ten connections would hardly all avoid a dead endpoint by chance.
	noError(t, s.await(ctx, 25*time.Second, "ten new connections in a row succeed", func(ctx context.Context) (string, error) {
		_, err := s.Kubectl(ctx, nil, "--context", "direct-north-1", "-n", s.namespace, "exec", "postgres-0", "--", "sh", "-ec",
			"for i in 0 1 2 3 4 5 6 7 8 9; do psql 'postgresql://shop:shop-demo-only@"+service+"/shop?connect_timeout=2' -c 'SELECT 1'; done")
		return "", err
	}))
	t.Logf("new connections have avoided the lost node after %v", time.Since(loss.Wall))
	// With a shared proxy, a thread without timeouts hangs if it was waiting for a result from the lost node (docs/services.md).
	s.restartJavaClient(t)
	s.repairPool(t)
	ended := s.waitThroughEachProxy(t)
	s.wantPoolToSurviveAFailover(t)
	if len(ended) != cap(ended) {
		t.Errorf("only %d of %d proxy pods have ended their session to the former primary", len(ended), cap(ended))
	}
}

// waitThroughEachProxy starts a long query through each proxy pod in north-1. The channel gets a value for each query that ends.
func (s *shop) waitThroughEachProxy(t *testing.T) <-chan struct{} {
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	s.kubectl(t, "direct-north-1", "wait pods --selector tripod.dev/proxy --for condition=Ready --timeout 1m")
	addresses := strings.Fields(s.kubectl(t, "direct-north-1", "get pods --selector tripod.dev/proxy -o jsonpath={.items[*].status.podIP}"))
	ended := make(chan struct{}, len(addresses))
	for _, address := range addresses {
		clients.Go(func() {
			_, _ = s.Kubectl(t.Context(), nil, "--context", "direct-north-1", "-n", s.namespace, "exec", "postgres-0", "--",
				"psql", "postgresql://shop:shop-demo-only@"+address+"/shop", "-c", "SELECT pg_sleep(600)")
			ended <- struct{}{}
		})
	}
	noError(t, s.await(t.Context(), 30*time.Second, "the primary runs a query from each proxy pod", func(ctx context.Context) (string, error) {
		count, err := s.Kubectl(ctx, nil, "--context", "direct-north-2", "-n", s.namespace, "exec", "postgres-0", "-c", "postgres", "--",
			"psql", "-U", "postgres", "-Atc", "SELECT count(*) FROM pg_stat_activity WHERE query = 'SELECT pg_sleep(600)'")
		if count = strings.TrimSpace(count); count != fmt.Sprint(len(addresses)) {
			return "it runs " + count, err
		}
		return "", err
	}))
	return ended
}

// repairPool repairs the lab, and waits until both pools write.
func (s *shop) repairPool(t *testing.T) {
	ctx := t.Context()
	noError(t, s.Repair(ctx))
	noError(t, s.AwaitClusters(ctx))
	noError(t, s.AwaitApplication(ctx, 3*time.Minute))
	s.kubectl(t, "hub", "wait tapp/postgres --for condition=Ready --timeout 3m")
	s.awaitThreads(t, "service", "ok", time.Now())
	s.awaitThreads(t, "direct", "ok", time.Now())
}

// wantPoolToSurviveAFailover cuts the power of the primary's center.
func (s *shop) wantPoolToSurviveAFailover(t *testing.T) {
	loss, err := s.Inject(t.Context(), fault.Fault{Kind: fault.PowerOff, Center: "north-2"})
	noError(t, err)
	// A thread gets no error if the pool was checking its idle connection. A write from before the loss can be logged a little later.
	failed := s.awaitThreads(t, "service", anyResult, loss.Wall.Add(time.Second))
	written := s.awaitThreads(t, "service", "ok", failed)
	promoted := s.promotionTime(t)
	t.Logf("the promotion took %v; counted from it, the last thread stopped waiting at %v, and wrote again at %v",
		promoted.Sub(loss.Wall), failed.Sub(promoted), written.Sub(promoted))
	if failed.Sub(promoted) > 2*time.Second {
		t.Error("a connection to the former primary outlasted the promotion by more than 2 s")
	}
	s.awaitThreads(t, "service", "ok", written.Add(5*time.Second))
	writes := s.javaWrites(t)
	rows := strings.Fields(s.kubectl(t, "direct-north-1", "exec postgres-0 -- psql -U postgres -d shop -Atc table/**/orders"))
	for _, w := range writes {
		if w.pool == "direct" && w.at.After(promoted) {
			t.Fatalf("the pool that bypasses the proxy does not hang, so the scenario proves nothing: %+v", w)
		}
		if w.result == "ok" && !slices.Contains(rows, w.key) {
			t.Fatalf("the acknowledged row %s is lost", w.key)
		}
	}
}

func (s *shop) promotionTime(t *testing.T) (promoted time.Time) {
	noError(t, s.awaitEvery(t.Context(), time.Second, time.Minute, "the run records the promotion", func(ctx context.Context) (string, error) {
		text, err := s.Kubectl(ctx, nil, "--context", "hub", "get", "recoveryruns", "-o",
			`jsonpath={.items[?(@.spec.application.namespace=="`+s.namespace+`")].status.timeline.promotedAt}`)
		if err == nil {
			promoted, err = time.Parse(time.RFC3339Nano, strings.TrimSpace(text))
		}
		return "", err
	}))
	return promoted
}

// forwardsToPrimary runs kubectl port-forward in a standby's cluster.
func (s *shop) forwardsToPrimary(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	address := freeport.Addresses(t, 1)[0]
	_, port, _ := strings.Cut(address, ":")
	_, end := follow(ctx, t, s.Fleet, "--context", "direct-south-1", "-n", s.namespace, "port-forward", "service/postgres", port+":5432")
	defer end()
	noError(t, s.await(ctx, time.Minute, "a write through kubectl port-forward succeeds", func(ctx context.Context) (string, error) {
		conn, err := pgx.Connect(ctx, "postgresql://shop:shop-demo-only@"+address+"/shop?sslmode=disable")
		if err != nil {
			return "", err
		}
		defer conn.Close(ctx)
		_, err = conn.Exec(ctx, "INSERT INTO orders VALUES ('forwarded')")
		return "", err
	}))
}
