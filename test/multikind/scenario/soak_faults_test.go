package scenario

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/lab"
)

// soakFaults lacks the centers, which the schedule chooses.
var soakFaults = []fault.Fault{
	{Kind: fault.PowerOff}, {Kind: fault.PowerOff}, {Kind: fault.Isolate}, {Kind: fault.Cut}, {Kind: fault.Cut, OneWay: true}, {Kind: fault.SlowDisk},
	{Kind: fault.Kill, Process: "hub"}, {Kind: fault.Kill, Process: "agent"}, {Kind: fault.Kill, Process: "guard"}, {Kind: fault.Kill, Process: "postgres"},
	{Kind: fault.Stop, Process: "hub"}, {Kind: fault.Stop, Process: "agent"}, {Kind: fault.Stop, Process: "apiserver"}, {Kind: fault.Stop, Process: "postgres"},
}

// overlappingFaults are two faults that begin one after the other and end together.
type overlappingFaults struct {
	faults [2]fault.Fault
	// delays is the time before each fault, and overlap the time for which both are in effect.
	delays  [2]time.Duration
	overlap time.Duration
}

func (o overlappingFaults) String() string {
	return fmt.Sprintf("%q begins after %s and %q %s later, for %s", o.faults[0], o.delays[0], o.faults[1], o.delays[1], o.overlap)
}

// faultSchedule depends only on its seed.
type faultSchedule struct {
	random  *rand.Rand
	centers []string
	// spared is never the target of a fault that ends a hub member, an agent or a guard.
	spared string
}

func newFaultSchedule(seed uint64, centers []string) *faultSchedule {
	random := rand.New(rand.NewPCG(seed, 0))
	return &faultSchedule{random: random, centers: centers, spared: centers[random.IntN(len(centers))]}
}

func (s *faultSchedule) next() overlappingFaults {
	seconds := func(least, most int) time.Duration {
		return time.Duration(least+s.random.IntN(most-least+1)) * time.Second
	}
	for {
		first, second := s.draw(), s.draw()
		// A fault cannot be injected into a process that the other fault has ended.
		conflict := first.Center == second.Center && (first.Kind == fault.PowerOff || second.Kind == fault.PowerOff || first.Process != "" && second.Process != "")
		if !conflict {
			return overlappingFaults{[2]fault.Fault{first, second}, [2]time.Duration{seconds(0, 10), seconds(0, 12)}, seconds(5, 40)}
		}
	}
}

func (s *faultSchedule) draw() fault.Fault {
	for {
		f, order := soakFaults[s.random.IntN(len(soakFaults))], s.random.Perm(len(s.centers))
		if f.Center = s.centers[order[0]]; f.Kind == fault.Cut {
			f.Peer = s.centers[order[1]]
		}
		if f.Center != s.spared || f.Kind != fault.PowerOff && f.Kind != fault.Kill {
			return f
		}
	}
}

// injectAndRepair repairs only the machines and the network. Tripod must do the rest.
func (s *soak) injectAndRepair(ctx context.Context, o overlappingFaults) error {
	for i, f := range o.faults {
		if err := s.outlive(ctx, o.delays[i]); err != nil {
			return err
		}
		// The process may be restarting because of the first fault.
		if err := s.retry(ctx, "the fault is injected", func(ctx context.Context) error {
			_, err := s.Inject(ctx, f)
			return err
		}); err != nil {
			return err
		}
	}
	if err := s.outlive(ctx, o.overlap); err != nil {
		return err
	}
	for _, f := range o.faults {
		if f.Kind != fault.Stop {
			continue
		}
		f.Kind = fault.Cont
		if _, err := s.Inject(ctx, f); err != nil {
			s.tell(err.Error()) // A guard or a kubelet has killed the stopped process.
		}
	}
	return s.retry(ctx, "the machines are repaired", s.repairMachines)
}

// repairMachines also copies the hub's current admin.kubeconfig, as a rotation of the CA requires.
func (s *soak) repairMachines(ctx context.Context) error {
	if _, err := lab.Up(ctx, s.config, func(string) {}); err != nil {
		return err
	}
	s.forget()
	for _, center := range []string{northernCenters[0], remoteCenter} {
		if err := s.startStore(ctx, center, storeSecret); err != nil {
			return err
		}
	}
	s.tell("the machines and the network are repaired")
	return nil
}

func TestFaultScheduleIsRepeatableAndSparesOneCenter(t *testing.T) {
	centers := []string{"a", "b", "c"}
	for seed := range uint64(20) {
		schedule, twin := newFaultSchedule(seed, centers), newFaultSchedule(seed, centers)
		unused := slices.Clone(soakFaults)
		for range 200 {
			round := schedule.next()
			if other := twin.next(); round != other {
				t.Fatalf("seed %d gives both %s and %s", seed, round, other)
			}
			for _, f := range round.faults {
				if f.Center == schedule.spared && (f.Kind == fault.Kill || f.Kind == fault.PowerOff) {
					t.Fatalf("seed %d spares %s, but gives %s", seed, schedule.spared, f)
				}
				f.Center, f.Peer = "", ""
				unused = slices.DeleteFunc(unused, func(u fault.Fault) bool { return u == f })
			}
		}
		if len(unused) > 0 {
			t.Errorf("seed %d never gives %v", seed, unused)
		}
	}
}
