package fleetstate

import (
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// contact records when a cluster's heartbeats arrived.
type contact struct {
	last, lastActive time.Duration
	// gap is the longest recent interval between heartbeats of the active agent. It ended at gapAt.
	gap, gapAt time.Duration
}

// after returns the record after another heartbeat. A gap is remembered for a few times late.
func (c contact) after(heartbeat *agentv1.Heartbeat, late, now time.Duration) contact {
	c.last = now
	if !heartbeat.ManagesDatabases() {
		return c
	}
	if gap := now - c.lastActive; c.lastActive > 0 && (gap > c.gap || now-c.gapAt > 3*late) {
		c.gap, c.gapAt = gap, now
	}
	c.lastActive = now
	return c
}

// Contact returns the age of a cluster's last heartbeat, and the longest interval between the heartbeats before it. A network
// that starts to delay heartbeats lengthens that interval by as much. known is false if no heartbeat has arrived.
func (o *Observations) Contact(cluster string) (age, gap time.Duration, known bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	c, known := o.contacts[cluster]
	return o.clock() - c.last, c.gap, known
}

// Receiving is true for a database replica that streams, and whose position has increased within the given time.
func (o *Observations) Receiving(key CopyKey, within time.Duration) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	n := o.copies[key]
	return n.advanced > 0 && o.clock()-n.advanced < within && n.observation.GetGuarded() && n.observation.GetState() == string(v1alpha1.StateStreaming)
}
