package scenario

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/util/cert"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
	"tripod.dev/tripod/test/multikind/fault"
)

var pooledSwitchovers = flag.Int("switchovers", 4, "number of switchovers in S219")

const shopThroughService = "postgresql://shop:shop-demo-only@postgres/shop?sslmode=require"

// pgbenchClient runs in the remote region. pgbench reports each client that gets an error as aborted.
const pgbenchClient = `
apiVersion: v1
kind: Pod
metadata: {name: pgbench, namespace: NAMESPACE}
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  containers:
  - name: pgbench
    image: tripod.dev/postgres:15
    command: [sh, -ec, 'pgbench --initialize --quiet "$0"; exec pgbench --protocol prepared --skip-some-updates --client 4 --rate 10 --time 86400 --progress 1 "$0"',
      "` + shopThroughService + `"]
`

// addPooler returns when the proxy of every cluster has a pooler, and the Java client uses it.
func (s *shop) addPooler(t *testing.T) {
	noError(t, s.Lab.LoadApplication(t.Context(), "pgbouncer"))
	certificate, key, err := cert.GenerateSelfSignedCertKey("postgres", nil, nil)
	noError(t, err)
	data, err := json.Marshal(map[string]string{"userlist.txt": `"shop" "shop-demo-only"` + "\n", "tls.crt": string(certificate), "tls.key": string(key),
		"database-ca.crt": s.kubectl(t, "hub", "get dataset/postgres -o jsonpath={.status.tls.caBundle}")})
	noError(t, err)
	for _, c := range s.Lab.Centers() {
		secret := fmt.Sprintf(`{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "pooler"}, "stringData": %s}`, data)
		must(t)(s.Kubectl(t.Context(), strings.NewReader(secret), "--context", "direct-"+c.Name, "-n", s.namespace, "apply", "-f", "-"))
	}
	s.kubectl(t, "hub", `patch globalservice/postgres --type merge -p {"spec":{"proxy":{"pooler":{"secretName":"pooler"}}}}`)
	for _, c := range s.Lab.Centers() {
		noError(t, s.awaitEvery(t.Context(), time.Second, 2*time.Minute, "every proxy pod in "+c.Name+" has a ready pooler", func(context.Context) (string, error) {
			pods := s.kubectl(t, "direct-"+c.Name, "get pods --selector tripod.dev/proxy --no-headers")
			if n := strings.Count(pods, " 2/2 "); n == 0 || n != strings.Count(pods, "\n") {
				return pods, nil
			}
			return "", nil
		}))
	}
	s.kubectl(t, "direct-north-1", "delete pod/writer --grace-period 1")
	// A new client repeats the keys of the old one.
	cards{s}.awaitKubectl(t, "north-2", []string{"exec", "postgres-0", "-c", "postgres", "--", "psql", "-U", "shop", "-c", "TRUNCATE orders"})
	s.restartJavaClient(t)
}

// pooledErrors returns the failed writes of HikariCP and the aborted clients of pgbench, and the writes of HikariCP.
func (s *shop) pooledErrors(t *testing.T) (errors int, writes []javaWrite) {
	writes = slices.DeleteFunc(s.javaWrites(t), func(w javaWrite) bool { return w.pool != "service" })
	for _, w := range writes {
		if w.result != "ok" {
			errors++
		}
	}
	if phase := s.kubectl(t, "direct-south-1", "get pod/pgbench -o jsonpath={.status.phase}"); phase != "Running" {
		t.Errorf("pgbench is %s", phase)
	}
	return errors + strings.Count(s.kubectl(t, "direct-south-1", "logs pgbench"), "aborted"), writes
}

// S219: HikariCP, pgJDBC and pgbench use prepared statements, and retry nothing.
func TestS219NoClientOfAPoolerNoticesASwitchover(t *testing.T) {
	s, ctx := fleetWithWorkers(t).deployJavaClient(t, "auto", 30622), t.Context()
	s.addPooler(t)
	_, err := s.Inject(ctx, fault.Fault{Kind: fault.Distances, Preset: fault.RealDistances})
	noError(t, err)
	s.apply(t, "direct-south-1", pgbenchClient)
	cards{s}.awaitKubectl(t, "south-1", []string{"logs", "pgbench"}, "progress: 2.0 s")
	s.awaitThreads(t, "service", "ok", time.Time{})
	centers, pauses := []string{"north-2", "north-1"}, []float64{}
	for range *pooledSwitchovers {
		began := s.switchOverShop(t, centers[1])
		slices.Reverse(centers)
		s.awaitThreads(t, "service", "ok", time.Now())
		pauses = append(pauses, longestGap(s.javaWrites(t), began).Seconds())
	}
	failed, writes := s.pooledErrors(t)
	rounds := *pooledSwitchovers
	noError(t, emit(os.Stdout,
		report.Row{Bench: "pooler/switchovers/errors", Ours: float64(failed), Unit: "errors", Better: report.Lower, Rounds: rounds, Goal: new(0.0),
			Counts: map[string]int{"poolWrites": len(writes)}},
		report.Row{Bench: "pooler/switchovers/pause", Ours: stats.Median(pauses), Unit: "s", Better: report.Lower, Rounds: rounds},
		report.Row{Bench: "pooler/switchovers/pause/max", Ours: slices.Max(pauses), Unit: "s", Better: report.Lower, Rounds: rounds}))
	if failed > 0 {
		t.Fatalf("%d clients have seen an error", failed)
	}
	s.wantALongTransactionToCancelASwitchover(t, centers[0], centers[1])
	if centers[0] != "north-2" {
		s.switchOverShop(t, "north-2")
	}
	s.wantPooledWritesOnceAfterAFailover(t)
}

// switchOverShop returns when it gave the command.
func (s *shop) switchOverShop(t *testing.T, to string) (began time.Time) {
	s.awaitShopStandby(t, to)
	began = time.Now()
	out := must(t)(s.Tripodctl(t.Context(), "switchover", s.namespace+"/postgres", "--to", to))
	if primary := s.kubectl(t, "hub", "get dataset/postgres -o jsonpath={.status.primary}"); primary != to {
		t.Fatalf("the primary is still in %s:\n%s", primary, out)
	}
	return began
}

func (s *shop) awaitShopStandby(t *testing.T, center string) {
	noError(t, s.await(t.Context(), 2*time.Minute, center+" is in the quorum", func(context.Context) (string, error) {
		if quorum := s.kubectl(t, "hub", "get dataset/postgres -o jsonpath={.status.quorum.standbys}"); !strings.Contains(quorum, center) {
			return "the quorum is " + quorum, nil
		}
		return "", nil
	}))
}

// longestGap is the longest time without a write through the Service since a time.
func longestGap(writes []javaWrite, since time.Time) (longest time.Duration) {
	for _, w := range writes {
		if w.pool == "service" && w.at.After(since) {
			longest, since = max(longest, w.at.Sub(since)), w.at
		}
	}
	return longest
}

func (s *shop) wantALongTransactionToCancelASwitchover(t *testing.T, primary, standby string) {
	s.awaitShopStandby(t, standby)
	ended := make(chan error, 1)
	go func() {
		_, err := s.Kubectl(t.Context(), nil, "--context", "direct-south-1", "-n", s.namespace, "exec", "pgbench", "--",
			"psql", shopThroughService, "-c", "SELECT pg_sleep(10)")
		ended <- err
	}()
	cards{s}.awaitKubectl(t, primary, []string{"exec", "postgres-0", "-c", "postgres", "--", "psql", "-U", "postgres", "-Atc",
		"SELECT wait_event FROM pg_stat_activity"}, "PgSleep")
	out, _ := s.Tripodctl(t.Context(), "switchover", s.namespace+"/postgres", "--to", standby) // it fails
	s.tell(out)
	noError(t, <-ended)
	s.awaitThreads(t, "service", "ok", time.Now())
	reasons := s.kubectl(t, "hub", "get recoveryruns -o jsonpath={.items[*].status.reason}")
	if failed, _ := s.pooledErrors(t); failed > 0 || !strings.Contains(reasons, "NotDrained") {
		t.Errorf("%d clients have seen an error, and the runs have the reasons %s", failed, reasons)
	}
}

// A pooler that replayed an interrupted INSERT would repeat a statement in the server's log as a duplicate key.
func (s *shop) wantPooledWritesOnceAfterAFailover(t *testing.T) {
	s.awaitShopStandby(t, "north-1")
	loss, err := s.Inject(t.Context(), fault.Fault{Kind: fault.PowerOff, Center: "north-2"})
	noError(t, err)
	s.awaitThreads(t, "service", "ok", loss.Wall.Add(2*time.Second))
	writes := s.javaWrites(t)
	keys := strings.Fields(must(t)(s.Kubectl(t.Context(), nil, "--context", "direct-north-1", "-n", s.namespace, "exec", "postgres-0", "-c", "postgres", "--",
		"psql", "-U", "postgres", "-d", "shop", "-Atc", "SELECT key FROM orders")))
	slices.Sort(keys)
	for _, w := range writes {
		if _, found := slices.BinarySearch(keys, w.key); w.result == "ok" && !found {
			t.Errorf("the acknowledged row %s is lost", w.key)
		}
	}
	if strings.Contains(s.kubectl(t, "direct-north-1", "logs postgres-0 -c postgres"), "orders_pkey") {
		t.Error("the new primary has received a write twice")
	}
}
