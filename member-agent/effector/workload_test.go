package effector_test

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/test/workload"
)

var (
	workloadSeeds      = flag.Int("workload.seeds", 0, "run the workload under every fault with this many seeds, as `make test-workload` does")
	workloadSeed       = flag.Uint64("workload.seed", 1, "the first seed of the workload")
	workloadFaults     = flag.String("workload.faults", "", "run only these faults, separated by commas, in this order")
	workloadDBA        = flag.Bool("workload.dba", false, "add a DBA and overlapping faults, and run the seeds in parallel")
	workloadActivities = flag.String("workload.activities", "", "the DBA's activities before every fault, separated by commas")
	workloadTimeout    = flag.Duration("workload.timeout", 3*time.Minute, "how long each recovery may take, a re-clone on a busy machine included")
)

// defaultFaults are the faults of a plain `go test`.
var defaultFaults = []string{"lagging-standby-power-loss", "failover", "switchover"}

// singleDBAFaults are the faults without an overlap that also run with a DBA.
var singleDBAFaults = []string{"failover", "switchover", "primary-kill", "standby-power-loss", "standby-volume-loss"}

func TestWorkloadOnPostgreSQL(t *testing.T) { testWorkload(t, newPostgreSQLFamily) }

func TestWorkloadOnMariaDB(t *testing.T) {
	if *workloadSeeds == 0 {
		beyondCI(t)
	}
	testWorkload(t, newMariaDBFamily)
}

func testWorkload(t *testing.T, form func(*testing.T) databaseFamily) {
	if *workloadSeeds == 0 || *workloadDBA {
		inParallel(t)
	}
	for seed := *workloadSeed; seed < *workloadSeed+uint64(max(1, *workloadSeeds)); seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			if *workloadDBA {
				inParallel(t)
			}
			r := newWorkloadRig(t, form(t), seed)
			faults := faultSchedule(r.random)
			for i, activities := range activitySchedule(r.random, len(faults)) {
				r.round(faults[i], activities...)
			}
			// A replica can also lose the transaction that follows a fault.
			r.round("none")
			if r.dba != nil {
				r.dba.detectsPlantedLosses()
			}
			r.detectsPlantedDifferences()
		})
	}
}

func faultSchedule(random *rand.Rand) []string {
	if *workloadFaults != "" {
		return strings.Split(*workloadFaults, ",")
	}
	if *workloadDBA {
		return shuffled(random, slices.Concat(shuffled(random, slices.Sorted(maps.Keys(overlappingFaultsByName)))[:4], shuffled(random, singleDBAFaults)[:2]))
	}
	if *workloadSeeds == 0 {
		return defaultFaults
	}
	return shuffled(random, slices.Sorted(maps.Keys(workloadFaultsByName)))
}

// activitySchedule deals the DBA's activities to the rounds, so that each seed has all of them.
func activitySchedule(random *rand.Rand, rounds int) [][]string {
	schedule := make([][]string, rounds)
	if *workloadActivities != "" {
		return slices.Repeat([][]string{strings.Split(*workloadActivities, ",")}, rounds)
	}
	if *workloadDBA {
		for i, name := range shuffled(random, slices.Sorted(maps.Keys(dbaActivitiesByName))) {
			schedule[i%rounds] = append(schedule[i%rounds], name)
		}
	}
	return schedule
}

func shuffled(random *rand.Rand, names []string) []string {
	names = slices.Clone(names)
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
