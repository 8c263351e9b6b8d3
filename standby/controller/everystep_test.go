package controller_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/standby"
	"tripod.dev/tripod/standby/controller"
	"tripod.dev/tripod/test/everystep"
)

const (
	// Both applications select shared, and the younger one alone own and doomed. Cluster b has a taken of its own.
	shared, own, doomed, taken = "shop/deployments/shared", "shop/deployments/own", "shop/configmaps/doomed", "shop/configmaps/taken"
	olderApp, youngerApp       = "shop/applications/older", "shop/applications/younger"
)

// rivals is a hub with two standby applications that begin in cluster a.
type rivals struct {
	*everystep.Play
	t         *testing.T
	hub, a, b *everystep.API
	// moved is true once the younger application's dataset is in b.
	moved bool
	// quorumLost and afterPatch inject faults into the leader's clients.
	quorumLost atomic.Bool
	afterPatch atomic.Pointer[func()]
}

func newRivals(t *testing.T, p *everystep.Play) *rivals {
	w := &rivals{Play: p, t: t, hub: p.API("hub"), a: p.API("a"), b: p.API("b")}
	for app, label := range map[string]string{olderApp: "old", youngerApp: "young"} {
		w.hub.Put(app, `spec: {datasets: [%s], standby: {selector: {matchLabels: {%[1]s: x}}, clusters: [{name: a}, {name: b}], exclude: [serviceaccounts, secrets,
			persistentvolumeclaims, services, networkpolicies, statefulsets, daemonsets, cronjobs, horizontalpodautoscalers, poddisruptionbudgets, ingresses]}}`, label)
		w.hub.Put("shop/datasets/"+label, "status: {phase: Steady, primary: a}")
	}
	w.a.Put("namespaces/shop", "metadata: {labels: {tripod.dev/hub-namespace: 'true'}}")
	for path, labels := range map[string]string{shared: "old: x, young: x", own: "young: x"} {
		w.a.Put(path, "metadata: {labels: {%s}, managedFields: [{manager: helm}]}, spec: {replicas: 3}", labels)
	}
	w.a.Put(doomed, "metadata: {labels: {young: x}}")
	w.a.Put(taken, "metadata: {labels: {old: x}}")
	w.b.Put(taken, "data: {of: others}")
	for _, c := range []*everystep.API{w.a, w.b} {
		c.Admit = func(was, next *everystep.Object) error { w.judge(c, was, next); return nil }
	}
	p.Keep(w.lead)
	return w
}

func (w *rivals) lead(ctx context.Context, process *everystep.Process) {
	hub := quorumClient{process.Hub(w.hub), &w.quorumLost}
	c, _ := controller.New(controller.Config{
		Hub: hub, Catalog: &rig{}, Feed: w.hub.Feed, Registerer: prometheus.NewRegistry(), Log: slog.New(slog.DiscardHandler),
		WriteStatus: func(ctx context.Context, o client.Object) error { return hub.Status().Update(ctx, o) },
		IsCurrent:   hub.isCurrent,
		Admit:       func(map[string]string, *unstructured.Unstructured) error { return nil },
		Reach: func(cluster string) (*rest.Config, *http.Client, error) {
			config := process.Config(map[string]*everystep.API{"a": w.a, "b": w.b}[cluster])
			return config, &http.Client{Transport: patchInterceptor{config.Transport, &w.afterPatch}}, nil
		},
	})
	_ = c.Run(ctx)
}

func (w *rivals) judge(c *everystep.API, was, next *everystep.Object) {
	o, wrong := cmp.Or(next, was), ""
	switch {
	case o.Path == taken, o.Path == shared && c == w.a:
		wrong = "is not the hub's to change"
	case next == nil && (o.Path != doomed || w.a.Get(doomed) != nil):
		wrong = "is deleted, and its source is not"
	case o.Path == shared && !strings.Contains(o.Text("metadata.annotations"), "older/1/a"):
		wrong = "is written for the younger application"
	case o.GetKind() == "Deployment" && (o.Text("spec.replicas") != "0") != (o.Path == own && (c == w.b) == w.moved):
		wrong = "runs where its application does not, or is stopped where it does"
	}
	if wrong != "" {
		w.t.Errorf("%s in %s %s: %v", o.Path, c.Name, wrong, o.Object)
	}
}

// has is empty when a field of an object has a text. A text that begins with ! must be absent.
func has(c *everystep.API, path, field, text string) string {
	if text, absent := strings.CutPrefix(text, "!"); strings.Contains(c.Get(path).Text(field), text) == absent {
		return fmt.Sprintf("%s of %s in %s is %q", field, path, c.Name, c.Get(path).Text(field))
	}
	return ""
}

func TestTwoApplicationsSelectOneObjectWithAFaultAtEveryStep(t *testing.T) {
	t.Parallel()
	everystep.Run(t, func(t *testing.T, p *everystep.Play) {
		w := newRivals(t, p)
		w.Until(func() string {
			return cmp.Or(has(w.hub, youngerApp, "status.conditions", "reason:Ready status:True type:StandbyReady"),
				has(w.hub, youngerApp, "status.conditions", "application older already owns object deployments.apps/shared"),
				has(w.hub, olderApp, "status.conditions", "configmaps/taken is not copied, because it already exists"), has(w.b, own, "metadata.managedFields", "helm"))
		})
		w.Do(func() { w.a.Delete(doomed) })
		w.Until(func() string { return has(w.b, doomed, "kind", "!ConfigMap") })
		w.Do(func() { w.moved = true; w.hub.Put("shop/datasets/young", "status: {primary: b}") })
		<-time.After(time.Second)
		w.Until(func() string {
			return cmp.Or(has(w.b, own, "spec.replicas", "3"), has(w.a, own, "spec.replicas", "0"), has(w.b, shared, "spec.replicas", "0"),
				has(w.b, own, "metadata.managedFields", "!"+standby.FieldManager), has(w.a, own, "metadata.managedFields", "!"+standby.FieldManager),
				has(w.hub, youngerApp, "status.standby", "!tombstones"), has(w.hub, youngerApp, "status.standby.active", "b"),
				has(w.hub, youngerApp, "status.conditions", "reason:Ready status:True type:StandbyReady"))
		})
	}, "PATCH "+own+" in b")
}
