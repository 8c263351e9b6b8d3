package peers

import (
	"context"
	"embed"
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/machine"
	"tripod.dev/tripod/test/multikind/scenario"
)

const (
	tripod  = "tripod"
	patroni = "patroni"
	// password is that of deploy/ledger.
	password = "ledger-demo-only"
	// peerData holds a peer's data directory (scripts/prelude.sh).
	peerData = "/tmp/peer"
)

//go:embed scripts
var scripts embed.FS

// installation is a system in a lab, with the primary in the first center and a
// synchronous standby in the second.
type installation struct {
	lab  *lab.Lab
	port string
	// move hands the primary role to the standby as planned.
	move func(context.Context) error
}

func (i installation) primary() center.Plan { return i.lab.Centers()[0] }
func (i installation) standby() center.Plan { return i.lab.Centers()[1] }

func (i installation) copies() []string {
	return []string{i.primary().Address.String() + ":" + i.port, i.standby().Address.String() + ":" + i.port}
}

func install(ctx context.Context, config lab.Config, system string) (installation, error) {
	if system != tripod {
		return installPeer(ctx, config, system)
	}
	fleet, err := scenario.Boot(ctx, config, func(string) {})
	if err != nil {
		return installation{}, err
	}
	i := installation{lab: fleet.Lab, port: ledger.Port}
	i.move = func(ctx context.Context) error {
		_, err := fleet.Tripodctl(ctx, "switchover", ledger.Namespace+"/ledger", "--to", i.standby().Name)
		return err
	}
	return i, fleet.Deploy(ctx)
}

func installPeer(ctx context.Context, config lab.Config, system string) (installation, error) {
	config.Nodes = lab.NodesBare
	l, err := lab.Up(ctx, config, nil)
	if err != nil {
		return installation{}, err
	}
	p, err := startPeer(ctx, l, system)
	return installation{lab: l, port: "5432", move: p.action("move")}, err
}

// startPeer runs a system in a lab's three centers, and returns when it has the ledger's database.
func startPeer(ctx context.Context, l *lab.Lab, system string) (peer, error) {
	p, err := newPeer(l, system)
	if err == nil {
		err = p.start(ctx)
	}
	if err != nil {
		return p, err
	}
	return p, retry(ctx, 2*time.Minute, p.action("ledger"))
}

// peer runs the functions of one system's script.
type peer struct {
	lab            *lab.Lab
	system, script string
	nice           int
}

// newPeer reads a system's script. The script of SYSTEM-VARIANT continues that of SYSTEM.
func newPeer(l *lab.Lab, system string) (peer, error) {
	p := peer{lab: l, system: system}
	base, _, _ := strings.Cut(system, "-")
	err := p.read(slices.Compact([]string{"prelude", base, system})...)
	return p, err
}

// read appends files to the script.
func (p *peer) read(names ...string) error {
	for _, name := range names {
		script, err := scripts.ReadFile("scripts/" + name + ".sh")
		if err != nil {
			return err
		}
		p.script += string(script)
	}
	return nil
}

// start starts the system in each center in which it is not running.
func (p peer) start(ctx context.Context) error {
	for n, role := range []string{"primary", "standby", "witness"} {
		at := p.lab.Centers()[n]
		if err := p.lab.Start(ctx, at.Name, machine.Process{Name: p.system, Argv: p.arguments(at, role), Nice: p.nice}); err != nil {
			return err
		}
	}
	return nil
}

func (p peer) arguments(at center.Plan, function string) []string {
	const asPostgres = `chmod 1777 /tmp && install -d -o postgres /run/postgresql /tmp/peer && exec setpriv --reuid postgres --regid postgres --clear-groups bash -c "$0"`
	all := p.lab.Centers()
	return []string{"/usr/bin/env", "-i", "PATH=/usr/bin:/bin", "USER=postgres", "PASSWORD=" + password, "SELF=" + at.Address.String(),
		"PRIMARY=" + all[0].Address.String(), "STANDBY=" + all[1].Address.String(), "WITNESS=" + all[2].Address.String(),
		"sh", "-c", asPostgres, p.script + function}
}

// call runs a function to its end in the primary's center, and returns its output.
func (p peer) call(ctx context.Context, function string) (string, error) {
	return p.callOn(ctx, p.lab.Centers()[0], function)
}

// callOn is call on any node.
func (p peer) callOn(ctx context.Context, at center.Plan, function string) (string, error) {
	command, err := p.lab.Command(ctx, at.Name, p.arguments(at, function)...)
	if err != nil {
		return "", err
	}
	command.WaitDelay = time.Second
	out, err := command.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("run %s in %s: %w: %s", function, at.Name, err, out)
	}
	return string(out), nil
}

// action calls a function for its effect.
func (p peer) action(function string) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := p.call(ctx, function)
		return err
	}
}
