package scenario

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// drilledFeeds is Miniflux with a worker that pays a partner, and a CronJob.
type drilledFeeds struct {
	*feeds
	partnerConnections atomic.Int32
	standby            client.Client
}

// S200: a drill starts Miniflux only in a namespace that is proven to be isolated.
func TestS200ADrillStartsTheApplicationOnlyInIsolation(t *testing.T) {
	f := &drilledFeeds{feeds: protectFeeds(t)}
	f.standby = f.chartClient(t, "north-2")
	f.addWorker(f.startPartner())

	started, report := f.drillApplication(0, v1alpha1.ResultNotMeasured, v1alpha1.ReasonDrillNotIsolated)
	says(t, report, "ApplicationNotDrilled")
	if slices.ContainsFunc(started, func(pod string) bool { return strings.HasPrefix(pod, "application-") }) || !slices.Contains(started, "drill") {
		t.Errorf("without enforcement, the drill has created the pods %v", started)
	}

	stop, err := f.Lab.EnforceNetworkPolicies(t.Context(), "north-2")
	noError(t, err)
	t.Cleanup(func() { noError(t, stop(context.WithoutCancel(t.Context()))) })
	started, _ = f.drillApplication(0, v1alpha1.ResultServing, v1alpha1.ReasonDrillProbePassed)
	if !slices.Contains(started, "application-miniflux") || !slices.Contains(started, "application-worker") {
		t.Errorf("with enforcement, the drill has created the pods %v", started)
	}

	f.inProduction("ALTER ROLE feeds PASSWORD 'second-password'")
	f.drillApplication(exitNotReady, v1alpha1.ResultNotServing, v1alpha1.ReasonDrillProbeFailed)
	f.inProduction("ALTER ROLE feeds PASSWORD 'first-password'")

	f.wantWorkerToPayOutsideADrill()
	t.Run("the proxy keeps the effect of a NetworkPolicy", f.wantProxyToDenyAClient)

	// That policy isolates the standby, and does not admit the drill.
	f.kubectl(t, "hub", `patch tapp/db --type merge -p {"spec":{"applicationDrill":null}}`)
	f.awaitReady()
	f.exits(0, "drill", "feeds/db", "--in", "north-2")
	f.kubectl(t, "direct-north-2", "wait networkpolicy --selector tripod.dev/drill --for delete --timeout 1m")
}

func (f *drilledFeeds) startPartner() netip.AddrPort {
	listener, err := net.Listen("tcp", netip.AddrPortFrom(f.Lab.Centers()[0].Gateway, 0).String())
	noError(f.t, err)
	var accepting sync.WaitGroup
	f.t.Cleanup(func() { listener.Close(); accepting.Wait() })
	accepting.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			f.partnerConnections.Add(1)
			conn.Close()
		}
	})
	return netip.MustParseAddrPort(listener.Addr().String())
}

func (f *drilledFeeds) addWorker(partner netip.AddrPort) {
	manifests, err := os.ReadFile("testdata/feeds-drill.yaml")
	noError(f.t, err)
	f.apply(f.t, "direct-north-2", strings.NewReplacer("PARTNER", fmt.Sprint(partner.Addr(), "/", partner.Port()),
		"PRIMARY", f.address("north-1")+":31232").Replace(string(manifests)))
	f.inProduction("SET ROLE feeds; CREATE TABLE payments (through text)")
	f.kubectl(f.t, "hub", fmt.Sprintf(`patch tapp/db --type merge -p {"spec":{"applicationDrill":{"deployments":["miniflux","worker"],"service":"miniflux",`+
		`"databaseAddresses":[{"host":"db","port":5432}],"partners":[{"host":"%s","port":%d}]}}}`, partner.Addr(), partner.Port()))
}

func (f *drilledFeeds) inProduction(statement string) string {
	f.t.Helper()
	return strings.TrimSpace(must(f.t)(f.Kubectl(f.t.Context(), nil, "--context", "direct-north-1", "-n", "feeds", "exec", "db-0", "-c", "postgres", "--",
		"psql", "-U", "postgres", "-d", "feeds", "-Atc", statement)))
}

// drillApplication checks what must hold after every drill. It returns the names of the drill's pods, and its report.
func (f *drilledFeeds) drillApplication(exitCode int, result v1alpha1.ServingResult, reason string) (pods []string, report string) {
	t := f.t
	t.Helper()
	f.awaitReady()
	stopObserving := f.observeDrill()
	says(t, f.exits(exitCode, "drill", "feeds/db", "--in", "north-2"), "\nserving ")
	pods = stopObserving()
	last := f.awaitApplication("the drill has the reason "+reason, func(st *v1alpha1.ApplicationStatus) bool {
		return st.LastDrill != nil && st.LastDrill.FinishedAt != nil && st.LastDrill.Application != nil && st.LastDrill.Application.Reason == reason
	}).LastDrill
	if last.Application.Result != result {
		t.Errorf("the result is %+v, want %s", last.Application, result)
	}
	f.tell(last.Application.Summary())
	report = f.exits(0, "report", last.Name)
	_, evidence, _ := strings.Cut(report, "\nevidence")
	says(t, evidence, last.Application.Summary())
	if strings.Contains(report, "first-password") {
		t.Error("the report has the application's password")
	}
	if payments, connections := f.inProduction("SELECT count(*) FROM payments"), f.partnerConnections.Load(); payments != "0" || connections != 0 {
		t.Fatalf("production has %s payments, and the partner has had %d connections", payments, connections)
	}
	if left := f.drills(t.Context(), t, "north-2"); left != "" {
		t.Errorf("the drill has left %s", left)
	}
	return pods, report
}

// observeDrill collects the pods of drills, and fails the test if the cluster gets a Job or a second CronJob.
func (f *drilledFeeds) observeDrill() (stop func() []string) {
	ctx, cancel := context.WithCancel(f.t.Context())
	var observing sync.WaitGroup
	names := map[string]bool{}
	observing.Go(func() {
		for tick := time.Tick(time.Second); ctx.Err() == nil; <-tick {
			var pods corev1.PodList
			var jobs batchv1.JobList
			var cronJobs batchv1.CronJobList
			for _, list := range []client.ObjectList{&pods, &jobs, &cronJobs} {
				if err := f.standby.List(ctx, list); err != nil && ctx.Err() == nil {
					f.t.Errorf("cannot observe the drill: %v", err)
				}
			}
			for _, pod := range pods.Items {
				if strings.HasPrefix(pod.Namespace, "tripod-drill-") {
					names[pod.Name] = true
				}
			}
			ours := func(namespace string) bool {
				return namespace == "feeds" || strings.HasPrefix(namespace, "tripod-drill-")
			}
			if slices.ContainsFunc(jobs.Items, func(j batchv1.Job) bool { return ours(j.Namespace) }) ||
				slices.ContainsFunc(cronJobs.Items, func(c batchv1.CronJob) bool { return ours(c.Namespace) && (c.Namespace != "feeds" || !*c.Spec.Suspend) }) {
				f.t.Errorf("the drill has started a CronJob: %v %v", cronJobs.Items, jobs.Items)
				return
			}
		}
	})
	f.t.Cleanup(observing.Wait)
	return func() []string {
		cancel()
		observing.Wait()
		return slices.Sorted(maps.Keys(names))
	}
}

// wantWorkerToPayOutsideADrill shows that the checks of production and of the partner can fail.
func (f *drilledFeeds) wantWorkerToPayOutsideADrill() {
	f.kubectl(f.t, "direct-north-2", "scale deployment/worker --replicas 1")
	noError(f.t, f.awaitEvery(f.t.Context(), 2*time.Second, time.Minute, "the worker pays", func(context.Context) (string, error) {
		if ways := f.inProduction("SELECT count(DISTINCT through) FROM payments"); ways != "2" || f.partnerConnections.Load() == 0 {
			return fmt.Sprintf("it has reached production in %s ways, and the partner %d times", ways, f.partnerConnections.Load()), nil
		}
		return "", nil
	}))
}

// wantProxyToDenyAClient connects from the standby's cluster. The path leads through the proxy to the other cluster, so
// only the derived policy can deny it.
func (f *drilledFeeds) wantProxyToDenyAClient(t *testing.T) {
	f.kubectl(t, "direct-north-2", "wait service/db --for jsonpath={.spec.selector.tripod\\.dev/proxy}=db --timeout 1m")
	await := func(what string, connects bool) {
		noError(t, f.awaitEvery(t.Context(), time.Second, time.Minute, what, func(ctx context.Context) (string, error) {
			out, err := f.Kubectl(ctx, nil, "--context", "direct-north-2", "-n", "feeds", "exec", "deployment/worker", "--", "bash", "-c",
				`psql postgres://feeds@db/feeds -Atc "SELECT 'connected'" || echo denied`)
			if err == nil && strings.Contains(out, "connected") != connects {
				return out, nil
			}
			return "", err
		}))
	}
	admit := func(app string) {
		f.apply(t, "direct-north-2", `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: clients, namespace: feeds},
			spec: {podSelector: {matchLabels: {app: db}}, ingress: [{ports: [{port: 5432}], from: [{podSelector: {matchLabels: {app: `+app+`}}},
				{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: tripod-system}}}]}]}}`)
	}
	await("the worker connects without a policy", true)
	admit("miniflux")
	await("the policy denies the worker", false)
	admit("worker")
	await("the policy admits the worker", true)
	says(t, f.kubectl(t, "direct-north-2", "get service/db -o jsonpath={.spec.selector}"), v1alpha1.LabelProxy)
}
