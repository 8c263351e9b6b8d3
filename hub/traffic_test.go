package hub

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/test/hubprocess"
)

func TestProbesInTheConfiguration(t *testing.T) {
	for want, probe := range map[string]ProbeConfig{
		"<nil>":                          {"north-1", []string{"192.0.2.0/24"}, "30000-32767"},
		"not a network in CIDR notation": {"north-1", []string{"192.0.2.1"}, "443"},
		"to a valid cluster name":        {"", []string{"192.0.2.0/24"}, "443"},
		`probes[0].ports is ""`:          {"north-1", []string{"192.0.2.0/24"}, ""},
		`probes[0].ports is "70000"`:     {"north-1", []string{"192.0.2.0/24"}, "70000"},
	} {
		if _, err := (Config{Probes: []ProbeConfig{probe}}).probeable(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%+v: got %v, want %s", probe, err, want)
		}
	}
}

func TestANameThatDNSCannotServeIsRefusedAndAStoredOneCanBeEdited(t *testing.T) {
	dir := t.TempDir()
	member, err := hubprocess.Alone(dir, `dns: {listen: "127.0.0.1:0", zones: [example.test, old.test]}`)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(member.Stop)
	var api rest.Interface
	begin := func() {
		if err := member.Start(); err != nil {
			t.Fatal(err)
		}
		hubprocess.Eventually(t, patience, "the member serves", func(ctx context.Context) error {
			config, err := member.Ready(ctx)
			if err == nil {
				api = kubernetes.NewForConfigOrDie(config).RESTClient()
			}
			return err
		})
	}
	applied := func(name, spec, want string) {
		t.Helper()
		hubprocess.Eventually(t, patience, name+" is answered with "+want, func(ctx context.Context) error {
			body, _ := api.Patch(types.ApplyPatchType).AbsPath("/apis/tripod.dev/v1alpha1/namespaces/default/globalservices/"+name).Param("fieldManager", "test").
				Body(fmt.Appendf(nil, "{apiVersion: tripod.dev/v1alpha1, kind: GlobalService, metadata: {name: %s}, spec: {%s}}", name, spec)).DoRaw(ctx)
			if !strings.Contains(string(body), want) {
				return fmt.Errorf("the answer is %s", body)
			}
			return nil
		})
	}
	const endpoint = ", endpoints: [{cluster: north-1, address: 192.0.2.1}]"
	begin()
	applied("old", "host: shop.old.test"+endpoint, `"reason":"Switched"`)
	applied("old", "host: shop.old.test"+endpoint, `"reason":"UnknownCluster"`)
	applied("second", "host: shop.old.test"+endpoint, `"reason":"HostTaken"`)
	applied("new", "host: '*.example.test'"+endpoint, `is forbidden: spec.host \"*.example.test\" has a wildcard`)
	applied("new", "host: a.example.test, drivers: [Route53]"+endpoint, "is forbidden: spec.drivers has")
	applied("new", "host: a.example.test, endpoints: [{cluster: north-1, address: lb.example.test}]", "is forbidden: spec.endpoints has the invalid address")

	member.Stop()
	if _, err := hubprocess.Alone(dir, `dns: {listen: "127.0.0.1:0", zones: [example.test]}`); err != nil {
		t.Fatal(err)
	}
	begin()
	applied("new", "host: new.old.test"+endpoint,
		`is forbidden: the hub's DNS server cannot serve spec.host \"new.old.test\", which is in none of the hub's zones`)
	applied("old", "host: shop.old.test, ttlSeconds: 7"+endpoint, `"ttlSeconds":7`)
	applied("old", "host: shop.old.test, ttlSeconds: 7"+endpoint, `"reason":"Unservable"`)
}
