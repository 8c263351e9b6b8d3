package istio

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/member-agent/internal/release/split"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// propagationDelay separates a change of subsets from the change of routes that depends on it. A proxy responds
// with 503 while a route names a subset that it lacks, and the agent cannot ask sidecars what they have loaded.
const propagationDelay = 2 * time.Second

// destinations remembers which clusters a route's objects declare, so that a subset precedes its use and outlives it.
type destinations struct {
	clusters map[string]*destination
	// identities are the last known identities of the peer servers.
	identities []string
	// reported are the addresses of the local peer server at its last proof. The hub's copy can be older.
	reported []string
	// routeDeleted is when Remove deleted the VirtualService.
	routeDeleted time.Time
	// split names the local pools during a pod update. The timers follow its Preload, and the pools that have traffic.
	split             split.Split
	preloading, pools httproute.ChangeTimer
}

type destination struct {
	// addresses may be empty for the local cluster, which has a Service.
	addresses []netip.AddrPort
	// written is when the destination's objects were first applied, and unused is when a route without it was first
	// proven. Both are zero before that.
	written, unused time.Time
}

// loadDestinations reads what an earlier run of the agent has written.
func loadDestinations(ctx context.Context, p *reconcile.Pass) (*destinations, error) {
	d, entry := &destinations{clusters: map[string]*destination{}, reported: p.Status.Addresses}, reconcile.Empty(kindServiceEntry)
	if err := p.Get(ctx, p.Service.Namespace, peersName(p.Service), entry); err != nil || !p.Created(entry) {
		return d, client.IgnoreNotFound(err)
	}
	var stored struct {
		Spec struct {
			SubjectAltNames []string `json:"subjectAltNames"`
			Endpoints       []struct {
				Address string            `json:"address"`
				Ports   map[string]uint16 `json:"ports"`
				Labels  map[string]string `json:"labels"`
			} `json:"endpoints"`
		} `json:"spec"`
	}
	if err := reconcile.Decode(entry, &stored); err != nil {
		return nil, err
	}
	peers := peerAddresses{}
	if httproute.HasEndpoint(p.Service, p.Cluster.Name) {
		peers[p.Cluster.Name] = nil
	}
	for _, e := range stored.Spec.Endpoints {
		if ip, err := netip.ParseAddr(e.Address); err == nil {
			peers[e.Labels[labelCluster]] = append(peers[e.Labels[labelCluster]], netip.AddrPortFrom(ip, e.Ports[servicePortName]))
		}
	}
	for cluster, addresses := range peers {
		d.clusters[cluster] = &destination{addresses: addresses, written: entry.GetCreationTimestamp().Time}
	}
	d.identities = stored.Spec.SubjectAltNames
	return d, nil
}

// update adds the wanted clusters, and drops those that have been unused for propagationDelay. It returns the peers to declare.
func (d *destinations) update(wanted peerAddresses, now time.Time) peerAddresses {
	for cluster, addresses := range wanted {
		if d.clusters[cluster] == nil {
			d.clusters[cluster] = &destination{}
		}
		d.clusters[cluster].addresses, d.clusters[cluster].unused = addresses, time.Time{}
	}
	maps.DeleteFunc(d.clusters, func(_ string, c *destination) bool { return propagated(c.unused, now) })
	declared := peerAddresses{}
	for cluster, c := range d.clusters {
		if len(c.addresses) > 0 {
			declared[cluster] = c.addresses
		}
	}
	return declared
}

// propagating returns the sorted clusters that some proxies may not know yet.
func (d *destinations) propagating(now time.Time) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(d.clusters)), func(cluster string) bool { return propagated(d.clusters[cluster].written, now) })
}

func (d *destinations) markWritten(now time.Time) {
	for _, c := range d.clusters {
		if c.written.IsZero() {
			c.written = now
		}
	}
}

// markProven records that all gateway pods use only the wanted clusters. It reports whether others await deletion.
func (d *destinations) markProven(wanted peerAddresses, now time.Time) (obsolete bool) {
	for cluster, c := range d.clusters {
		if _, ok := wanted[cluster]; !ok {
			if obsolete = true; c.unused.IsZero() {
				c.unused = now
			}
		}
	}
	return obsolete
}

func propagated(changed, now time.Time) bool {
	return !changed.IsZero() && now.Sub(changed) >= propagationDelay
}
