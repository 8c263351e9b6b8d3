package traffic

import (
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	clientfake "sigs.k8s.io/controller-runtime/pkg/client/fake"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestAPanicInADriverFailsOnlyItsRoute(t *testing.T) {
	c := &controller{config: Config{Log: slog.New(slog.DiscardHandler)}}
	err := c.callDriver(t.Context(), func(context.Context, *reconcile.Pass) error { panic("bug") }, &reconcile.Pass{})
	if status := statusOf(v1alpha1.ClusterRoute{}, err); status.State != v1alpha1.RouteFailed {
		t.Errorf("got %+v", status)
	}
}

func TestALongMessageIsTruncatedBeforeItIsReported(t *testing.T) {
	r, about := newReports(), &route{service: &v1alpha1.GlobalService{}}
	r.set(about, v1alpha1.ClusterRoute{Message: strings.Repeat("a", 200<<10)})
	if size := len(r.latest[about.key()].GetStatus()); size > 2000 {
		t.Errorf("the report has %d bytes", size)
	}
}

func TestAReportIsSentAgainAfterAnOutdatedRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		recreated := &route{Version: version{1, 20}, service: &v1alpha1.GlobalService{}}
		c := &controller{reports: newReports(), table: &table{version: recreated.Version, routes: map[string]*route{recreated.key(): recreated}}}
		c.reports.set(recreated, v1alpha1.ClusterRoute{State: v1alpha1.RouteProven})
		sent := 0
		go c.reports.send(t.Context(), func(*agentv1.RouteReport) error { sent++; return nil })
		synctest.Wait()
		c.accept(batch{version: version{1, 10}, routes: map[string]*route{recreated.key(): nil}})
		if synctest.Wait(); sent != 2 {
			t.Errorf("the report was sent %d times, want 2", sent)
		}
	})
}

func TestARouteDoesNotOverwriteTheStoredRouteOfAnotherNamespace(t *testing.T) {
	newRoute := func(namespace string) *route {
		r := &route{Service: []byte(`{"metadata":{"namespace":"` + namespace + `","name":"web"}}`)}
		if err := r.decode(); err != nil {
			t.Fatal(err)
		}
		return r
	}
	s, first, second := &store{}, newRoute("a-x"), newRoute("a--x")
	colliding := s.configMap(second)
	text, _ := json.Marshal(first)
	colliding.Data = map[string]string{routeKey: string(text)}
	s.client = clientfake.NewFakeClient(colliding)
	if status := statusOf(v1alpha1.ClusterRoute{}, s.save(t.Context(), second)); status.Reason != "NameTaken" || s.get(second.key()).route != nil {
		t.Errorf("got %+v", status)
	}
}
