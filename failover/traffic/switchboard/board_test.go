package switchboard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"go.uber.org/goleak"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	cachetesting "k8s.io/client-go/tools/cache/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover/traffic"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreTopFunction("k8s.io/klog/v2.(*flushDaemon).run.func1"))
}

// bench is a board with two toys, over services in memory.
type bench struct {
	t *testing.T
	*Board
	local, outside *toy
	source         *cachetesting.FakeControllerSource

	mu     sync.Mutex
	stored map[string]*v1alpha1.GlobalService
	writes int
}

func onBench(t *testing.T, test func(b *bench)) {
	synctest.Test(t, func(t *testing.T) {
		b := &bench{t: t, local: newToy(), outside: newToy(), source: cachetesting.NewFakeControllerSource(), stored: map[string]*v1alpha1.GlobalService{}}
		t.Cleanup(b.source.Broadcaster.Shutdown)
		var err error
		b.Board, err = New(Config{
			Drivers:  traffic.List{{Name: "Local", Driver: b.local, Scope: traffic.OnEveryMember}, {Name: "Outside", Driver: b.outside}},
			Services: b.source, WriteStatus: b.writeStatus, Log: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		start(t, b.Run)
		pass(time.Second)
		test(b)
	})
}

// start runs until the test ends or stop is called.
func start(t *testing.T, run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return stop
}

func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func (b *bench) writeStatus(_ context.Context, obj client.Object) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	g := obj.(*v1alpha1.GlobalService).DeepCopy()
	if old := b.stored[g.Name]; old == nil || old.ResourceVersion != g.ResourceVersion {
		return apierrors.NewConflict(v1alpha1.Resource("globalservices"), g.Name, errors.New("it has changed"))
	}
	b.writes++
	b.stored[g.Name] = g
	b.source.Modify(g)
	return nil
}

// route makes a service, or commits its next route.
func (b *bench) route(name, address string, drivers ...string) {
	b.change(name, func(g *v1alpha1.GlobalService) {
		g.Spec.Drivers, g.Spec.Endpoints = drivers, []v1alpha1.ServiceEndpoint{{Cluster: "c", Address: address, Port: 1}}
		g.Status.Answers = []string{address}
		g.Status.Epoch++
	})
}

func (b *bench) change(name string, f func(*v1alpha1.GlobalService)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	g := b.stored[name].DeepCopy()
	if g == nil {
		g = &v1alpha1.GlobalService{ObjectMeta: metav1.ObjectMeta{Namespace: "n", Name: name, UID: types.UID(rand.N(time.Hour).String()),
			CreationTimestamp: metav1.Now()}}
		g.Spec.Host = name + ".test"
	}
	f(g)
	b.stored[name] = g
	b.source.Modify(g)
}

func (b *bench) remove(name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if g := b.stored[name]; g != nil {
		b.source.Delete(g.DeepCopy())
		delete(b.stored, name)
	}
}

func (b *bench) has(driver *toy, want string) {
	b.t.Helper()
	if synctest.Wait(); driver.String() != want {
		b.t.Errorf("the driver has %s, want %s", driver, want)
	}
}

func (b *bench) says(name, want string) {
	b.t.Helper()
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	got := "nothing"
	if c := meta.FindStatusCondition(b.stored[name].Status.Conditions, v1alpha1.ConditionSwitched); c != nil {
		got = fmt.Sprintf("%s %s: %s", c.Status, c.Reason, c.Message)
	}
	if !strings.HasPrefix(got, want) {
		b.t.Errorf("service %s says %q, want %q", name, got, want)
	}
}

func TestEachDriverGetsTheRoutesOfTheServicesThatNameIt(t *testing.T) {
	onBench(t, func(b *bench) {
		start(b.t, b.Lead)
		b.route("both", "a", "Local", "outside")
		b.route("none", "b")
		b.route("one", "c", "Outside")
		b.route("old", "d", "Route53")
		b.has(b.local, "[n/both:[a] n/none:[b] n/old:[d]]")
		b.has(b.outside, "[n/both:[a] n/one:[c]]")
		b.says("both", "True")
		b.says("old", `False UnknownDriver: spec.drivers has "Route53", which is not a traffic driver of this hub: use Local or Outside`)

		writes := b.writes
		b.route("both", "e", "Local")
		b.remove("none")
		b.has(b.local, "[n/both:[e] n/old:[d]]")
		b.has(b.outside, "[n/one:[c]]")
		if pass(time.Minute); b.writes != writes {
			b.t.Errorf("a prompt switch has cost %d writes", b.writes-writes)
		}
	})
}

func TestASlowDriverHoldsUpNoOtherDriverAndNoOtherService(t *testing.T) {
	onBench(t, func(b *bench) {
		start(b.t, b.Lead)
		b.outside.have(func(ctx context.Context, service string) error {
			if service == "n/slow" {
				<-ctx.Done()
			}
			return ctx.Err()
		})
		b.route("slow", "a", "Local", "Outside")
		b.route("quick", "b", "Outside")
		b.has(b.local, "[n/slow:[a]]")
		b.has(b.outside, "[n/quick:[b]]")
		b.says("slow", "nothing")
		pass(2 * slowAfter)
		b.says("slow", "False DriverSlow: traffic may still follow the previous route, because traffic driver Outside")
		b.route("slow", "c", "Local", "Outside")
		b.has(b.local, "[n/slow:[c]]")
		pass(callTimeout)
		b.says("slow", "False DriverFailed: traffic driver Outside could not apply the current route, and the hub will retry: the driver gave no answer within 15s")

		b.outside.have(nil)
		pass(callTimeout + longestPause)
		b.has(b.outside, "[n/quick:[b] n/slow:[c]]")
		b.says("slow", "True")
	})
}

func TestAFailingDriverIsTriedAgainWithPausesAndANewRouteAtOnce(t *testing.T) {
	onBench(t, func(b *bench) {
		start(b.t, b.Lead)
		b.outside.have(func(context.Context, string) error { return fmt.Errorf("request %d was refused", b.outside.called()) })
		pass(time.Second)
		b.route("web", "a", "Outside")
		pass(time.Minute)
		b.says("web", "False DriverFailed: traffic driver Outside could not apply the current route, and the hub will retry: request")
		if calls := b.outside.called(); calls < 10 || calls > 30 {
			b.t.Errorf("%d calls in a minute", calls)
		}
		behind := b.metrics.behind.WithLabelValues("Outside")
		if n := testutil.ToFloat64(behind); n != 1 {
			b.t.Errorf("%v routes are counted as behind, want 1", n)
		}
		b.outside.have(nil)
		b.route("web", "b", "Outside")
		b.has(b.outside, "[n/web:[b]]")
		b.says("web", "True")
		if n := testutil.ToFloat64(behind); n != 0 {
			b.t.Errorf("%v routes are counted as behind, want 0", n)
		}
	})
}

func TestANewLeaderCatchesUpWithWhatHappenedBetweenTheTerms(t *testing.T) {
	onBench(t, func(b *bench) {
		b.route("gone", "a", "Outside")
		b.route("moved", "b", "Outside")
		b.has(b.outside, "[]")
		resign := start(b.t, b.Lead)
		b.has(b.outside, "[n/gone:[a] n/moved:[b]]")
		resign()
		b.remove("gone")
		b.route("moved", "c", "Outside")
		b.has(b.outside, "[n/gone:[a] n/moved:[b]]")

		b.outside.have(func(_ context.Context, service string) error {
			if service == "" { // a service is made while the driver forgets others
				b.route("new", "d", "Outside")
				<-time.After(time.Second)
			}
			return nil
		})
		start(b.t, b.Lead)
		pass(time.Minute)
		b.has(b.outside, "[n/moved:[c] n/new:[d]]")
	})
}

func TestTheYoungerOfTwoServicesWithOneHostSaysSo(t *testing.T) {
	onBench(t, func(b *bench) {
		start(b.t, b.Lead)
		b.route("older", "a")
		pass(time.Second)
		b.route("newer", "b")
		b.change("newer", func(g *v1alpha1.GlobalService) { g.Spec.Host = "OLDER.test." })
		b.says("older", "True")
		b.says("newer", "False HostTaken: this GlobalService receives no traffic, because the older GlobalService n/older")
		b.remove("older")
		b.says("newer", "True")
	})
}

func TestAStoredServiceWithAFaultIsRoutedAndCanBeEdited(t *testing.T) {
	onBench(t, func(b *bench) {
		start(b.t, b.Lead)
		b.route("web", "a")
		b.change("web", func(g *v1alpha1.GlobalService) { g.Spec.Endpoints[0].Port = 0 })
		b.has(b.local, "[n/web:[a]]")
		b.says("web", "False Unservable: spec.endpoints has a without a port")

		stored, edited := b.stored["web"], b.stored["web"].DeepCopy()
		edited.Spec.Endpoints = append([]v1alpha1.ServiceEndpoint{{Address: "b", Port: 1}}, edited.Spec.Endpoints...)
		if anew, again := b.Refusals(nil, edited), b.Refusals(stored, edited); len(anew) != 1 || len(again) != 0 {
			b.t.Errorf("a new service is refused for %q, the stored one for %q", anew, again)
		}
		edited.Spec.Endpoints[0].Port = 0
		if refusals := b.Refusals(stored, edited); len(refusals) != 1 || !strings.Contains(refusals[0], "has b without") {
			b.t.Errorf("one more fault is refused for %q", refusals)
		}
	})
}

func TestDriversEndWithTheCommittedRoutesWhateverFailsOnTheWay(t *testing.T) {
	for seed := range uint64(40) {
		onBench(t, func(b *bench) {
			chance := rand.New(rand.NewPCG(seed, 0))
			b.outside.have(func(context.Context, string) error {
				if <-time.After(rand.N(time.Second)); rand.N(3) == 0 {
					return errors.New("not now")
				}
				return nil
			})
			resign := start(b.t, b.Lead)
			for i := range 60 {
				switch name := fmt.Sprint("s", chance.IntN(5)); chance.IntN(10) {
				case 0:
					resign()
					resign = start(b.t, b.Lead)
				case 1, 2:
					b.remove(name)
				default:
					b.route(name, fmt.Sprint(i), []string{"Local", "Outside", "Outside"}[chance.IntN(3)])
				}
				pass(time.Duration(chance.IntN(700)) * time.Millisecond)
			}
			b.outside.have(nil)
			pass(time.Minute)
			want := map[string]*toy{"Local": newToy(), "Outside": newToy()}
			for name, g := range b.stored {
				want[g.Spec.Drivers[0]].pools[keyOf(g)] = traffic.RouteOf(g)
				b.says(name, "True")
			}
			b.has(b.local, want["Local"].String())
			b.has(b.outside, want["Outside"].String())
		})
	}
}
