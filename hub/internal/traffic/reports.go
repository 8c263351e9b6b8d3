package traffic

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/routereport"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	maxReportBytes = 128 << 10
	// maxUnknownReports bounds the reports on routes that this member does not have. An agent can get a
	// route from another member first.
	maxUnknownReports = 4096
)

type report struct {
	uid    types.UID
	status routereport.Report
}

func (f *Feed) accept(s *stream, message *agentv1.RouteReport) error {
	r := report{uid: types.UID(message.GetUid())}
	if len(message.GetStatus()) > maxReportBytes || json.Unmarshal(message.GetStatus(), &r.status) != nil {
		return status.Errorf(codes.InvalidArgument, "the hub rejected the agent's routing status for GlobalService %.320q. "+
			"A status must be valid JSON within the size limit. Check that the agent and hub versions are compatible", message.GetService())
	}
	r.status.Cluster = s.cluster
	sanitize(&r.status.ClusterRoute)
	f.mu.Lock()
	s.reports[message.GetService()] = r
	excessive := len(s.reports) > len(f.routes)+maxUnknownReports
	f.mu.Unlock()
	if excessive {
		return status.Error(codes.ResourceExhausted, "the hub rejected the agent's routing status reports, "+
			"because too many of them name GlobalServices that this hub member does not know")
	}
	f.config.Reported(message.GetService())
	return nil
}

// sanitize enforces the limits of the schema, and drops addresses that would be local to the other clusters' nodes.
func sanitize(r *v1alpha1.ClusterRoute) {
	r.Reason, r.Message = fmt.Sprintf("%.64s", r.Reason), fmt.Sprintf("%.1000s", r.Message)
	r.Addresses = slices.DeleteFunc(r.Addresses[:min(len(r.Addresses), 64)], func(text string) bool {
		address, err := netip.ParseAddrPort(text)
		return err != nil || !address.Addr().IsGlobalUnicast()
	})
	if r.Proxy != nil {
		r.Proxy.Message = fmt.Sprintf("%.1000s", r.Proxy.Message)
		if p := r.Proxy.Pooler; p != nil {
			p.PausedFor, p.Message = fmt.Sprintf("%.64s", p.PausedFor), fmt.Sprintf("%.1000s", p.Message)
		}
	}
	r.Targets = r.Targets[:min(len(r.Targets), 16)]
	for i, t := range r.Targets {
		r.Targets[i].Destinations = t.Destinations[:min(len(t.Destinations), 64)]
	}
}

// Report returns the latest report of a connected agent on a GlobalService. The caller must not modify it.
func (f *Feed) Report(g *v1alpha1.GlobalService, cluster string) (v1alpha1.ClusterRoute, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range slices.Backward(f.streams[cluster]) {
		if r, ok := s.reports[g.Namespace+"/"+g.Name]; ok && r.uid == g.UID {
			return r.status.Against(g.Status.Clusters), true
		}
	}
	return v1alpha1.ClusterRoute{}, false
}
