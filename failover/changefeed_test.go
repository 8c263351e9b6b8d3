package failover

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// feedWorld has a binlog feed whose source has just changed from south-1 to the synchronous standby, north-2.
func feedWorld(t *testing.T) *world {
	w := newWorld(t).steady()
	w.db().Spec.Driver = "mariadb"
	w.s.Services = append(w.s.Services, &v1alpha1.GlobalService{
		ObjectMeta: metav1.ObjectMeta{Namespace: w.db().Namespace, Name: "feed"},
		Spec: v1alpha1.GlobalServiceSpec{
			ChangeFeed: &v1alpha1.ChangeFeed{Dataset: w.db().Name}, Drivers: []string{"Service"}, Endpoints: w.name().Spec.Endpoints,
		},
		Status: v1alpha1.GlobalServiceStatus{Active: []string{"south-1"}, Epoch: 1},
	})
	w.beats(1)
	return w
}

func (w *world) confirmFeedRoute(clusters ...string) {
	feed := w.s.Services[1]
	for _, cluster := range clusters {
		feed.Status.Clusters = append(feed.Status.Clusters, v1alpha1.ClusterRoute{Cluster: cluster, Epoch: feed.Status.Epoch,
			ObservedGeneration: feed.Generation, State: v1alpha1.RouteProven, Proxy: &v1alpha1.ProxyStatus{Pods: 2, ReadyPods: 2}})
	}
}

func TestAFailoverStopsAFeedWhoseConsumersMayHaveReadFromAFormerSource(t *testing.T) {
	all := []string{"north-1", "north-2", "south-1"}
	for name, test := range map[string]struct {
		confirmed []string
		lag       int64
		after     time.Duration
		stops     bool
	}{
		"every proxy has followed":        {confirmed: all, after: 15 * time.Second},
		"one agent has not confirmed":     {confirmed: all[:2], after: 15 * time.Second, stops: true},
		"the proxies have only just left": {confirmed: all, after: time.Second, stops: true},
		"the new source is still behind":  {confirmed: all, lag: 60, after: 15 * time.Second, stops: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := feedWorld(t)
			w.confirmFeedRoute(test.confirmed...)
			w.alter("north-2", func(o *Observed) { o.LagSeconds = &test.lag })
			w.beats(1)
			w.pass(test.after)
			w.beats(1)
			w.lose("north-1")
			w.beats(20, "north-1")
			if !w.promoted("north-2") || w.run().Status.Loss != nil {
				t.Fatalf("the failover is not lossless and complete: %+v", w.run().Status)
			}
			reason := w.s.Services[1].Status.Conditions[0].Reason
			if stopped := reason == v1alpha1.ReasonFeedStopped; stopped != test.stops {
				t.Errorf("the feed is %s, with the former sources %+v", reason, w.s.Services[1].Status.FormerSources)
			}
		})
	}
}
