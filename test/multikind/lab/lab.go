package lab

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/machine"
)

// Variable is one shell variable.
type Variable struct{ Name, Value string }

// Environment tells programs where the lab is: KUBECONFIG, and TRIPOD_HUB with the
// addresses of all hub members, comma separated.
func (l *Lab) Environment() []Variable {
	variables := []Variable{{Name: "KUBECONFIG", Value: l.Kubeconfig()}}
	if l.state.Hub {
		variables = append(variables, Variable{Name: "TRIPOD_HUB", Value: strings.Join(l.HubAddresses(), ",")})
	}
	return variables
}

// HubAddresses are the HOST:PORT addresses of the hub members' APIs, in the order of
// the centers.
func (l *Lab) HubAddresses() []string {
	var addresses []string
	for _, plan := range l.plans {
		addresses = append(addresses, fmt.Sprintf("%s:%d", plan.Address, center.HubPort))
	}
	return addresses
}

// Centers returns the plans of the lab's centers.
func (l *Lab) Centers() []center.Plan { return slices.Clone(l.plans) }

// Folder is the host's directory of a node. Its links disk, tmp and lib/tripod-hub lead to the
// node's disk while the node has power.
func (l *Lab) Folder(center string) string { return l.path(center) }

// Command prepares a command that runs on a center's first node or on a worker, whatever
// its network does. Its output and input are the caller's to set.
func (l *Lab) Command(ctx context.Context, center string, arguments ...string) (*exec.Cmd, error) {
	plan, err := l.node(center)
	if err != nil {
		return nil, err
	}
	pid, err := l.findInit(plan)
	if err != nil {
		return nil, err
	}
	if pid == 0 {
		return nil, fmt.Errorf("run %s: %s has no power", arguments[0], center)
	}
	return machine.Command(ctx, l.state.Toolbox, pid, arguments...), nil
}
