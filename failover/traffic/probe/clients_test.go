package probe

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/netprobe"
)

func TestOnlyAWorkingEndpointThatNoClientReachesIsCutOff(t *testing.T) {
	const active, standby = "192.0.2.1:5432", "192.0.2.2:5432"
	for name, tc := range map[string]struct {
		// reach has the targets that each prober reaches. A prober that is missing does not respond.
		reach          map[string][]string
		dead           string
		cutOff, silent []string
		reason         string
	}{
		"all is well": {reach: map[string][]string{"east": {active, standby}, "west": {active, standby}}, reason: "Answering"},
		"the active cluster is cut off": {reach: map[string][]string{"east": {standby}, "west": {standby}},
			cutOff: []string{active}, silent: []string{active}, reason: "ClientsCutOff"},
		"the standby is cut off":         {reach: map[string][]string{"east": {active}}, cutOff: []string{standby}, reason: "ClientsCutOff"},
		"one site still reaches it":      {reach: map[string][]string{"east": {standby}, "west": {active}}, reason: "Answering"},
		"the clients' network is down":   {reach: map[string][]string{"east": {}, "west": {}}, reason: "Answering"},
		"the standby's workload is down": {reach: map[string][]string{"east": {active}, "west": {active}}, dead: standby, reason: "Answering"},
		"no prober responds":             {reason: "NotProbed"},
	} {
		t.Run(name, func(t *testing.T) {
			g := &v1alpha1.GlobalService{}
			g.Spec.Endpoints = []v1alpha1.ServiceEndpoint{{Cluster: "a", Address: "192.0.2.1", Port: 5432}, {Cluster: "b", Address: "192.0.2.2", Port: 5432}}
			g.Status.Active = []string{"a"}
			p := New(Config{
				Refusal: func(string, netip.AddrPort) error { return nil }, ClientProbers: []string{"east", "west"},
				Dial: func(_ context.Context, _, address string) (net.Conn, error) {
					if address == tc.dead {
						return nil, errors.New("connection refused")
					}
					conn, _ := net.Pipe()
					return conn, nil
				},
				AskClientProber: func(_ context.Context, name string, targets []string) (reachable []bool, _ error) {
					if _, responds := tc.reach[name]; !responds {
						return nil, errors.New("it does not respond")
					}
					for _, target := range targets {
						reachable = append(reachable, slices.Contains(tc.reach[name], target))
					}
					return reachable, nil
				},
			})
			for range netprobe.FailureThreshold {
				p.clientRound(t.Context(), []*v1alpha1.GlobalService{g}, func(*v1alpha1.GlobalService) {})
			}
			f := p.Finding(g)
			var cutOff []string
			for _, e := range f.CutOff {
				cutOff = append(cutOff, e.Endpoint)
			}
			if c, _ := f.Condition(); !slices.Equal(cutOff, tc.cutOff) || !slices.Equal(f.Silent, tc.silent) || c.Reason != tc.reason {
				t.Errorf("%v are cut off and %v are silent, with the reason %s", cutOff, f.Silent, c.Reason)
			}
		})
	}
}
