package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/internal/delay"
	"tripod.dev/tripod/test/multikind/machine"
)

// DelayCommand is the multikind subcommand that holds a node's delayed packets, and the
// name of that process on the node.
const DelayCommand = "delay-packets"

// injectDelay stores the new latencies and applies them on every node that has power.
func (l *Lab) injectDelay(ctx context.Context, f fault.Fault) (fault.Effect, error) {
	links, err := l.linksAfter(f)
	if err != nil {
		return fault.Effect{}, err
	}
	l.state.Delays = slices.DeleteFunc(links, func(link fault.Link) bool { return link.RoundTrip == 0 })
	if err := l.save(); err != nil {
		return fault.Effect{}, err
	}
	for _, node := range l.machines() {
		b, err := l.findBox(ctx, node)
		if b != nil {
			err = errors.Join(l.applyDelays(ctx, b), b.Close())
		}
		if err != nil {
			return fault.Effect{}, err
		}
	}
	return effect(f, now(), 0), nil
}

func (l *Lab) linksAfter(f fault.Fault) ([]fault.Link, error) {
	if f.Kind == fault.Distances {
		var links []fault.Link
		for i, a := range l.plans {
			for _, b := range l.plans[i+1:] {
				links = append(links, fault.Link{Center: a.Name, Peer: b.Name, Latency: f.Preset.Latency(a.Region, b.Region)})
			}
		}
		return links, f.Preset.Validate()
	}
	for _, name := range []string{f.Center, f.Peer} {
		if _, err := l.plan(name); err != nil {
			return nil, err
		}
	}
	others := slices.DeleteFunc(slices.Clone(l.state.Delays), func(link fault.Link) bool { return link.Connects(f.Center, f.Peer) })
	return append(others, fault.Link{Center: f.Center, Peer: f.Peer, Latency: f.Latency}), f.Latency.Validate()
}

// applyDelays makes a node delay the packets that it receives from other centers. The
// receiver holds them, so packets in flight survive the sender's power loss or a cut.
func (l *Lab) applyDelays(ctx context.Context, b *box) error {
	var sources []delay.Source
	for _, link := range l.state.Delays {
		for _, other := range l.machines() {
			if link.Connects(b.plan.Center, other.Center) {
				sources = append(sources, delay.Source{Address: other.Address, Latency: link.Latency})
			}
		}
	}
	if len(sources) > 0 {
		if err := l.startDelayProcess(ctx, b); err != nil {
			return err
		}
	} else if list, err := b.client.List(ctx); err != nil || list[DelayCommand].Name == "" {
		return err // the node has had no delays since it booted
	}
	command := machine.Command(ctx, l.state.Toolbox, b.pid, "iptables-restore", "--noflush")
	command.Stdin = strings.NewReader(delay.Rules(sources))
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("load delay rules of %s: %w: %s", b.plan.Name, err, out)
	}
	return nil
}

func (l *Lab) startDelayProcess(ctx context.Context, b *box) error {
	process := machine.Process{Name: DelayCommand, Argv: []string{machine.BinDir + "/multikind", DelayCommand}, Nice: -20}
	if err := l.ensure(ctx, b, process); err != nil {
		return err
	}
	return await(ctx, b, DelayCommand, "the netfilter queue to be bound", func(context.Context) error {
		queues, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/netfilter/nfnetlink_queue", b.pid))
		if err == nil && len(queues) == 0 {
			return errors.New("no queue is bound")
		}
		return err
	})
}
