package lab

import (
	"context"
	"fmt"
	"strings"

	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/internal/volume"
	"tripod.dev/tripod/test/multikind/machine"
	"tripod.dev/tripod/test/multikind/network"
)

// Status is what a lab is at one moment.
type Status struct {
	Name    string            `json:"name"`
	Nodes   Nodes             `json:"nodes"`
	Hub     bool              `json:"hub"`
	Folder  string            `json:"folder"`
	Centers []CenterStatus    `json:"centers"`
	Cuts    []fault.Direction `json:"cuts"`
	// IsolatedNodes are the nodes whose packets are all dropped.
	IsolatedNodes []string     `json:"isolatedNodes,omitempty"`
	Delays        []fault.Link `json:"delays,omitempty"`
}

// CenterStatus is what one center is at one moment.
type CenterStatus struct {
	Name      string          `json:"name"`
	Region    string          `json:"region"`
	Address   string          `json:"address"`
	Power     bool            `json:"power"`
	Connected bool            `json:"connected"`
	Processes []ProcessStatus `json:"processes"`
	// Volume is empty in a lab without volumes, and while the power is off.
	Volume volume.State `json:"volume,omitempty"`
	// Workers are the center's other nodes. The fields above describe its first node.
	Workers []CenterStatus `json:"workers,omitempty"`
}

// ProcessStatus is one process that runs, or ran, in a center. Pods' processes are
// listed by program.
type ProcessStatus struct {
	Name string `json:"name"`
	// PID is the number on the host; 0 when it does not run.
	PID   int          `json:"pid"`
	State ProcessState `json:"state"`
	// Detail says how a process ended.
	Detail string `json:"detail,omitempty"`
}

// ProcessState is what a process does.
type ProcessState string

// The states.
const (
	Running ProcessState = "running"
	Stopped ProcessState = "stopped"
	Ended   ProcessState = "ended"
)

// Status looks at the lab without changing it or waiting for its lock.
func (l *Lab) Status(ctx context.Context) (Status, error) {
	fresh, err := Open(l.root, l.name)
	if err != nil {
		return Status{}, err
	}
	status := Status{Name: l.name, Nodes: fresh.state.Nodes, Hub: fresh.state.Hub, Folder: l.path(), Cuts: fresh.state.Cuts}
	status.IsolatedNodes, status.Delays = fresh.state.IsolatedNodes, fresh.state.Delays
	for _, plan := range fresh.plans {
		var nodes []CenterStatus
		for _, node := range plan.Machines() {
			s, err := fresh.nodeStatus(ctx, node)
			if err != nil {
				return Status{}, fmt.Errorf("look at %s: %w", node.Name, err)
			}
			nodes = append(nodes, s)
		}
		nodes[0].Workers = nodes[1:]
		status.Centers = append(status.Centers, nodes[0])
	}
	return status, nil
}

func (l *Lab) nodeStatus(ctx context.Context, node center.Plan) (CenterStatus, error) {
	s := CenterStatus{Name: node.Name, Region: node.Region, Address: node.Address.String(), Connected: network.Connected(node)}
	b, err := l.findBox(ctx, node)
	if err != nil || b == nil {
		return s, err
	}
	defer b.Close()
	s.Power = true
	if s.Processes, err = b.processes(ctx); err == nil && l.state.Volume != "" {
		s.Volume, err = l.volume(b).State()
	}
	return s, err
}

func (b *box) processes(ctx context.Context) ([]ProcessStatus, error) {
	list, err := b.client.List(ctx)
	if err != nil {
		return nil, err
	}
	pids, err := b.plan.Cgroup.Processes()
	if err != nil {
		return nil, err
	}
	host := map[int]int{}
	pods := map[string][]int{}
	for _, pid := range pids {
		inner, depth := innerPID(pid)
		if depth == 2 {
			host[inner] = pid
		} else if depth > 2 {
			program := programOf(pid)
			pods[program] = append(pods[program], pid)
		}
	}
	var processes []ProcessStatus
	for _, name := range processNames() {
		if known, ok := list[name]; ok {
			processes = append(processes, own(known, host))
		}
		for _, pid := range pods[containerPrograms[name]] {
			processes = append(processes, ProcessStatus{Name: name, PID: pid, State: stateOf(pid)})
		}
	}
	return processes, nil
}

func own(known machine.Status, host map[int]int) ProcessStatus {
	if !known.Running {
		return ProcessStatus{Name: known.Name, State: Ended, Detail: known.Exit}
	}
	pid := host[known.PID]
	return ProcessStatus{Name: known.Name, PID: pid, State: stateOf(pid)}
}

func stateOf(pid int) ProcessState {
	if stopped(pid) {
		return Stopped
	}
	return Running
}

// String is the status for a person: a line a node, then what is not as it should be.
func (s Status) String() string {
	var out strings.Builder
	for _, c := range s.Centers {
		out.WriteString(c.line())
		for _, worker := range c.Workers {
			out.WriteString(worker.line())
		}
	}
	for _, cut := range s.Cuts {
		fmt.Fprintf(&out, "%-16s %s\n", "cut", cut)
	}
	for _, node := range s.IsolatedNodes {
		fmt.Fprintf(&out, "%-16s %s\n", "isolated", node)
	}
	for _, link := range s.Delays {
		fmt.Fprintf(&out, "%-16s %s\n", "delay", link)
	}
	return out.String()
}

func (c CenterStatus) line() string {
	var out strings.Builder
	power := "on"
	if !c.Power {
		power = "off"
	}
	fmt.Fprintf(&out, "%-16s %-8s %-14s power %-4s", c.Name, c.Region, c.Address, power)
	for _, p := range c.Processes {
		word := p.Name
		if p.State != Running {
			word += "(" + strings.TrimSpace(string(p.State)+" "+p.Detail) + ")"
		}
		out.WriteString(" " + word)
	}
	if c.Volume != "" {
		fmt.Fprintf(&out, " volume(%s)", c.Volume)
	}
	return out.String() + "\n"
}
