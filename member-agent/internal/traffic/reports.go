package traffic

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/dirtyset"
	"tripod.dev/tripod/internal/traffic/routereport"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// reports holds the latest report of each route, and sends changes to every hub member.
type reports struct {
	mu      sync.Mutex
	latest  map[string]*agentv1.RouteReport
	streams map[*dirtyset.Set]bool
}

func newReports() *reports {
	return &reports{latest: map[string]*agentv1.RouteReport{}, streams: map[*dirtyset.Set]bool{}}
}

func (r *reports) set(about *route, status v1alpha1.ClusterRoute) {
	// A message can quote a cluster object of any size, and the hub ends a stream that carries an oversized report.
	status.Message = fmt.Sprintf("%.1000s", status.Message)
	peers := routereport.PeerDigest(about.service.Status.Clusters, status.Cluster)
	encoded, _ := json.Marshal(routereport.Report{ClusterRoute: status, Peers: peers}) // The type has no field that can fail.
	report := &agentv1.RouteReport{Service: about.key(), Uid: string(about.service.UID), Status: encoded}
	r.mu.Lock()
	defer r.mu.Unlock()
	if proto.Equal(r.latest[about.key()], report) {
		return
	}
	r.latest[about.key()] = report
	for dirty := range r.streams {
		dirty.Add(about.key())
	}
}

// resend sends a route's latest report again.
func (r *reports) resend(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for dirty := range r.streams {
		dirty.Add(key)
	}
}

func (r *reports) forget(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.latest, key)
}

// send sends all reports and then their changes, until ctx ends or sending fails.
func (r *reports) send(ctx context.Context, send func(*agentv1.RouteReport) error) error {
	dirty := dirtyset.New()
	r.mu.Lock()
	r.streams[dirty] = true
	dirty.Add(slices.Collect(maps.Keys(r.latest))...)
	r.mu.Unlock()
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.streams, dirty)
	}()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-dirty.Ready():
		}
		for _, key := range dirty.Take() {
			r.mu.Lock()
			report := r.latest[key]
			r.mu.Unlock()
			if report == nil {
				continue
			}
			if err := send(report); err != nil {
				return err
			}
		}
	}
}
