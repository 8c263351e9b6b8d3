package scenario

import (
	"context"
	"fmt"
	"runtime"
	"time"

	"tripod.dev/tripod/test/multikind/internal/cellload"
)

// A lab that has just booted can keep every core busy for a minute. A fault at that time would measure the machine instead of the failover.
const (
	settleWindow  = 3 * time.Second
	settleTimeout = 90 * time.Second
	// settledCPU is the share of the machine's cores that a settled lab uses at most. A failover needs the rest.
	settledCPU = 0.8
	// settledLatency is the longest that a transfer takes in a settled lab.
	settledLatency = 500 * time.Millisecond
)

// labUsage describes the lab during one window.
type labUsage struct {
	// cpu is the share of the machine's cores that the lab has used.
	cpu float64
	// hasUsers is false if nobody has sent transfers.
	hasUsers bool
	// transfers have ended in the window.
	transfers cellload.Transfers
}

func (u labUsage) slowest() (longest time.Duration) {
	for _, t := range u.transfers {
		longest = max(longest, t.Done.Sub(t.Sent))
	}
	return longest
}

func (u labUsage) settled() bool {
	served := len(u.transfers) > 0 && len(u.transfers.Failed()) == 0 && u.slowest() <= settledLatency
	return u.cpu <= settledCPU && (served || !u.hasUsers)
}

func (u labUsage) String() string {
	text := fmt.Sprintf("it uses %.0f %% of %d cores", 100*u.cpu, runtime.NumCPU())
	if u.hasUsers {
		text += fmt.Sprintf(", %d of %d transfers failed, and the slowest took %.2f s", len(u.transfers.Failed()), len(u.transfers), u.slowest().Seconds())
	}
	return text
}

// awaitSettled waits until the lab leaves processor time unused, and answers the transfers of load promptly. The load may be nil.
// If the lab does not settle, it prints a warning and returns nil, because the demo's audit is valid on a slow machine too.
func (f *Fleet) awaitSettled(ctx context.Context, load *cellload.Load) error {
	return settle(ctx, f.tell, f.cpuTime, load)
}

func (f *Fleet) cpuTime() (total time.Duration, _ error) {
	for _, c := range f.Lab.Centers() {
		for _, node := range c.Machines() {
			used, err := node.Cgroup.CPUTime()
			if err != nil {
				return 0, err
			}
			total += used
		}
	}
	return total, nil
}

func settle(ctx context.Context, tell func(string), cpuTime func() (time.Duration, error), load *cellload.Load) error {
	for deadline, first := time.Now().Add(settleTimeout), true; ; first = false {
		usage, err := measureUsage(ctx, cpuTime, load)
		switch {
		case err != nil:
			return fmt.Errorf("wait until the lab has settled: %w", err)
		case usage.settled():
			tell("the lab has settled: " + usage.String())
			return nil
		case !time.Now().Before(deadline):
			tell(fmt.Sprintf("WARNING: the lab has not settled within %s: %s. This machine is too slow or too busy for three centers, "+
				"so the pauses will be longer than in an installation. Stop other programs, or use more cores.", settleTimeout, usage))
			return nil
		case first:
			tell(fmt.Sprintf("waiting up to %s for the lab to settle: %s", settleTimeout, usage))
		}
	}
}

// measureUsage observes the lab for one window.
func measureUsage(ctx context.Context, cpuTime func() (time.Duration, error), load *cellload.Load) (labUsage, error) {
	start := time.Now()
	before, err := cpuTime()
	if err != nil {
		return labUsage{}, err
	}
	select {
	case <-ctx.Done():
		return labUsage{}, ctx.Err()
	case <-time.After(settleWindow):
	}
	after, err := cpuTime()
	usage := labUsage{cpu: (after - before).Seconds() / time.Since(start).Seconds() / float64(runtime.NumCPU()), hasUsers: load != nil}
	if usage.hasUsers {
		usage.transfers = load.Transfers().Where(func(t cellload.Transfer) bool { return t.Done.After(start) })
	}
	return usage, err
}
