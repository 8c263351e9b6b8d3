package switchboard

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	wire "github.com/miekg/dns"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover/traffic"
	"tripod.dev/tripod/failover/traffic/builtin"
	"tripod.dev/tripod/failover/traffic/dns"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

// startAt runs a leader's board with the built-in drivers and a toy at a real API server.
func startAt(t *testing.T, balancer *toy) (c client.Client, nameserver string) {
	config := kubeapi.Start(t)
	kubeapi.InstallKinds(t, config)
	scheme := runtime.NewScheme()
	must(t, v1alpha1.AddToScheme(scheme))
	c, err := client.New(config, client.Options{Scheme: scheme})
	must(t, err)
	services, err := ServicesAt(config)
	must(t, err)
	drivers, err := append(builtin.Kinds(), balancer.kind()).Open(map[string]json.RawMessage{
		"dns": []byte(`{"listen": "127.0.0.1:0", "zones": ["example.test"]}`),
		"toy": []byte(`{"poolPrefix": "bank:"}`),
	}, traffic.Member{Configured: []traffic.Peer{{Name: "hub", Address: "127.0.0.1"}}})
	must(t, err)
	board, err := New(Config{
		Drivers: drivers, Services: services,
		WriteStatus: func(ctx context.Context, g client.Object) error { return c.Status().Update(ctx, g) },
	})
	must(t, err)
	start(t, board.Run)
	start(t, board.Lead)
	return c, drivers[0].Driver.(*dns.Server).Addr()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestAToyDriverAndDNSFollowAServiceOfARealAPIServer(t *testing.T) {
	balancer := newToy()
	c, nameserver := startAt(t, balancer)
	g := &v1alpha1.GlobalService{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "ledger"}}
	g.Spec = v1alpha1.GlobalServiceSpec{Host: "ledger.example.test", Drivers: []string{"DNS", "Toy"}, Endpoints: []v1alpha1.ServiceEndpoint{
		{Cluster: "north-1", Address: "192.0.2.11", Port: 5432}, {Cluster: "north-2", Address: "192.0.2.12", Port: 5432},
	}}
	must(t, c.Create(t.Context(), g))
	await := func(want string) {
		t.Helper()
		var got string
		if wait.PollUntilContextTimeout(t.Context(), 10*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
			reply, err := wire.ExchangeContext(ctx, new(wire.Msg).SetQuestion("ledger.example.test.", wire.TypeA), nameserver)
			if err != nil {
				return false, nil
			}
			switched := c.Get(ctx, client.ObjectKeyFromObject(g), g) == nil && meta.IsStatusConditionTrue(g.Status.Conditions, v1alpha1.ConditionSwitched)
			got = fmt.Sprintf("%s %v %v %t", wire.RcodeToString[reply.Rcode], reply.Answer, balancer, switched)
			return got == want, nil
		}) != nil {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	await("NOERROR [] [bank:default/ledger:[]] true")
	for _, address := range []string{"192.0.2.11", "192.0.2.12", "192.0.2.11"} {
		g.Status.Epoch, g.Status.Answers = g.Status.Epoch+1, []string{address}
		must(t, c.Status().Update(t.Context(), g))
		await(fmt.Sprintf("NOERROR [ledger.example.test.\t1\tIN\tA\t%s] [bank:default/ledger:[%[1]s]] true", address))
	}
	must(t, c.Delete(t.Context(), g))
	await("NXDOMAIN [] [] false")
}

func TestSettingsAreReadStrictlyByTheirDriver(t *testing.T) {
	kinds := append(builtin.Kinds(), newToy().kind())
	for text, want := range map[string]string{
		`{}`:                             "<nil>",
		`{"toy": null}`:                  "<nil>",
		`{"TOY": {"poolPrefix": "a"}}`:   "<nil>",
		`{"toy": {"prefix": "a"}}`:       `traffic driver Toy: unknown field "prefix", expected one of poolPrefix`,
		`{"toy": {"poolPrefix": ["a"]}}`: "traffic driver Toy: poolPrefix must be a string",
		`{"toy": "a"}`:                   "traffic driver Toy: the settings must be a mapping (FIELD: VALUE) of poolPrefix",
		`{"toy": {}, "Toy": {}}`:         "traffic driver Toy is configured twice: remove one of the two configurations",
		`{"tyo": {}}`: `the section "traffic" has settings for "tyo", which is not a traffic driver of this hub: ` +
			"use DNS or Service or Gateway or Istio or Toy",
	} {
		var settings map[string]json.RawMessage
		must(t, json.Unmarshal([]byte(text), &settings))
		if got := fmt.Sprint(kinds.Check(settings)); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
