package peers

import (
	"context"
	"fmt"
	"strings"

	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/scenario"
)

// peerData holds each peer's data directory (scripts/prelude.sh).
const peerData = "/tmp/peer"

// singleFailures are the counterparts of the rows of scenario.Bench. A peer's center is one node.
var singleFailures = map[string]func(context.Context, installation) error{
	"standby-link": injecting(func(i installation) fault.Fault {
		return fault.Fault{Kind: fault.Cut, Center: i.primary().Name, Peer: i.standby().Name}
	}),
	"standby-node":   loseStandby,
	"standby-center": loseStandby,
	"primary-crash":  func(ctx context.Context, i installation) error { return i.damage(ctx) },
	"primary-disk":   injecting(func(i installation) fault.Fault { return fault.Fault{Kind: fault.FailVolume, Node: i.primary().Name} }),
	"primary-hang": injecting(func(i installation) fault.Fault {
		return fault.Fault{Kind: fault.Stop, Center: i.primary().Name, Process: "postgres"}
	}),
	"primary-node":        losePower,
	"primary-center":      losePower,
	"primary-center-fast": losePower,
	"maintenance":         func(ctx context.Context, i installation) error { return i.move(ctx) },
}

var loseStandby = injecting(func(i installation) fault.Fault { return fault.Fault{Kind: fault.PowerOff, Center: i.standby().Name} })

func injecting(what func(installation) fault.Fault) func(context.Context, installation) error {
	return func(ctx context.Context, i installation) error {
		_, err := i.lab.Inject(ctx, what(i))
		return err
	}
}

// Patroni plays one round of a single failure on three Patroni nodes, in a new lab. Quorum mode needs
// Patroni 4, which refuses a TTL under 20 s. So that version plays the standby's failures, where the TTL
// does not matter, and version 3.0 with a TTL of 5 s plays the rest.
func Patroni(ctx context.Context, config lab.Config, component string, distances fault.Preset) (scenario.PeerRound, error) {
	strike, known := singleFailures[component]
	if !known {
		return scenario.PeerRound{}, fmt.Errorf("patroni has no counterpart of the failure %s", component)
	}
	system := "patroni-three"
	if strings.HasPrefix(component, "standby-") {
		system = "patroni-quorum"
	}
	config.Volume = peerData
	r, err := play(ctx, config, system, disaster{component, strike}, distances)
	return scenario.PeerRound{System: system, Pause: r.longest, Recovered: !r.stopped}, err
}
