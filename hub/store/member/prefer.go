package member

import (
	"context"
	"time"
)

// Preferred picks the member to which leadership should move: a voter of the
// preferred center that has been caught up for long enough. Empty is to stay: the
// leader is there, or nobody is fit. The wait is the hysteresis: a center that
// comes and goes does not pull the leadership back and forth.
func Preferred(peers []Peer, leader, center string, after time.Duration) string {
	self := find(peers, leader)
	if center == "" || self == nil || self.Center == center {
		return ""
	}
	var best *Peer
	for _, p := range peers {
		if p.Voter && p.Alive && p.Center == center && p.Unable == "" && p.Steady >= after {
			if best == nil || p.Behind < best.Behind {
				best = &p
			}
		}
	}
	if best == nil {
		return ""
	}
	return best.Name
}

// Maintenance tells whether a center is under planned maintenance.
type Maintenance interface {
	UnderMaintenance(ctx context.Context, center string) bool
}

// prefer moves the leadership to the preferred center.
func (a *Autopilot) prefer(ctx context.Context) {
	to := Preferred(a.peers(time.Now()), a.members.Self(), a.config.PreferredCenter, a.config.PreferAfter)
	if to == "" || a.config.Maintenance != nil && a.config.Maintenance.UnderMaintenance(ctx, a.config.PreferredCenter) {
		return
	}
	a.config.Logger.Info("transferring the hub leadership to a member in the preferred data center", "peer", to, "center", a.config.PreferredCenter)
	if err := a.members.Transfer(ctx, to); err != nil {
		a.config.Logger.Warn("cannot transfer the hub leadership to the preferred data center", "peer", to, "error", err)
	}
}
