package trafficshift

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// service has the endpoints in a list such as "a=1 a=2 b=0". Cluster z is lost.
func service(endpoints string) *v1alpha1.GlobalService {
	g := &v1alpha1.GlobalService{}
	g.Spec.Mode, g.Status.Active = v1alpha1.AllHealthy, []string{"a", "b", "c"}
	for item := range strings.FieldsSeq(endpoints) {
		e := v1alpha1.ServiceEndpoint{Cluster: item[:1]}
		fmt.Sscan(item[2:], &e.Weight)
		g.Spec.Endpoints = append(g.Spec.Endpoints, e)
	}
	return g
}

func TestStepsMoveEqualShares(t *testing.T) {
	for name, c := range map[string]struct {
		from, weights string
		percentToB    int
		want          string
	}{
		"weights of different scales":           {"a=1 b=0", "a=0,b=100", 0, "[50 50][0 100]"},
		"an unnamed cluster keeps its weight":   {"a=1 b=0 c=1", "a=0,b=1", 0, "[25 25 50][0 1 1]"},
		"the same shares take one step":         {"a=1 b=1", "a=5,b=5", 0, "[5 5]"},
		"traffic leaves a lost cluster at once": {"z=1 b=0", "z=0,b=1", 0, "[0 1]"},
		"the largest weights do not overflow":   {"a=1 b=0 z=2147483647", "b=1", 0, "[7500 2500 2147483647][1 1 2147483647]"},
		"the others keep their ratio":           {"a=3 b=0 c=1", "", 40, "[60 20 20][45 40 15]"},
		"a lost cluster does not count":         {"a=1 b=1 z=1", "", 90, "[30 70 30][10 90 10]"},
		"endpoints keep their ratio":            {"a=4 b=3 b=1", "", 100, "[2500 5625 1875][0 75 25]"},
		"the only other cluster gets the rest":  {"a=0 b=1", "", 80, "[10 90][20 80]"},
		"the rest is ambiguous":                 {"a=0 b=1 c=0", "", 80, "all other clusters have weight 0"},
		"the rest has no destination":           {"b=1 z=1", "", 80, "no other cluster"},
	} {
		s, err := ToPercent(service(c.from), "b", c.percentToB, 2)
		if c.weights != "" {
			weights, _ := ParseWeights(strings.Split(c.weights, ","))
			s, err = ToWeights(service(c.from), weights, 2)
		}
		got := fmt.Sprint(err)
		if err == nil {
			got = ""
			for step := range s.Steps {
				got += fmt.Sprint(s.weightsAt(step + 1))
			}
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestUndoRestoresEachEndpoint(t *testing.T) {
	s, _ := ToPercent(service("b=3 a=4 b=0"), "a", 100, 1)
	weights, _ := ParseWeights(strings.Split(strings.Fields(s.UndoCommand())[5], ","))
	if undo, err := ToWeights(service("b=0 a=100 b=0"), weights, 1); err != nil || fmt.Sprint(undo.Final) != "[3 4 0]" {
		t.Errorf("%s: %+v, %v", s.UndoCommand(), undo, err)
	}
}

func TestOnlyMatchingProgressIsResumed(t *testing.T) {
	for endpoints, want := range map[string]bool{"a=50 b=50": true, "a=1 b=0": false, "a=50 b=50 c=1": false} {
		g := service(endpoints)
		g.Annotations = map[string]string{progressAnnotation: `{"id":"run","original":[1,0],"final":[0,1],"counted":[true,true],"step":1,"steps":2}`}
		if (Resume(g, "run") != nil) != want || Resume(g, "another") != nil {
			t.Errorf("%s: want resumed=%t, and only by the same run", endpoints, want)
		}
	}
}

// lostResponse fails a write, and has other weights afterwards.
type lostResponse struct {
	client.Client
	now, after string
}

func (l *lostResponse) Get(_ context.Context, _ client.ObjectKey, into client.Object, _ ...client.GetOption) error {
	service(l.now).DeepCopyInto(into.(*v1alpha1.GlobalService))
	return nil
}

func (l *lostResponse) Patch(context.Context, client.Object, client.Patch, ...client.PatchOption) error {
	l.now = l.after
	return io.ErrUnexpectedEOF
}

func TestALostResponseIsNotAConcurrentEdit(t *testing.T) {
	for after, want := range map[string]error{"a=50 b=50": nil, "a=7 b=0": ErrEdited, "a=1 b=0": ErrUnconfirmed} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := ToPercent(service("a=1 b=0"), "b", 100, 2)
			if err := (Runner{Client: &lostResponse{now: "a=1 b=0", after: after}, Timeout: time.Minute}).WriteStep(t.Context(), s); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", after, err, want)
			}
		})
	}
}

func TestAShiftStopsWhenAGatewayAvoidsTheReceiver(t *testing.T) {
	for endpoints, want := range map[string]string{"a=1 b=0": "<nil>", "a=1 b=1": "cluster a cannot forward traffic to cluster b"} {
		g := service(endpoints)
		g.Spec.Drivers = []string{v1alpha1.TrafficGateway}
		local := v1alpha1.RouteTarget{Reason: v1alpha1.TargetWeighted, Destinations: []v1alpha1.RouteDestination{{Cluster: "a", Weight: 1}}}
		g.Status.Clusters = []v1alpha1.ClusterRoute{
			{Cluster: "a", State: v1alpha1.RouteProven, BackendReady: true, Targets: []v1alpha1.RouteTarget{local}}, {Cluster: "b", BackendReady: true},
		}
		if s, _ := ToPercent(g, "b", 100, 2); fmt.Sprint(s.check(g)) != want {
			t.Errorf("%s: got %v, want %s", endpoints, s.check(g), want)
		}
	}
}
