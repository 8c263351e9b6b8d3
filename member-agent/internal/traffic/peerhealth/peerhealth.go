// Package peerhealth health-checks the gateways of other clusters, so that a dead data center or a broken link
// leaves the routes without a decision of the hub.
package peerhealth

import (
	"context"
	"errors"
	"os"
	"syscall"
	"time"

	"tripod.dev/tripod/internal/netprobe"
	"tripod.dev/tripod/member-agent/internal/traffic/poll"
)

// docs/gateway-api.md publishes these parameters.
const (
	interval = time.Second
	timeout  = time.Second
)

// Health is the state of one target. The zero value means that the checks have not decided yet.
type Health struct {
	Up, Down bool
	// Lost is true for a target that is down because it has stopped responding. A target that has never been up, or
	// that rejects the check, may instead point at a network policy or a certificate that affects only the agent.
	Lost bool
	// Cause is the error of the check that marked the target as down.
	Cause string
}

// New returns a group that checks each target once for all its subscribers. A new target is up after one success.
func New[Target comparable](check func(context.Context, Target) error) *poll.Group[Target, Health] {
	return poll.New(interval, func(target Target) func(context.Context) Health {
		var health Health
		var streak netprobe.Streak
		return func(ctx context.Context) Health {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			err := check(ctx, target)
			switch streak = streak.After(err == nil); {
			case err == nil && (streak.Decisive() || !health.Down):
				health = Health{Up: true}
			case err != nil && streak.Decisive() && !health.Down:
				health = Health{Down: true, Lost: health.Up && unresponsive(err), Cause: err.Error()}
			}
			return health
		}
	})
}

func unresponsive(err error) bool {
	return os.IsTimeout(err) || errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH)
}
