// Package detection classifies each cluster as healthy, silent or lost, and opens the circuit breaker when
// several centers fail together.
package detection

import (
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"tripod.dev/tripod/failover/lease"
)

// Class is the liveness of a cluster (docs/safety.md#detection).
type Class string

// Classes. Only Lost may lead to an automatic action.
const (
	Healthy      Class = "Healthy"
	Unobservable Class = "Unobservable" // heard, but its agent cannot observe
	Silent       Class = "Silent"       // not heard, not yet or not surely lost
	Lost         Class = "Lost"         // silent past the lease, from enough centers
)

// Loss is the outage of one cluster.
type Loss struct {
	Cluster, Center string
	// At is when the lease expired, on the leader's monotonic clock.
	At time.Duration
}

// Detection is the classified fleet. The leader passes the last one to the next Detect, because it holds
// the outages that ended within the breaker window.
type Detection struct {
	Classes map[string]Class
	Reasons map[string]string
	// unconfirmed holds the Silent clusters that would be Lost if hub members in enough centers could confirm it.
	unconfirmed map[string]bool
	// expired holds the clusters for which Expired is true.
	expired map[string]bool
	// Losses are the outages that continue, or that began within the breaker window and after the fleet last recovered.
	Losses []Loss
	// Breaker explains why no automatic action is taken, or is empty.
	Breaker string
	// Waiting explains why an outage is not acted upon yet, or is empty: a cluster in another center is
	// silent too.
	Waiting string
}

// Detect classifies the fleet at uptime, the leader's monotonic clock. Outages that ended within the
// window come from prev, or from the lease table if another member was the leader then.
func Detect(c Config, prev Detection, f Fleet, uptime time.Duration) Detection {
	d := Detection{Classes: map[string]Class{}, Reasons: map[string]string{}, unconfirmed: map[string]bool{}, expired: map[string]bool{}}
	silent := map[string][]string{} // center -> clusters
	renewing := f.renewing(c)
	for _, cl := range f.Clusters {
		class, reason := classify(c, f, cl)
		d.Classes[cl.Name], d.Reasons[cl.Name] = class, reason
		d.unconfirmed[cl.Name] = class == Silent && f.Sightings[cl.Name].LeaseOver && f.observedLongEnough(c)
		if cl.ExpectedDown {
			continue
		}
		if class == Silent || d.Connected(cl.Name) && f.Sightings[cl.Name].awaitsRenewal(c) {
			silent[cl.Center] = append(silent[cl.Center], cl.Name)
		}
		// An expired lease that too few centers can confirm does not justify acting on that cluster, but
		// it does prevent acting on another.
		if class == Lost || class == Silent && f.Sightings[cl.Name].LeaseOver && f.silenceCounts(c, cl) {
			d.Losses = append(d.Losses, outageOf(prev, cl, f.Sightings[cl.Name], uptime))
			d.expired[cl.Name] = class == Lost || renewing
		}
	}
	recovered := d.recovered(f, prev.Losses)
	for _, l := range prev.Losses {
		if !recovered && !d.hasOutage(l.Cluster) && uptime-l.At < c.BreakerWindow {
			d.Losses = append(d.Losses, l)
		}
	}
	for _, cl := range f.Clusters {
		s := f.Sightings[cl.Name]
		if s.Lapsed > 0 && s.Lapsed < c.BreakerWindow && !d.hasOutage(cl.Name) && !cl.ExpectedDown {
			d.Losses = append(d.Losses, Loss{Cluster: cl.Name, Center: cl.Center, At: uptime - s.Lapsed})
		}
	}
	d.Breaker = whyBreakerOpen(c, d.Losses)
	d.Waiting = whyWaiting(d.Losses, d.Classes, silent)
	return d
}

// awaitsRenewal is true while the next renewal of an expired lease may open the breaker. The lease table records an
// outage only with that renewal, which is committed a moment after the cluster's first heartbeat.
func (s Sighting) awaitsRenewal(c Config) bool {
	return s.LeaseOver && s.Silent < c.BreakerWindow
}

// recovered is true when every cluster is connected, and those that were lost have been for a while. The
// breaker then forgets their outages, as the lease book does.
func (d Detection) recovered(f Fleet, losses []Loss) bool {
	return !slices.ContainsFunc(losses, func(l Loss) bool { return f.Sightings[l.Cluster].Stable < lease.Recovery }) &&
		!slices.ContainsFunc(f.Clusters, func(cl Cluster) bool { return !cl.ExpectedDown && !d.Connected(cl.Name) })
}

// classify classifies one cluster. It ignores hub members whose report is old, because a disconnected
// member observes nothing.
func classify(c Config, f Fleet, cl Cluster) (Class, string) {
	if cl.Attested {
		return Lost, fmt.Sprintf("operators have declared region %s lost", cl.Region)
	}
	s := f.Sightings[cl.Name]
	missing := map[string]bool{}
	for _, m := range f.Members {
		if m.Reported > c.VantageAge {
			continue
		}
		age, ever := s.HeardBy[m.Name]
		if ever && age <= c.Suspect {
			if s.Unobservable != "" {
				return Unobservable, s.Unobservable
			}
			return Healthy, ""
		}
		if m.Center != cl.Center || s.LeaseOver && f.witnessExpectedDown(c, cl.Center) {
			missing[m.Center] = true
		}
	}
	if s.Silent <= c.Suspect && !s.LeaseOver {
		return Healthy, ""
	}
	if !s.LeaseOver {
		return Silent, fmt.Sprintf("the cluster has sent no heartbeat for %v, which is not long enough to declare it lost", s.Silent.Round(100*time.Millisecond))
	}
	if !f.observedLongEnough(c) {
		return Silent,
			"the cluster's heartbeats have timed out, but the hub is still checking whether other data centers are affected"
	}
	if len(missing) < c.VantageCenters {
		return Silent, fmt.Sprintf(
			"the cluster's heartbeats have timed out, but hub members in only %d of the required %d data centers outside %s confirm that it is unreachable",
			len(missing), c.VantageCenters, cl.Center)
	}
	return Lost, fmt.Sprintf("the cluster's heartbeats have timed out, as confirmed by hub members in data centers %s",
		strings.Join(SortedKeys(missing), ", "))
}

// outageOf keeps the start time of a known outage, so that it does not drift with each turn.
func outageOf(prev Detection, cl Cluster, s Sighting, uptime time.Duration) Loss {
	if c := prev.Classes[cl.Name]; c == Lost || c == Silent {
		for _, l := range prev.Losses {
			if l.Cluster == cl.Name {
				return l
			}
		}
	}
	// The last renewal sorts outages as well as the lease's expiry does, and a new leader knows it too.
	return Loss{Cluster: cl.Name, Center: cl.Center, At: uptime - s.Silent}
}

// whyBreakerOpen opens when outages began in two centers within the window.
func whyBreakerOpen(c Config, losses []Loss) string {
	sort.Slice(losses, func(i, j int) bool {
		if losses[i].At != losses[j].At {
			return losses[i].At < losses[j].At
		}
		return losses[i].Cluster < losses[j].Cluster
	})
	for i, a := range losses {
		for _, b := range losses[i+1:] {
			if a.Center != b.Center && b.At-a.At < c.BreakerWindow {
				return fmt.Sprintf("automatic failover is suspended, "+
					"because clusters %s (%s) and %s (%s) in different data centers were lost within %v of each other. An operator must decide whether to fail over",
					a.Cluster, a.Center, b.Cluster, b.Center, c.BreakerWindow)
			}
		}
	}
	return ""
}

func whyWaiting(losses []Loss, classes map[string]Class, silent map[string][]string) string {
	for _, l := range losses {
		if classes[l.Cluster] != Lost {
			continue
		}
		for _, center := range SortedKeys(silent) {
			if center != l.Center {
				return fmt.Sprintf(
					"cluster %s is lost, but cluster %s in data center %s is also disconnected. "+
						"Automatic failover waits until the second cluster reconnects or is declared lost",
					l.Cluster, strings.Join(silent[center], ", "), center)
			}
		}
	}
	return ""
}

// hasOutage is true if the cluster's outage is already recorded.
func (d Detection) hasOutage(cluster string) bool {
	return slices.ContainsFunc(d.Losses, func(l Loss) bool { return l.Cluster == cluster })
}

// Expired is true for a cluster that is Lost, or whose lease has expired while the hub was renewing others.
func (d Detection) Expired(cluster string) bool { return d.expired[cluster] }

// Unreachable is true for a cluster that a run must not wait for: it is Lost, has left the fleet, or would be
// Lost if enough hub members were left to confirm that. Only the class Lost may start an automatic failover.
func (d Detection) Unreachable(cluster string) bool {
	return d.Classes[cluster] == Lost || d.Classes[cluster] == "" || d.unconfirmed[cluster]
}

// Connected is true for a cluster that can receive commands.
func (d Detection) Connected(cluster string) bool {
	return d.Classes[cluster] == Healthy || d.Classes[cluster] == Unobservable
}

// Automatic is true when the engine may act on outages without a user.
func (d Detection) Automatic() bool { return d.Breaker == "" && d.Waiting == "" }

func SortedKeys[V any](m map[string]V) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}
