package scenario

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"tripod.dev/tripod/deploy/cells"
)

// cpuSample has the CPU time of each process at one moment.
type cpuSample struct {
	taken     time.Time
	processes map[int]procfs.ProcStat
}

// sampleCPU omits the processes that it cannot read, because they end while it runs.
func sampleCPU() cpuSample {
	sample := cpuSample{taken: time.Now(), processes: map[int]procfs.ProcStat{}}
	processes, _ := procfs.AllProcs()
	for _, process := range processes {
		if stat, err := process.Stat(); err == nil {
			sample.processes[process.PID] = stat
		}
	}
	return sample
}

// since lists the programs that have used the most cores since an earlier sample. Processes that have ended are not counted.
func (s cpuSample) since(earlier cpuSample) string {
	cores, total := map[string]float64{}, 0.0
	for pid, stat := range s.processes {
		seconds := stat.CPUTime()
		if before := earlier.processes[pid]; before.Starttime == stat.Starttime {
			seconds -= before.CPUTime()
		}
		used := seconds / s.taken.Sub(earlier.taken).Seconds()
		cores[stat.Comm] += used
		total += used
	}
	programs := slices.SortedFunc(maps.Keys(cores), func(a, b string) int { return cmp.Compare(cores[b], cores[a]) })
	var busiest []string
	for _, program := range programs[:min(len(programs), 10)] {
		busiest = append(busiest, fmt.Sprintf("%s %.2f", program, cores[program]))
	}
	return fmt.Sprintf("%.2f cores: %s", total, strings.Join(busiest, ", "))
}

// explainSoak prints what distinguishes an overloaded machine from a stuck database after a failure, because the lab is then removed.
// It asks each cluster directly, because the hub may not answer.
func (s *soak) explainSoak(roundBegan cpuSample) {
	t := s.t
	if !t.Failed() {
		return
	}
	t.Logf("the last round has used %s", sampleCPU().since(roundBegan))
	for _, resource := range []string{"cpu", "io", "memory"} {
		if pressure, err := os.ReadFile("/proc/pressure/" + resource); err == nil {
			t.Logf("%s pressure: %s", resource, strings.Join(strings.Fields(string(pressure)), " "))
		}
	}
	for _, center := range s.centerNames() {
		show := func(arguments ...string) {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), time.Minute)
			defer cancel()
			output, err := s.Kubectl(ctx, nil, append([]string{"--context", "direct-" + center}, arguments...)...)
			t.Logf("%s: kubectl %s (%v):\n%s", center, strings.Join(arguments, " "), err, output)
		}
		show("get", "pods", "--all-namespaces")
		show("get", "events", "--all-namespaces", "--field-selector", "type=Warning", "--sort-by", ".lastTimestamp")
		if s.bank == nil || s.bank.keySpace == nil {
			continue
		}
		for _, cell := range s.bank.keySpace.Spec.Cells {
			show("-n", cells.Namespace, "logs", cell.Name+"-db-0", "--tail=100")
		}
	}
}
