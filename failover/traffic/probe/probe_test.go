package probe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// network has no sockets. It allows 192.0.2.0/24, and notes what is dialled.
type network struct {
	mu      sync.Mutex
	down    string
	dialled []string
}

func (n *network) prober() *Prober {
	return New(Config{
		Refusal: func(_ string, target netip.AddrPort) error {
			if !netip.MustParsePrefix("192.0.2.0/24").Contains(target.Addr()) {
				return errors.New("not allowed")
			}
			return nil
		},
		Dial: func(_ context.Context, _, address string) (net.Conn, error) {
			n.mu.Lock()
			defer n.mu.Unlock()
			if n.dialled = append(n.dialled, address); address == n.down {
				return nil, errors.New("connection refused")
			}
			conn, _ := net.Pipe()
			return conn, nil
		},
	})
}

// service is active in the cluster of that name; its endpoints are CLUSTER=ADDRESS.
func service(endpoints ...string) *v1alpha1.GlobalService {
	g := &v1alpha1.GlobalService{Status: v1alpha1.GlobalServiceStatus{Active: []string{"active"}}}
	for _, e := range endpoints {
		cluster, address, _ := strings.Cut(e, "=")
		g.Spec.Endpoints = append(g.Spec.Endpoints, v1alpha1.ServiceEndpoint{Cluster: cluster, Address: address, Port: 80})
	}
	return g
}

func TestOnlyAllowedEndpointsOfActiveClustersAreDialledAndOnlyForAChoice(t *testing.T) {
	n := &network{}
	p := n.prober()
	unprobed := service("active=192.0.2.5", "active=192.0.2.6")
	unprobed.Spec.Probe = v1alpha1.ProbeNone
	mixed := service("active=192.0.2.1", "active=198.51.100.1", "active=name.example.test", "standby=192.0.2.2")
	p.round(t.Context(), []*v1alpha1.GlobalService{mixed, mixed, service("active=192.0.2.3", "standby=192.0.2.4"), unprobed}, func(*v1alpha1.GlobalService) {})
	if !slices.Equal(n.dialled, []string{"192.0.2.1:80"}) {
		t.Errorf("dialled %v", n.dialled)
	}
	if c, _ := p.Finding(mixed).Condition(); c.Reason != "NotProbed" || !strings.Contains(c.Message, "198.51.100.1:80 is not probed for health (not allowed)") {
		t.Errorf("got %+v", c)
	}
	if f := New(Config{}).Finding(mixed); f.asked || len(f.Unprobed) > 0 {
		t.Errorf("a hub that allows no probes finds %+v", f)
	}
}

func TestAnEndpointIsSilentAfterThreeFailuresAndBackAfterTwoSuccesses(t *testing.T) {
	for _, test := range []struct {
		inherited     []string
		results, want string
	}{
		{nil, "++--+--+---+-++", "..........SSSS."},
		{[]string{"192.0.2.1:80"}, "-+-++", "SSSS."},
	} {
		n := &network{}
		p, g := n.prober(), service("active=192.0.2.1", "active=192.0.2.2")
		g.Status.Silent = test.inherited
		got := ""
		for _, result := range test.results {
			n.down = map[rune]string{'-': "192.0.2.1:80"}[result]
			p.round(t.Context(), []*v1alpha1.GlobalService{g}, func(*v1alpha1.GlobalService) {})
			got += map[string]string{"[]": ".", "[192.0.2.1:80]": "S"}[fmt.Sprint(p.Finding(g).Silent)]
		}
		if got != test.want {
			t.Errorf("%s gives %s, want %s", test.results, got, test.want)
		}
	}
}
