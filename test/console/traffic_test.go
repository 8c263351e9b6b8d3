package console

import (
	"fmt"
	"testing"

	"tripod.dev/tripod/test/browser"
	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/routeagent"
)

// TestTrafficInChromium sets up what hub/console/web/test/traffic.test.ts needs.
func TestTrafficInChromium(t *testing.T) {
	if !*withBrowser {
		t.Skip("`make test-console` runs it")
	}
	var members []*hubprocess.Member
	h := startHub(t, func(first *hubprocess.Member) { members = first.StartPeers(t) })
	var agents []*routeagent.Agent
	for i := range 3 {
		h.cluster(t, i)
		agents = append(agents, routeagent.Start(t, fmt.Sprint("cluster-", i), members...))
	}
	const service = `{apiVersion: tripod.dev/v1alpha1, kind: GlobalService, metadata: {namespace: default, name: %s}, spec: {host: %[1]s.example.test, probe: None, %s,
  endpoints: [{cluster: cluster-0, address: 127.0.0.10, weight: 3}, {cluster: cluster-1, address: 127.0.0.11}, {cluster: cluster-2, address: 127.0.0.12, weight: 0}]}}`
	h.create(t, service, "web", "mode: ActiveOnly")
	h.create(t, service, "api", "mode: AllHealthy, drivers: [DNS, Gateway], http: {gateway: {namespace: edge, name: public}, backend: {name: api, port: 80}}")
	h.create(t, `{apiVersion: tripod.dev/v1alpha1, kind: Application, metadata: {namespace: default, name: shop}, spec: {services: [api, web]}}`)
	browser.Play(t, "../..", "traffic", map[string]string{"local": h.local(t), "pictures": *pictures}, func(request string) string {
		switch request {
		case "lose cluster-2":
			agents[2].Stop()
		case "stall a gateway pod":
			agents[1].StalePod.Store(true)
		case "remove a gateway":
			agents[1].NoGateway.Store(true)
		default:
			t.Fatalf("the script asks for %q", request)
		}
		return "done"
	})
}
