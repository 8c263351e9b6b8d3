package entrance

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/protobuf/proto"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/authentication/authenticator"
	"k8s.io/apiserver/pkg/authentication/user"

	"tripod.dev/tripod/automation/hubclient"
	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// member has an API server whose plans are of 100 KB each, and whose other answers never come.
type member struct {
	*hubclient.Client
	entrance *Entrance
	alone    atomic.Bool
}

func startMember(t *testing.T) *member {
	m := &member{}
	e, err := New(t.Context(), Config{Registerer: prometheus.NewRegistry(), Led: func() bool { return !m.alone.Load() },
		Authenticate: func(r *http.Request) (*authenticator.Response, bool, error) {
			return &authenticator.Response{User: &user.DefaultInfo{Name: r.Header.Get("Authorization")}}, true, nil
		}})
	if err != nil {
		t.Fatal(err)
	}
	e.Front(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		limit, err := strconv.Atoi(r.FormValue("limit"))
		if err != nil {
			<-r.Context().Done()
			return
		}
		plan := v1alpha1.RecoveryPlan{ObjectMeta: metav1.ObjectMeta{Name: strings.Repeat("a", 100_000)}}
		json.NewEncoder(w).Encode(v1alpha1.RecoveryPlanList{Items: slices.Repeat([]v1alpha1.RecoveryPlan{plan}, limit)})
	}))
	go e.Run(t.Context())
	synctest.Wait()
	m.Client, m.entrance = hubclient.New(e.services.Local()), e
	return m
}

func as(t *testing.T, name string) context.Context {
	return context.WithValue(t.Context(), callerKey{}, newCaller(http.Header{"Authorization": {name}}, nil, ""))
}

func wantCause(t *testing.T, reason string) func(any, error) {
	return func(_ any, err error) {
		t.Helper()
		if got := hubclient.Cause(err).GetReason(); got != reason {
			t.Errorf("%q (%v), want %s", got, err, reason)
		}
	}
}

func TestTheStatedLimitsAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, begun := startMember(t), time.Now()
		wantCause(t, "DEADLINE_EXCEEDED")(m.GetPlan(as(t, "ann"), &hubv1.GetPlanRequest{Name: "plans/a"}))
		if page, err := m.ListPlans(as(t, "bob"), &hubv1.ListPlansRequest{}); err != nil || proto.Size(page) > 3<<20 || time.Since(begun) != 30*time.Second {
			t.Errorf("a page of %d bytes after %v: %v", proto.Size(page), time.Since(begun), err)
		}
		large := &hubv1.ListPlansRequest{PageToken: strings.Repeat("a", 64<<10)}
		for _, calls := range []int{200, 50} {
			for range calls {
				wantCause(t, "INVALID_ARGUMENT")(m.ListPlans(as(t, "ann"), large))
			}
			wantCause(t, hubv1.ReasonRateLimited)(m.ListPlans(as(t, "ann"), large))
			<-time.After(time.Second) // of the bubble's clock
		}
		var last hubv1.Fleet_WatchClustersClient
		for range 101 {
			last, _ = m.WatchClusters(as(t, "bob"), &hubv1.WatchClustersRequest{})
			synctest.Wait()
		}
		wantCause(t, hubv1.ReasonTooManyWatches)(last.Recv())
	})
}

func TestAMemberWithoutALeaderSendsItsCallersOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startMember(t)
		stream, _ := m.WatchRun(as(t, "ann"), &hubv1.WatchRunRequest{Name: "runs/a"})
		m.alone.Store(true)
		wantCause(t, hubv1.ReasonNoLeader)(stream.Recv())
		synctest.Wait()
		if answer, _ := m.entrance.health.Check(t.Context(), &healthv1.HealthCheckRequest{}); answer.GetStatus() != healthv1.HealthCheckResponse_NOT_SERVING {
			t.Errorf("the health is %v", answer)
		}
		m.alone.Store(false)
		<-time.After(time.Second) // of the bubble's clock
		wantCause(t, "INVALID_ARGUMENT")(m.GetRun(as(t, "ann"), &hubv1.GetRunRequest{}))
	})
}
