package plan_test

import (
	"flag"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cronjobs/plan"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/exhaustive"
)

var schedules = flag.Int("schedules", exhaustive.Choose(1000, 50000), "number of simulated schedules")

const (
	tick             = 5 * time.Second
	schedulesPerSeed = 25
)

// Invariants, and the other totals of a simulation.
const (
	startedTwice     = "startedTwice"
	missedUnreported = "missedUnreported"
	forbidOverlaps   = "forbidOverlaps"
	wrongCluster     = "startedInStandby"
	falseReports     = "startedButReportedNotStarted"
	stuck            = "stuck"
	started          = "started"
	reported         = "missedAndReported"
	faults           = "faults"
)

// bug is a defect that the simulation can plant around Decide.
type bug string

const (
	noBug              bug = ""
	noGate             bug = "Kubernetes starts Jobs without the hub"
	actsBeforeCommit   bug = "the hub resumes a Job although its commit has failed"
	ignoresRestore     bug = "a restored hub trusts its backup"
	assumesJobsEnded   bug = "an unreachable cluster counts as empty"
	skipsSilently      bug = "missed schedules are not recorded"
	ignoresActive      bug = "any cluster may start a Job"
	keepsDuplicateJobs bug = "the hub never deletes a Job"
)

// simulation is one CronJob in three clusters, either placed in all of them or part of a standby application.
type simulation struct {
	*rand.Rand
	bug          bug
	now          time.Time
	clusters     []*cluster
	placed       bool
	active       int
	historyLimit int

	status, backup v1alpha1.CronJobHistoryStatus
	incarnation    int64
	hubDown        bool
	faulty         bool
	// delayed are requests of former leaders that may still arrive.
	delayed []plan.Action

	// The checker keeps these records itself. excused holds the Jobs that an operator or a policy has allowed to overlap.
	starts  map[time.Time]int
	reports map[time.Time]string
	excused map[*job]bool
	totals  map[string]int
}

func newSimulation(seed uint64, planted bug, totals map[string]int) *simulation {
	s := &simulation{Rand: rand.New(rand.NewPCG(seed, 0)), bug: planted, now: noon, incarnation: 1,
		starts: map[time.Time]int{}, reports: map[time.Time]string{}, excused: map[*job]bool{}, totals: totals}
	s.placed, s.historyLimit = s.IntN(3) == 0, s.IntN(3)
	policies := []batchv1.ConcurrencyPolicy{batchv1.AllowConcurrent, batchv1.ForbidConcurrent, batchv1.ForbidConcurrent, batchv1.ReplaceConcurrent}
	cronJob := plan.CronJob{Schedule: "* * * * *", Gated: true, Policy: policies[s.IntN(len(policies))]}
	if s.IntN(4) == 0 {
		cronJob.Deadline = new(40 * time.Second)
	}
	if s.IntN(3) == 0 {
		cronJob.UnknownJobTimeout = 90 * time.Second
	}
	for i, name := range []string{"a", "b", "c"} {
		cronJob.Suspended = !s.placed && i > 0
		s.clusters = append(s.clusters, &cluster{name: name, cronJob: cronJob, lastSchedule: noon, skew: time.Duration(s.IntN(3)-1) * tick})
	}
	return s
}

// run simulates schedulesPerSeed schedules with faults, and then repairs everything.
func (s *simulation) run() {
	s.reconcile()
	s.backup, s.faulty = s.status, true
	end := noon.Add(schedulesPerSeed * time.Minute)
	for s.now.Before(end) {
		s.injectFault()
		s.step()
	}
	s.faulty, s.hubDown = false, false
	for _, c := range s.clusters {
		c.off, c.cut = false, false
	}
	for s.now.Before(end.Add(6*time.Minute + 30*time.Second)) {
		s.step()
	}
	s.check(end)
}

func (s *simulation) injectFault() {
	c := s.clusters[s.IntN(len(s.clusters))]
	switch n := s.IntN(400); {
	case n < 6:
		c.off = true
	case n < 12:
		c.cut = true
	case n < 15:
		s.hubDown = true
	case n < 17: // The hub is restored, or recovered from a member that lacks the latest writes.
		s.status, s.hubDown = s.backup, true
		s.incarnation++
	case n < 25 && c.reachable() && !s.hubDown:
		s.active = slices.Index(s.clusters, c)
	default:
		s.repair(n, c)
		return
	}
	s.totals[faults]++
}

func (s *simulation) repair(n int, c *cluster) {
	switch {
	case n < 80:
		c.off, c.cut = false, false
	case n < 110:
		s.hubDown = false
	case n < 140 && !s.clusters[s.active].reachable() && c.reachable() && !s.hubDown:
		s.active = slices.Index(s.clusters, c)
	case n >= 140 && n < 155:
		s.backup = s.status
	case n >= 155 && n < 170 && c.reachable():
		s.release(c)
	}
}

// release acts as an operator who annotates the CronJob in one cluster with all Unknown Jobs.
func (s *simulation) release(through *cluster) {
	for _, entry := range s.status.Jobs {
		if entry.State == v1alpha1.JobUnknown {
			through.cronJob.ReleasedJobs = append(through.cronJob.ReleasedJobs, entry.Name)
			s.excuse(entry)
		}
	}
}

func (s *simulation) cluster(name string) *cluster {
	return s.clusters[slices.IndexFunc(s.clusters, func(c *cluster) bool { return c.name == name })]
}

func (s *simulation) step() {
	s.now = s.now.Add(tick)
	for i, c := range s.clusters {
		if c.off {
			continue
		}
		c.work(tick, s.historyLimit)
		work := tick * time.Duration(1+s.IntN(8))
		if s.faulty && s.IntN(5) == 0 {
			work *= 5
		}
		if j := c.schedule(s.now, work, s.bug != noGate); j != nil && !j.Waiting {
			s.recordStart(c, j)
		}
		if !s.placed && !s.hubDown && c.reachable() && s.IntN(3) == 0 { // The standby controller is slower than the CronJob controller.
			c.cronJob.Suspended = i != s.active
		}
	}
	if len(s.delayed) > 0 && s.IntN(4) == 0 {
		s.perform(s.delayed[0], true)
		s.delayed = s.delayed[1:]
	}
	if !s.hubDown {
		s.reconcile()
	}
}

func (s *simulation) input() plan.Input {
	in := plan.Input{Name: "settle", Status: s.status, Incarnation: s.incarnation, Now: s.now}
	if s.bug == ignoresRestore {
		in.Incarnation = 1
	}
	for i, c := range s.clusters {
		observed := c.observe(s.placed || i == s.active || s.bug == ignoresActive)
		observed.Reachable = observed.Reachable || s.bug == assumesJobsEnded
		in.Clusters = append(in.Clusters, observed)
	}
	return in
}

// reconcile follows the controller: it commits, and then acts. A leader can fail before, between or during both.
func (s *simulation) reconcile() {
	for _, entry := range s.status.Jobs {
		if timeout := s.clusters[0].cronJob.UnknownJobTimeout; timeout > 0 && entry.State == v1alpha1.JobUnknown && s.now.Sub(entry.Since.Time) >= timeout {
			s.excuse(entry)
		}
	}
	result := plan.Decide(s.input())
	if s.bug == skipsSilently {
		result.Status.Missed = nil
	}
	if failed := s.faulty && s.IntN(8) == 0; !failed {
		s.commit(result.Status)
	} else if s.bug != actsBeforeCommit {
		return
	}
	for _, a := range result.Actions {
		switch n := s.IntN(10); {
		case a.Verb == plan.Delete && s.bug == keepsDuplicateJobs, s.faulty && n == 0:
		case s.faulty && n == 1:
			s.delayed = append(s.delayed, a)
		default:
			s.perform(a, false)
		}
	}
}

func (s *simulation) commit(status v1alpha1.CronJobHistoryStatus) {
	s.status = status
	for _, missed := range status.Missed {
		for t := missed.First.Time; !t.After(missed.Last.Time); t = t.Add(time.Minute) {
			s.reports[t] = missed.Reason
		}
	}
}

// excuse allows the Jobs that an entry stands for to overlap with later ones.
func (s *simulation) excuse(entry v1alpha1.ScheduledJob) {
	for _, j := range s.cluster(entry.Cluster).jobs {
		s.excused[j] = s.excused[j] || entry.UID == "" || entry.UID == j.UID
	}
}

func (s *simulation) perform(a plan.Action, delayed bool) {
	c := s.cluster(a.Cluster)
	if j := c.perform(a); j != nil {
		if !delayed && !s.placed && c != s.clusters[s.active] {
			s.totals[wrongCluster]++
		}
		s.recordStart(c, j)
	}
}

func (s *simulation) recordStart(in *cluster, j *job) {
	s.starts[j.ScheduledTime]++
	for _, c := range s.clusters {
		overlaps := func(other *job) bool { return other != j && other.runs() && !s.excused[other] && !s.excused[j] }
		if in.cronJob.Policy == batchv1.ForbidConcurrent && slices.ContainsFunc(c.jobs, overlaps) {
			s.totals[forbidOverlaps]++
		}
	}
}

func (s *simulation) check(end time.Time) {
	for t := noon.Add(time.Minute); !t.After(end); t = t.Add(time.Minute) {
		switch reason := s.reports[t]; {
		case s.starts[t] > 1:
			s.totals[startedTwice]++
		case s.starts[t] == 1 && reason != "" && reason != plan.ReasonNoRecord && reason != plan.ReasonStartUnconfirmed:
			s.totals[falseReports]++
		case s.starts[t] == 1:
			s.totals[started]++
		case reason != "":
			s.totals[reported]++
		default:
			s.totals[missedUnreported]++
		}
	}
	waiting := func(c *cluster) bool { return slices.ContainsFunc(c.jobs, func(j *job) bool { return j.Waiting }) }
	if s.starts[s.now.Truncate(time.Minute)] == 0 || slices.ContainsFunc(s.clusters, waiting) {
		s.totals[stuck]++
	}
}

func violations(totals map[string]int) int {
	return totals[startedTwice] + totals[missedUnreported] + totals[forbidOverlaps] + totals[wrongCluster] + totals[falseReports] + totals[stuck]
}

func TestSimulatedSchedulesStartOnceOrAreReported(t *testing.T) {
	totals, seeds := map[string]int{startedTwice: 0, missedUnreported: 0}, *schedules/schedulesPerSeed
	for seed := range uint64(seeds) {
		before := violations(totals)
		newSimulation(seed, noBug, totals).run()
		if violations(totals) > before {
			t.Errorf("seed %d violates an invariant; the totals so far are %v", seed, totals)
		}
	}
	if totals[started] < *schedules/2 || totals[reported] == 0 {
		t.Errorf("most schedules must start and some must be missed, but the totals are %v", totals)
	}
	row := report.Row{Bench: "applications/cronjobs/started-twice-or-missed-unreported", Ours: float64(totals[startedTwice] + totals[missedUnreported]),
		Unit: "schedules", Better: report.Lower, Rounds: seeds * schedulesPerSeed, Goal: new(0.0), Incomplete: t.Failed(), Counts: totals}
	if err := row.Print(os.Stdout); err != nil {
		t.Fatal(err)
	}
}

func TestSimulationFindsPlantedBugs(t *testing.T) {
	for planted, invariant := range map[bug]string{
		noGate: startedTwice, actsBeforeCommit: startedTwice, ignoresRestore: startedTwice, assumesJobsEnded: forbidOverlaps,
		skipsSilently: missedUnreported, ignoresActive: wrongCluster, keepsDuplicateJobs: stuck,
	} {
		t.Run(string(planted), func(t *testing.T) {
			totals := map[string]int{}
			for seed := uint64(0); seed < 400 && totals[invariant] == 0; seed++ {
				newSimulation(seed, planted, totals).run()
			}
			if totals[invariant] == 0 {
				t.Errorf("no seed has violated %s: %v", invariant, totals)
			}
		})
	}
}
