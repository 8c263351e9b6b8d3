package scenario

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"text/tabwriter"
	"time"

	"tripod.dev/tripod/deploy/cells"
	"tripod.dev/tripod/test/bench/report/stats"
)

const (
	// levelingTime is the shortest soak that checks the resources. A shorter one ends before Events and moved rows expire.
	levelingTime = 2 * time.Hour
	// allowedGrowth is the limit for the last third of a soak, relative to the second. Steady growth from zero gives 1.67.
	allowedGrowth = 1.2
	// snapshotThreshold is the number of Raft entries after which a hub member takes a snapshot.
	snapshotThreshold = 50_000
	mebibyte          = 1 << 20
)

// resourceHistory has one sample of each resource for each round.
type resourceHistory map[string][]float64

func (h resourceHistory) add(sample map[string]float64) {
	for name, value := range sample {
		h[name] = append(h[name], value)
	}
}

// thirds returns the median of each third of a resource's samples.
func (h resourceHistory) thirds(name string) (medians [3]float64) {
	samples := h[name]
	for i := range medians {
		medians[i] = stats.Median(samples[i*len(samples)/3 : (i+1)*len(samples)/3])
	}
	return medians
}

// growing returns the resources that have not leveled off.
func (h resourceHistory) growing() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(h)), func(name string) bool {
		medians := h.thirds(name)
		return medians[2] <= allowedGrowth*medians[1]
	})
}

func (h resourceHistory) String() string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "RESOURCE\tFIRST THIRD\tSECOND\tLAST")
	for _, name := range slices.Sorted(maps.Keys(h)) {
		medians := h.thirds(name)
		fmt.Fprintf(table, "%s\t%.0f\t%.0f\t%.0f\n", name, medians[0], medians[1], medians[2])
	}
	_ = table.Flush() // Writing to a strings.Builder never fails.
	return text.String()
}

// measureResources samples the spared center. Its hub member becomes the leader first, so that the samples are comparable.
func (s *soak) measureResources(ctx context.Context, history resourceHistory) error {
	if err := s.LeadFrom(ctx, s.spared); err != nil {
		return err
	}
	hub, hubErr := s.metrics(ctx, s.spared)
	agentGoroutines, agentErr := s.agentGoroutines(ctx)
	status, statusErr := s.Lab.Status(ctx)
	if err := errors.Join(hubErr, agentErr, statusErr); err != nil {
		return err
	}
	// The Raft log and the audit log reach their limits too late to level off within a soak; see checkRaftLog.
	logs := directoryMiB(s.hubDirectory("store", "raft")) + directoryMiB(s.hubDirectory("apiserver", "audit"))
	sample := map[string]float64{
		"agent goroutines":           agentGoroutines,
		"hub goroutines":             hub["go_goroutines"],
		"hub database, MiB":          hub["tripod_store_db_bytes"] / mebibyte,
		"hub files except logs, MiB": directoryMiB(s.hubDirectory()) - logs,
	}
	for _, c := range status.Centers {
		for _, p := range c.Processes {
			if c.Name == s.spared && slices.Contains([]string{"hub", "agent", "guard"}, p.Name) {
				memory, files := processUsage(p.PID)
				sample[p.Name+" memory, MiB"] += memory
				sample[p.Name+" open files"] += files
			}
		}
	}
	directories, _ := filepath.Glob(filepath.Join(s.Lab.Folder(s.spared), "disk", "lib", "bank", "*", "*", "pg_wal")) // The pattern is valid.
	for _, wal := range directories {
		sample["WAL of the cells, MiB"] += directoryMiB(wal)
	}
	const resources = 11
	if len(sample) != resources || slices.Contains(slices.Collect(maps.Values(sample)), 0) {
		return fmt.Errorf("some of the %d resources could not be measured: %v", resources, sample)
	}
	for name, value := range sample {
		sample[name] = math.Round(value)
	}
	s.tell(fmt.Sprintf("%s uses %v", s.spared, sample))
	history.add(sample)
	return nil
}

// switchWAL begins a new WAL segment in each cell, as archive_timeout would. The light load alone would not fill wal_keep_size within a soak,
// so the WAL would neither level off nor show a replication slot that is stuck.
func (s *soak) switchWAL(ctx context.Context) error {
	if err := s.bank.get(ctx, cells.KeySpace, s.bank.keySpace); err != nil {
		return err
	}
	for _, c := range s.bank.keySpace.Status.Cells {
		if _, err := s.Kubectl(ctx, nil, "--context", "direct-"+c.Primary, "-n", cells.Namespace, "exec", c.Name+"-db-0", "--",
			"psql", "-h", "/var/lib/tripod-db/run", "-U", "postgres", "-c", "SELECT pg_switch_wal()"); err != nil {
			return err
		}
	}
	return nil
}

// hubDirectory returns a path in the data directory of the spared center's hub member.
func (s *soak) hubDirectory(names ...string) string {
	return filepath.Join(s.Lab.Folder(s.spared), "disk", "lib", "tripod-hub", "data", filepath.Join(names...))
}

// checkRaftLog requires that a snapshot has truncated the Raft log, if one was due. That takes about 100 minutes.
func (s *soak) checkRaftLog(ctx context.Context) error {
	hub, err := s.metrics(ctx, s.spared)
	if err != nil {
		return err
	}
	segments, _ := filepath.Glob(s.hubDirectory("store", "raft", "log", "*.wal")) // The pattern is valid.
	var first uint64
	if len(segments) > 0 {
		_, _ = fmt.Sscanf(filepath.Base(segments[0]), "%d-", &first) // A segment is named after its first index.
	}
	last := hub["tripod_store_commit_index"]
	s.tell(fmt.Sprintf("the Raft log has the entries %d to %.0f", first, last))
	if first == 0 || first == 1 && last > snapshotThreshold {
		return fmt.Errorf("the log has %.0f entries in the segments %v", last, segments)
	}
	return nil
}

// agentGoroutines returns the sum over the agents of the spared center.
func (s *soak) agentGoroutines(ctx context.Context) (sum float64, _ error) {
	kubectl := func(arguments ...string) (string, error) {
		return s.Kubectl(ctx, nil, append([]string{"--context", "direct-" + s.spared, "--request-timeout", "10s"}, arguments...)...)
	}
	pods, err := kubectl("-n", "tripod-system", "get", "pods", "-o", "jsonpath={.items[*].metadata.name}")
	if err != nil {
		return 0, err
	}
	for pod := range strings.FieldsSeq(pods) {
		text, getErr := kubectl("get", "--raw", "/api/v1/namespaces/tripod-system/pods/"+pod+":7080/proxy/metrics")
		metrics, parseErr := parseMetrics(text)
		if err := errors.Join(getErr, parseErr); err != nil {
			return 0, err
		}
		sum += metrics["go_goroutines"]
	}
	return sum, nil
}

// processUsage returns the resident memory without mapped files, and the number of open files. Both are 0 if the process has ended.
func processUsage(pid int) (mebibytes, files float64) {
	var size, resident, shared float64
	statm, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	_, _ = fmt.Sscan(string(statm), &size, &resident, &shared)
	descriptors, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	return (resident - shared) * float64(os.Getpagesize()) / mebibyte, float64(len(descriptors))
}

// directoryMiB counts allocated blocks, because the hub's database doubles its sparse file. It ignores files that are deleted meanwhile.
func directoryMiB(directory string) (size float64) {
	_ = filepath.Walk(directory, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			size += float64(info.Sys().(*syscall.Stat_t).Blocks) * 512 / mebibyte
		}
		return nil
	})
	return size
}

func TestResourceHistoryFindsSteadyGrowth(t *testing.T) {
	history := resourceHistory{}
	for round := range 45 {
		history.add(map[string]float64{
			"constant": 100,
			"cache":    float64(min(round, 20)),
			"sawtooth": float64(50 + 10*(round%5)),
			"spike":    float64(100 + 900*(round/44)),
			"leak":     float64(30 + round),
		})
	}
	if got := history.growing(); !slices.Equal(got, []string{"leak"}) {
		t.Errorf("these resources grow: %v\n%s", got, history)
	}
}
