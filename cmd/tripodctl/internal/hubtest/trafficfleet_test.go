package hubtest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/routeagent"
)

const shift = "traffic shift pay/ledger-api "

// trafficFleet is a real hub with three simulated agents.
type trafficFleet struct {
	api    client.Client
	agents map[string]*routeagent.Agent
}

func startTrafficFleet(t *testing.T) trafficFleet {
	member, err := hubprocess.Alone(t.TempDir(), "profile: WAN", `dns: {listen: "127.0.0.1:0", zones: [example.test]}`)
	must(t, err)
	members := member.StartPeers(t)
	startHub(t, member)
	api, err := new(hubconn.Connection).Client()
	must(t, err)
	f := trafficFleet{api, map[string]*routeagent.Agent{}}
	create := func(format string, values ...any) { must(t, f.create(t, fmt.Sprintf(format, values...))) }
	create(`{apiVersion: v1, kind: Namespace, metadata: {name: pay}}`)
	f.startClusters(t, members)
	for name, spec := range map[string]string{
		"ledger":     "host: db.pay.example.test",
		"web":        "host: www.pay.example.test, mode: AllHealthy",
		"ledger-api": "host: api.pay.example.test, mode: AllHealthy, drivers: [DNS, Gateway], http: {gateway: {namespace: edge, name: public}, backend: {name: ledger-api, port: 80}}",
	} {
		create(`{apiVersion: tripod.dev/v1alpha1, kind: GlobalService, metadata: {namespace: pay, name: %s}, spec: {%s, probe: None, endpoints: [
  {cluster: north-1, address: 127.0.0.11}, {cluster: north-2, address: 127.0.0.12}, {cluster: south-1, address: 127.0.0.13, weight: 0}]}}`, name, spec)
	}
	create(`{apiVersion: tripod.dev/v1alpha1, kind: Application, metadata: {namespace: pay, name: books}, spec: {services: [ledger]}}`)
	expect(t, "traffic wait pay/ledger", 0, "applied by the hub")
	return f
}

func (f trafficFleet) startClusters(t *testing.T, members []*hubprocess.Member) {
	for _, name := range []string{"north-1", "north-2", "south-1"} {
		must(t, f.create(t, fmt.Sprintf(`{apiVersion: tripod.dev/v1alpha1, kind: Cluster, metadata: {name: %s},
  spec: {admission: Accepted, center: %[1]s, region: %s}}`, name, name[:5])))
		f.agents[name] = routeagent.Start(t, name, members...)
	}
	awaitOutput(t, "clusters", `(?s)(True.*){3}`)
}

func (f trafficFleet) create(t *testing.T, manifest string) error {
	object := &unstructured.Unstructured{}
	must(t, yaml.Unmarshal([]byte(manifest), &object.Object))
	return f.api.Create(t.Context(), object)
}

// reset repairs the agents and restores the weights 1, 1 and 0.
func (f trafficFleet) reset(t *testing.T) {
	t.Helper()
	for _, a := range f.agents {
		a.StalePod.Store(false)
		a.NoGateway.Store(false)
		a.BackendDown.Store(false)
	}
	expect(t, shift+"--weights north-1=1,north-2=1,south-1=0 --steps 1 --force", 0, "confirmed in 3 of 3")
	awaitTraffic(t, `(?s)Route: +Proven(.*north-1 50%, north-2 50% +by weight +south-1 \(weight 0\)){4}`)
}

func (f trafficFleet) service(t *testing.T) *v1alpha1.GlobalService {
	t.Helper()
	g := &v1alpha1.GlobalService{}
	must(t, f.api.Get(t.Context(), client.ObjectKey{Namespace: "pay", Name: "ledger-api"}, g))
	return g
}

func (f trafficFleet) expectWeights(t *testing.T, want string) {
	t.Helper()
	if e := f.service(t).Spec.Endpoints; fmt.Sprint(e[0].Weight, e[1].Weight, e[2].Weight) != want {
		t.Fatalf("the endpoints are %v, want the weights %s", e, want)
	}
}

// asUser returns the flag that makes tripodctl impersonate a user.
func asUser(t *testing.T, name string) string {
	config, err := clientcmd.LoadFromFile(os.Getenv("KUBECONFIG"))
	must(t, err)
	for _, user := range config.AuthInfos {
		user.Impersonate = name
	}
	path := filepath.Join(t.TempDir(), "kubeconfig")
	must(t, clientcmd.WriteToFile(*config, path))
	return " --kubeconfig " + path
}

// command is a run of tripodctl. Its buffer also receives standard error and the final error.
type command struct {
	buffer
	code chan int
}

func start(ctx context.Context, line string) *command {
	c, root := &command{code: make(chan int, 1)}, cli.NewCommand("dev")
	root.SetOut(c)
	root.SetErr(c)
	root.SetArgs(strings.Fields(strings.TrimPrefix(line, "tripodctl ")))
	go func() {
		err := root.ExecuteContext(ctx)
		if err != nil {
			fmt.Fprintln(c, "tripodctl:", err)
		}
		c.code <- exit.Code(err)
	}()
	return c
}

func (c *command) finish(t *testing.T, code int, pattern string) string {
	t.Helper()
	if got := <-c.code; got != code {
		t.Fatalf("exit code %d, want %d:\n%s", got, code, c.text.String())
	}
	must(t, c.match(pattern))
	return c.text.String()
}

func expect(t *testing.T, line string, code int, pattern string) string {
	t.Helper()
	return start(t.Context(), line).finish(t, code, pattern)
}

func awaitTraffic(t *testing.T, pattern string) {
	t.Helper()
	awaitOutput(t, "traffic pay/ledger-api", pattern)
}

func awaitOutput(t *testing.T, line, pattern string) {
	t.Helper()
	hubprocess.Eventually(t, time.Minute, line, func(context.Context) error {
		c := start(t.Context(), line)
		<-c.code
		return c.match(pattern)
	})
}
