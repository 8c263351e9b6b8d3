package scenario

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/endpoint"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/network"
	"tripod.dev/tripod/test/multikind/traffic"
)

var overloadShare = flag.Float64("overload", 0.1, "the share of 200 MB and of 10,000 objects that S36 is played with")

const (
	overloadWriters = 200
	slowLine        = 8_000_000 // bit/s
	largeTemplate   = 900_000   // bytes
)

// S36: load never reaches a lease. The remote center loses its member, which leads, so all that its
// cluster is told crosses the slow line.
func TestS36Overload(t *testing.T) {
	f := fleet(t)
	_, standby, before := f.pair(t)
	must(t)("", f.LeadFrom(t.Context(), remoteCenter))
	o := newOverload(t, f)
	doomed, large := int(10_000**overloadShare), int(200e6**overloadShare)/largeTemplate+1
	o.open("doomed", standby)
	o.open("large", remoteCenter)
	o.open("busy", remoteCenter)
	o.fill("doomed", doomed, 100)
	o.fill("busy", overloadWriters, 100)
	o.arrives("doomed", doomed)
	b := business(t, f)
	must(t)("", b.AwaitTransfers(t.Context(), 100, time.Minute))
	term, margins, started, began := o.term(standby), o.margins(), o.started(before.Status.Primary), traffic.Monotonic()

	stop := o.press()
	defer stop()
	must(t)("", o.hub.CoreV1().Namespaces().Delete(t.Context(), "doomed", metav1.DeleteOptions{}))
	o.until("the writers are under way", func() bool { return o.written.Load() > 5*overloadWriters })
	if now := o.term(standby); now != term {
		t.Errorf("the load alone has taken the hub from term %g to %g", term, now)
	}
	o.loseLeader()
	term = o.term(standby)
	o.fill("large", large, largeTemplate)
	o.arrives("large", large)
	stop()
	o.emptied("doomed", standby)
	o.arrives("busy", overloadWriters)

	if now := o.term(standby); now != term {
		t.Errorf("after the election the hub went from term %g to %g", term, now)
	}
	o.noLeaseWasLate(margins)
	pauses, err := b.pauses(began)
	must(t)("", err)
	b.longest = pauses[0]
	t.Logf("%d writes were taken and %d got 429; %d names were answered; the ledger's writes paused for %v at most",
		o.written.Load(), o.refused.Load(), o.names.Load(), pauses[0])
	if after, err := f.Dataset(t.Context(), remoteCenter); err != nil || after.Status.Epoch != before.Status.Epoch || o.started(before.Status.Primary) != started {
		t.Errorf("the database has stopped or moved: %v, %+v", err, after)
	}
	audit(t, b)
}

// overload is the load of S36, and what is seen of it.
type overload struct {
	*Fleet
	t *testing.T
	// hub reaches the members that stay.
	hub                     kubernetes.Interface
	written, refused, names atomic.Int64
	// electing is odd from the leader's death to the first writes after it.
	electing atomic.Int32
}

func newOverload(t *testing.T, f *Fleet) *overload {
	config, err := f.Lab.RESTConfig("hub")
	must(t)("", err)
	config.QPS, config.RateLimiter, config.Timeout = -1, nil, 0
	config.Dial, config.ServerName = endpoint.Dialer(f.members([]string{remoteCenter})), endpoint.ServerName
	return &overload{Fleet: f, t: t, hub: kubernetes.NewForConfigOrDie(config)}
}

// open makes a namespace whose ConfigMaps go to one cluster.
func (o *overload) open(namespace, cluster string) {
	must(o.t)(o.create(o.t, `
apiVersion: v1
kind: Namespace
metadata: {name: %[1]s}
---
apiVersion: tripod.dev/v1alpha1
kind: Placement
metadata: {name: all, namespace: %[1]s}
spec: {resources: [{apiVersion: v1, kind: ConfigMap, labelSelector: {matchLabels: {s: "36"}}}], clusters: {names: [%[2]s]}}`, namespace, cluster))
	o.t.Cleanup(func() {
		for _, where := range []string{"hub", "direct-" + cluster} {
			ctx := context.WithoutCancel(o.t.Context())
			must(o.t)("", o.Repair(ctx))
			must(o.t)(o.Kubectl(ctx, nil, "--context", where, "delete", "namespace", namespace, "--ignore-not-found", "--timeout=10m"))
		}
	})
}

func (o *overload) fill(namespace string, count, size int) {
	var group errgroup.Group
	group.SetLimit(8)
	for i := range count {
		group.Go(func() error {
			_, err := o.hub.CoreV1().ConfigMaps(namespace).Create(o.t.Context(), &corev1.ConfigMap{
				ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("c-", i), Labels: map[string]string{"s": "36"}}, Data: map[string]string{"k": strings.Repeat("x", size)},
			}, metav1.CreateOptions{})
			return err
		})
	}
	must(o.t)("", group.Wait())
}

// press has the writers write, and the members that stay asked for the ledger's name, until stop.
func (o *overload) press() (stop func()) {
	ctx, cancel := context.WithCancel(o.t.Context())
	var running sync.WaitGroup
	repeat := func(do func() error) {
		running.Go(func() {
			for ctx.Err() == nil {
				if err := do(); err != nil && ctx.Err() == nil {
					o.t.Error(err)
					return
				}
			}
		})
	}
	for i := range overloadWriters {
		repeat(func() error { return o.write(ctx, fmt.Sprint("c-", i)) })
	}
	for _, resolver := range o.Resolvers() {
		if host, _, _ := net.SplitHostPort(resolver); host != o.address(remoteCenter) {
			repeat(func() error { return o.resolve(ctx, resolver) })
		}
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// write may be told when to come again, and may fail otherwise only during the election.
func (o *overload) write(ctx context.Context, name string) error {
	electing := o.electing.Load()
	err := o.hub.CoreV1().RESTClient().Patch(types.MergePatchType).Namespace("busy").Resource("configmaps").Name(name).MaxRetries(0).
		Body(fmt.Appendf(nil, `{"data":{"k":"%d"}}`, time.Now().UnixNano())).Do(ctx).Error()
	switch _, timed := apierrors.SuggestsClientDelay(err); {
	case err == nil:
		o.written.Add(1)
	case apierrors.IsTooManyRequests(err) && timed:
		o.refused.Add(1)
	case electing%2 == 0 && electing == o.electing.Load():
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

func (o *overload) resolve(ctx context.Context, resolver string) error {
	answer, took, err := new(dns.Client).ExchangeContext(ctx, new(dns.Msg).SetQuestion(dns.Fqdn(ledger.Host), dns.TypeA), resolver)
	if took > time.Second {
		o.t.Logf("%s: %s took %v", time.Now().Format(time.TimeOnly), resolver, took)
	}
	if err != nil || len(answer.Answer) == 0 {
		return errors.Join(fmt.Errorf("%s has not answered the ledger's name: %v", resolver, answer), err)
	}
	o.names.Add(1)
	return o.outlive(ctx, 100*time.Millisecond)
}

func (o *overload) loseLeader() {
	o.electing.Add(1)
	defer o.electing.Add(1)
	remote := o.Lab.Centers()[slices.Index(o.others(), remoteCenter)]
	must(o.t)("", network.Throttle(remote, slowLine))
	o.t.Cleanup(func() { must(o.t)("", network.Throttle(remote, 0)) })
	o.inject(o.t, fault.Fault{Kind: fault.Stop, Process: "hub", Center: remoteCenter})
	written := o.written.Load()
	o.until("the hub takes writes again", func() bool { return o.written.Load() > written+2*overloadWriters })
}

func (o *overload) until(what string, holds func() bool) {
	must(o.t)("", o.awaitEvery(o.t.Context(), time.Second, 30*time.Minute, what, func(context.Context) (string, error) {
		if holds() {
			return "", nil
		}
		return "not yet", nil
	}))
}

func (o *overload) arrives(namespace string, count int) {
	o.until(fmt.Sprintf("%d objects of namespace %s are applied", count, namespace), func() bool {
		api, err := o.API(remoteCenter)
		p := &v1alpha1.Placement{}
		return err == nil && api.Get(o.t.Context(), client.ObjectKey{Namespace: namespace, Name: "all"}, p) == nil &&
			len(p.Status.Clusters) == 1 && int(p.Status.Clusters[0].Applied) == count
	})
}

func (o *overload) cluster(name string) kubernetes.Interface {
	config, err := o.Lab.RESTConfig("direct-" + name)
	must(o.t)("", err)
	return kubernetes.NewForConfigOrDie(config)
}

func (o *overload) emptied(namespace, cluster string) {
	objects := o.cluster(cluster).CoreV1().ConfigMaps(namespace)
	o.until("the objects of namespace "+namespace+" have left the cluster", func() bool {
		list, err := objects.List(o.t.Context(), metav1.ListOptions{LabelSelector: "s=36", Limit: 1})
		return err == nil && len(list.Items) == 0
	})
}

func (o *overload) term(center string) (term float64) {
	o.until("the member of "+center+" tells its term", func() bool {
		term, _ = o.gauge(o.t.Context(), center, "tripod_store_term")
		return term > 0
	})
	return term
}

// started names the processes of a center's PostgreSQL.
func (o *overload) started(center string) string {
	return o.inside(o.t.Context(), o.t, center, "pgrep -f '^postgres: .*checkpointer'")
}

// margins are the metrics of every agent, by its pod.
func (o *overload) margins() map[string]map[string]float64 {
	all := map[string]map[string]float64{}
	for _, center := range o.others() {
		pods := o.cluster(center).CoreV1().Pods(v1alpha1.NamespaceSystem)
		list, err := pods.List(o.t.Context(), metav1.ListOptions{})
		must(o.t)("", err)
		for _, pod := range list.Items {
			text, err := pods.ProxyGet("http", pod.Name, "7080", "/metrics", nil).DoRaw(o.t.Context())
			must(o.t)("", err)
			all[center+"/"+pod.Name], err = parseMetrics(string(text))
			must(o.t)("", err)
		}
	}
	return all
}

func (o *overload) noLeaseWasLate(before map[string]map[string]float64) {
	for agent, now := range o.margins() {
		since := func(name string) float64 { return now[name] - before[agent][name] }
		within := func(seconds string) float64 {
			return since(`tripod_agent_lease_margin_seconds_bucket{le="` + seconds + `"}`)
		}
		o.t.Logf("%s: %g grants; with less than 3, 2 and 1 s of the lease left: %g, %g, %g; %.0f MB",
			agent, within("+Inf"), within("3"), within("2"), within("1"), now["process_resident_memory_bytes"]/1e6)
		if within("0") > 0 || within("+Inf") <= 0 || now["tripod_agent_lease_remaining_seconds"] <= 0 || since("process_start_time_seconds") > 5 {
			o.t.Errorf("%s: %g leases were late, or the agent has restarted", agent, within("0"))
		}
	}
}
