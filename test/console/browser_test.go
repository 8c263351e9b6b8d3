package console

import (
	"fmt"
	"sync"
	"testing"

	"tripod.dev/tripod/test/browser"
)

// TestInChromium sets up what hub/console/web/test/hub.test.ts asks for.
func TestInChromium(t *testing.T) {
	if !*withBrowser {
		t.Skip("`make test-console` runs it")
	}
	h := startHub(t)
	h.create(t, `{apiVersion: v1, kind: Namespace, metadata: {name: pay}}`)
	h.create(t, `{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: team, namespace: pay}, roleRef: {kind: ClusterRole, name: "tripod:team"}, subjects: [{kind: Group, name: "oidc:team"}]}`)
	for i := range 3 {
		h.cluster(t, i)
	}
	h.application(t, "pay", 0, 3)
	h.application(t, "default", 1, 3)
	setting := map[string]string{"local": h.local(t), "atMember": h.page(), "pictures": *pictures}
	browser.Play(t, "../..", "hub", setting, func(request string) string {
		switch request {
		case "end the logins":
			h.register()
		case "kill the hub":
			h.Kill()
		case "start the hub":
			h.start(t)
		case "grow":
			inParallel(3, 500, func(i int) { h.cluster(t, i) })
			inParallel(2, 2000, func(i int) { h.application(t, "default", i, 500) })
		default:
			t.Fatalf("the script asks for %q", request)
		}
		return "done"
	})
}

// cluster has no agent.
func (h *hub) cluster(t *testing.T, i int) {
	t.Helper()
	h.create(t, `{apiVersion: tripod.dev/v1alpha1, kind: Cluster, metadata: {name: cluster-%d}, spec: {admission: Accepted, %s}}`,
		i, []string{"region: north, center: north-1", "region: north, center: north-2", "region: south, center: south-1"}[i%3])
}

func (h *hub) application(t *testing.T, namespace string, i, clusters int) {
	t.Helper()
	member := func(n int, link string) string {
		return fmt.Sprintf("{cluster: cluster-%d, link: %s}", (i+n)%clusters, link)
	}
	h.create(t, `{apiVersion: tripod.dev/v1alpha1, kind: Dataset, metadata: {name: app-%d, namespace: %s}, spec: {driver: register, members: [%s, %s, %s]}}`,
		i, namespace, member(0, "Synchronous"), member(1, "Synchronous"), member(2, "Asynchronous"))
	h.create(t, `{apiVersion: tripod.dev/v1alpha1, kind: Application, metadata: {name: app-%d, namespace: %s}, spec: {datasets: [app-%[1]d]}}`, i, namespace)
}

func inParallel(from, to int, do func(int)) {
	const workers = 8
	var all sync.WaitGroup
	for worker := range workers {
		all.Go(func() {
			for i := from + worker; i < to; i += workers {
				do(i)
			}
		})
	}
	all.Wait()
}
