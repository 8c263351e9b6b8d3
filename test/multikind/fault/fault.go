// Package fault is the vocabulary of what a lab can do to a fleet. It is pure: a
// Fault says what, the lab does it and answers with an Effect.
package fault

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Kind is what a fault does.
type Kind string

// The kinds, named as on the command line.
const (
	PowerOff Kind = "power-off"
	PowerOn  Kind = "power-on"
	Cut      Kind = "cut"
	Isolate  Kind = "isolate"
	SlowDisk Kind = "slow-disk"
	Heal     Kind = "heal"
	Kill     Kind = "kill"
	Stop     Kind = "stop"
	Cont     Kind = "cont"

	PowerOffNode Kind = "power-off-node"
	PowerOnNode  Kind = "power-on-node"
	IsolateNode  Kind = "isolate-node"
	FillVolume   Kind = "fill-volume"
	FailVolume   Kind = "fail-volume"
	RepairVolume Kind = "repair-volume"

	Delay     Kind = "delay"
	Distances Kind = "distances"
)

// Outside stands for everything beyond the lab's centers: the host and the clients
// on it.
const Outside = "outside"

// Fault is one thing to do. Which fields count depends on Kind.
type Fault struct {
	Kind Kind `json:"kind"`
	// Center is where it happens; for Cut, where the lost packets come from.
	Center string `json:"center,omitempty"`
	// Node is the target of a fault that affects one node. A center's first node has the
	// center's name.
	Node string `json:"node,omitempty"`
	// Peer is where the packets lost by Cut were going, or the other end of Delay's link.
	Peer string `json:"peer,omitempty"`
	// OneWay limits Cut to packets from Center to Peer.
	OneWay bool `json:"oneWay,omitempty"`
	// Process is the victim of Kill, Stop and Cont.
	Process string `json:"process,omitempty"`
	// Latency is what Delay gives the link between Center and Peer. Zero removes the delay.
	Latency Latency `json:"latency,omitzero"`
	// Preset is what Distances gives all links.
	Preset Preset `json:"preset,omitempty"`
}

// Effect is a fault that took effect.
type Effect struct {
	Fault
	// Monotonic is the machine's CLOCK_MONOTONIC when the fault was in force: the one
	// clock that every process of the lab shares.
	Monotonic time.Duration `json:"monotonicNanoseconds"`
	Wall      time.Time     `json:"wall"`
	// Processes is how many processes were struck.
	Processes int `json:"processes,omitempty"`
}

// usage is the shape of each kind's arguments.
var usage = map[Kind]string{
	PowerOff: "CENTER",
	PowerOn:  "CENTER",
	Cut:      "CENTER CENTER|outside [--one-way]",
	Isolate:  "CENTER",
	SlowDisk: "CENTER",
	Heal:     "",
	Kill:     "PROCESS@CENTER",
	Stop:     "PROCESS@CENTER",
	Cont:     "PROCESS@CENTER",

	PowerOffNode: "NODE",
	PowerOnNode:  "NODE",
	IsolateNode:  "NODE",
	FillVolume:   "NODE",
	FailVolume:   "NODE",
	RepairVolume: "NODE",

	Delay:     "CENTER CENTER ROUND-TRIP [JITTER]",
	Distances: "real|none",
}

// Parse reads a fault as written on the command line. Names of centers and processes
// are not checked here.
func Parse(arguments []string, oneWay bool) (Fault, error) {
	if len(arguments) == 0 {
		return Fault{}, fmt.Errorf("fault: want one of %s", kinds())
	}
	f := Fault{Kind: Kind(arguments[0]), OneWay: oneWay}
	shape, known := usage[f.Kind]
	if !known {
		return Fault{}, fmt.Errorf("fault: %q is not a fault; want one of %s", f.Kind, kinds())
	}
	err := errWrongArguments
	if !oneWay || f.Kind == Cut {
		err = f.parseArguments(arguments[1:])
	}
	if errors.Is(err, errWrongArguments) {
		return Fault{}, fmt.Errorf("fault: want %q, got %q", strings.TrimSpace(string(f.Kind)+" "+shape), strings.Join(arguments, " "))
	}
	if err != nil {
		return Fault{}, fmt.Errorf("fault: %w", err)
	}
	return f, nil
}

var errWrongArguments = errors.New("the arguments do not match the usage")

// parseArguments sets the fields that f.Kind uses.
func (f *Fault) parseArguments(arguments []string) (err error) {
	switch n, shape := len(arguments), usage[f.Kind]; {
	case f.Kind == Heal && n == 0:
	case f.Kind == Cut && n == 2 && arguments[0] != arguments[1]:
		f.Center, f.Peer = arguments[0], arguments[1]
	case f.Kind == Delay && (n == 3 || n == 4) && arguments[0] != arguments[1]:
		f.Center, f.Peer = arguments[0], arguments[1]
		f.Latency, err = parseLatency(arguments[2:])
	case f.Kind == Distances && n == 1:
		f.Preset = Preset(arguments[0])
		err = f.Preset.Validate()
	case shape == "PROCESS@CENTER" && n == 1:
		if f.Process, f.Center, _ = strings.Cut(arguments[0], "@"); f.Process == "" || f.Center == "" {
			err = errWrongArguments
		}
	case shape == "CENTER" && n == 1:
		f.Center = arguments[0]
	case shape == "NODE" && n == 1:
		f.Node = arguments[0]
	default:
		err = errWrongArguments
	}
	return err
}

// String is the fault as Parse reads it.
func (f Fault) String() string {
	words := []string{string(f.Kind)}
	switch {
	case f.Process != "":
		words = append(words, f.Process+"@"+f.Center)
	case f.Center != "":
		words = append(words, f.Center)
	case f.Node != "":
		words = append(words, f.Node)
	case f.Preset != "":
		words = append(words, string(f.Preset))
	}
	if f.Peer != "" {
		words = append(words, f.Peer)
	}
	if f.Kind == Delay {
		words = append(words, f.Latency.RoundTrip.String(), f.Latency.Jitter.String())
	}
	if f.OneWay {
		words = append(words, "--one-way")
	}
	return strings.Join(words, " ")
}

// String is the line a person or a log reader wants.
func (e Effect) String() string {
	line := fmt.Sprintf("%s: in force at monotonic %.6f s, %s",
		e.Fault, e.Monotonic.Seconds(), e.Wall.UTC().Format("2006-01-02T15:04:05.000000Z"))
	if e.Processes > 0 {
		line += fmt.Sprintf(" (%d processes)", e.Processes)
	}
	return line
}

func kinds() string {
	names := make([]string, 0, len(usage))
	for kind := range usage {
		names = append(names, string(kind))
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// Centers returns the centers of the fault. PowerOff accepts several, separated by commas, and stops them at once.
func (f Fault) Centers() []string {
	if f.Kind == PowerOff {
		return strings.Split(f.Center, ",")
	}
	return []string{f.Center}
}
