package takeover

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func node(name, version string) string {
	return fmt.Sprintf("{apiVersion: v1, kind: Node, metadata: {name: %s}, status: {nodeInfo: {kubeletVersion: %s}}}", name, version)
}

func policy(namespace, spec string) string {
	return "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: guarded, namespace: " + namespace + "}, spec: {" + spec + "}}"
}

func TestTheProxyIsRefusedIfItWouldChangeWhoCanConnect(t *testing.T) {
	const database, proxy = "{matchLabels: {app.kubernetes.io/name: cardsdb}}", "{podSelector: {matchLabels: {tripod.dev/proxy: cardsdb}}}"
	ingress := policy("cards", "podSelector: "+database+", policyTypes: [Ingress], ingress: [{from: [{podSelector: {}}]}]")
	egress := func(namespace, pods, peers string) string {
		return policy(namespace, "podSelector: "+pods+", policyTypes: [Egress], egress: [{to: ["+peers+"]}]")
	}
	const toDatabase, rule = "{podSelector: " + database + "}", "host all all 10.1.0.0/16"
	current, many := node("only", "v1.34.0"), node("only", "v1.34.0")
	for i := range maxPerNodeCluster {
		many += "\n---\n" + node(fmt.Sprint("node", i), "v1.34.0")
	}
	for name, c := range map[string]struct {
		cardsCase
		mode    v1alpha1.ProxyMode
		refusal string
	}{
		"small current clusters":     {cardsCase{inA: current, inB: current}, v1alpha1.ProxyPerNode, ""},
		"an old cluster":             {cardsCase{inA: current, inB: node("only", "v1.33.4-eks")}, v1alpha1.ProxyShared, ""},
		"a large cluster":            {cardsCase{inA: many, inB: current}, v1alpha1.ProxyShared, ""},
		"the flag chooses":           {cardsCase{request: Request{Proxy: proxyPerNode}}, v1alpha1.ProxyPerNode, ""},
		"a wrong flag":               {cardsCase{request: Request{Proxy: "yes"}}, "", "--proxy"},
		"no Service is converted":    {cardsCase{request: Request{Proxy: proxyShared, KeepServices: true}}, "", "--proxy"},
		"an address rule":            {cardsCase{rules: rule + " md5"}, v1alpha1.ProxyShared, rule},
		"the same without a proxy":   {cardsCase{rules: rule + " md5", request: Request{Proxy: proxyNone}}, "", ""},
		"a standby without a policy": {cardsCase{inA: ingress}, v1alpha1.ProxyShared, "guarded"},
		"a policy in every cluster":  {cardsCase{inA: ingress, inB: ingress}, v1alpha1.ProxyShared, ""},
		"a policy that admits all":   {cardsCase{inA: strings.Replace(ingress, "from: [{podSelector: {}}]", "ports: [{port: 5432}]", 1)}, v1alpha1.ProxyShared, ""},
		"egress to the database":     {cardsCase{inB: egress("cards", "{}", toDatabase)}, v1alpha1.ProxyShared, "cards/guarded"},
		"egress to the proxy too":    {cardsCase{inB: egress("cards", "{}", toDatabase+","+proxy)}, v1alpha1.ProxyShared, ""},
		"the database's own egress":  {cardsCase{inA: egress("cards", database, toDatabase)}, v1alpha1.ProxyShared, ""},
		"egress within a namespace":  {cardsCase{inA: egress("web", "{}", toDatabase)}, v1alpha1.ProxyShared, ""},
		"egress from a namespace":    {cardsCase{inA: egress("web", "{}", "{namespaceSelector: {}, podSelector: "+database+"}")}, v1alpha1.ProxyShared, "web/guarded"},
	} {
		taken, _ := c.plan(t)
		var mode v1alpha1.ProxyMode
		if taken.services.proxy != nil {
			mode = taken.services.proxy.Mode
		}
		if refusals := strings.Join(taken.missing, "\n"); mode != c.mode || (refusals == "") != (c.refusal == "") || !strings.Contains(refusals, c.refusal) {
			t.Errorf("%s: the mode is %q, and the refusals are %q", name, mode, refusals)
		}
	}
}

func TestOnlyAFlagChangesTheProxyOfConvertedServices(t *testing.T) {
	taken, _ := cardsCase{request: Request{Proxy: proxyNone}}.plan(t)
	noError(t, taken.services.enable(t.Context()))
	for _, step := range []struct{ flag, image, want string }{
		{ProxyAuto, "", ""}, {proxyPerNode, "", "PerNode " + v1alpha1.DefaultProxyImage}, {ProxyAuto, "mirror", "PerNode mirror"},
		{proxyShared, "", "Shared mirror"}, {ProxyAuto, "", "Shared mirror"}, {proxyNone, "", ""},
	} {
		taken.Proxy, taken.ProxyImage = step.flag, step.image
		noError(t, taken.planClients(t.Context(), taken.replicas))
		noError(t, taken.services.enable(t.Context()))
		var g v1alpha1.GlobalService
		noError(t, taken.hub.Get(t.Context(), taken.Set, &g))
		got := ""
		if g.Spec.Proxy != nil {
			got = fmt.Sprint(g.Spec.Proxy.Mode, " ", g.Spec.Proxy.Image)
		}
		if got != step.want {
			t.Errorf("after %+v, the proxy is %q", step, got)
		}
	}
}

func TestTheCommandWaitsForTheProxyOfEveryCluster(t *testing.T) {
	ready := &v1alpha1.ProxyStatus{Pods: 1, ReadyPods: 1}
	for _, inB := range []*v1alpha1.ProxyStatus{nil, {Pods: 1}, ready} {
		synctest.Test(t, func(t *testing.T) {
			taken, _ := cardsCase{}.plan(t)
			var g v1alpha1.GlobalService
			noError(t, taken.services.enable(t.Context()))
			noError(t, taken.hub.Get(t.Context(), taken.Set, &g))
			g.Status.Clusters = []v1alpha1.ClusterRoute{{Cluster: "a", State: v1alpha1.RouteProven, Proxy: ready}, {Cluster: "b", State: v1alpha1.RouteProven, Proxy: inB}}
			noError(t, taken.hub.Update(t.Context(), &g))
			if err := taken.services.awaitProxy(t.Context()); (err == nil) != (inB == ready) {
				t.Errorf("with %+v: %v", inB, err)
			}
		})
	}
}

func TestRulesThatDependOnTheClientsAddressAreFound(t *testing.T) {
	for rule, want := range map[string]bool{
		"local all all trust": false, "host all all all md5": false, "host all all 0.0.0.0/0 md5": false, "hostssl all all ::0/0 md5": false,
		"host all all 0.0.0.0 0.0.0.0 md5": false, "host all all 127.0.0.1/32 trust": false, "host all all ::1/128 trust": false,
		"host all all localhost md5": false, "# host all all 10.0.0.0/8 md5": false, `host "a b", c all all md5 # 10.0.0.0/8`: false,
		"host all all 10.0.0.0/8 md5": true, "host all all 10.0.0.0 255.0.0.0 reject": true, "hostssl all a, b .example.test md5": true,
		"host all all samenet md5": true, "host all all \\\n 10.0.0.1/32 md5": true, "host all all 0.0.0.0/1 md5": true,
	} {
		if got := restrictedHBARules(rule); (len(got) > 0) != want {
			t.Errorf("%q: got %q", rule, got)
		}
	}
}
