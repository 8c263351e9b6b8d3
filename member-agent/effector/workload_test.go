package effector_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/test/workload"
)

var (
	workloadSeeds   = flag.Int("workload.seeds", 0, "run the workload under every fault with this many seeds, as `make test-workload` does")
	workloadSeed    = flag.Uint64("workload.seed", 1, "the first seed of the workload")
	workloadFaults  = flag.String("workload.faults", "", "run only these faults, separated by commas, in this order")
	workloadTimeout = flag.Duration("workload.timeout", 3*time.Minute, "how long each recovery may take, a re-clone on a busy machine included")
)

// defaultFaults are the faults of a plain `go test`.
var defaultFaults = []string{"lagging-standby-power-loss", "failover", "switchover"}

func TestWorkloadOnPostgreSQL(t *testing.T) { testWorkload(t, newPostgreSQLFamily) }
func TestWorkloadOnMariaDB(t *testing.T)    { testWorkload(t, newMariaDBFamily) }

func testWorkload(t *testing.T, form func(*testing.T) databaseFamily) {
	if *workloadSeeds == 0 {
		t.Parallel()
	}
	for seed := *workloadSeed; seed < *workloadSeed+uint64(max(1, *workloadSeeds)); seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			r := newWorkloadRig(t, form(t), seed)
			for _, name := range faultSchedule(r.random) {
				r.round(name)
			}
			// A replica can also lose the transaction that follows a fault.
			r.round("none")
			r.detectsPlantedDifferences()
		})
	}
}

func faultSchedule(random *rand.Rand) []string {
	if *workloadFaults != "" {
		return strings.Split(*workloadFaults, ",")
	}
	if *workloadSeeds == 0 {
		return defaultFaults
	}
	var names []string
	for name := range workloadFaultsByName {
		names = append(names, name)
	}
	slices.Sort(names)
	random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names
}

// detectsPlantedDifferences changes a row, a view and an account behind the workload's back. Both
// the comparison between servers and the comparison with the acknowledged operations must name each.
func (r *workloadRig) detectsPlantedDifferences() {
	before, err := r.read(r.standby)
	must(r.t, err)
	admin := r.family.admin(r.primary)
	defer admin.Close()
	for _, statement := range []string{"UPDATE c0_bulk SET v = 0 WHERE id = 7", "CREATE VIEW c1_planted AS SELECT 1 AS one", "CREATE USER c2_planted"} {
		_, err := admin.ExecContext(r.t.Context(), statement)
		must(r.t, err)
	}
	after, err := r.read(r.primary)
	must(r.t, err)
	for checker, report := range map[string]string{"Diff": fmt.Sprint(workload.Diff(before, after)), "Verify": fmt.Sprint(r.load.Verify(after))} {
		for _, want := range []string{"table c0_bulk lacks 1 rows", "view c1_planted is unexpected", "account c2_planted is unexpected"} {
			if !strings.Contains(report, want) {
				r.t.Errorf("%s does not report that %s: %s", checker, want, report)
			}
		}
	}
}
