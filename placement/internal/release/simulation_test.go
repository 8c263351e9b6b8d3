package release

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const minHealthy = 3

type simulatedCluster struct {
	Cluster
	// The cluster runs a revision. It needs delay ticks to apply another one, and has been healthy for healthyFor ticks.
	runs                         int64
	delay, healthyFor, lostUntil int
}

// simulation releases revision 2 over revision 1. One tick is one second, and one step of the leader.
type simulation struct {
	random   *rand.Rand
	bug      string
	clusters []*simulatedCluster
	// brokenIn is the center in which revision 2 is unhealthy, if any.
	brokenIn  string
	committed *v1alpha1.ReleaseStatus
	timers    Timers
	// observedFor counts the ticks of the current leader.
	tick, observedFor int
	started           []string
}

var (
	centers = []string{"south", "east", "north"} // in the expected order
	faults  = []string{"leader dies before its write", "leader dies after its write", "south", "east", "north", "cluster joins"}
)

func simulate(seed uint64, fault string, at int, bug string) error {
	s := &simulation{random: rand.New(rand.NewPCG(seed, 0)), bug: bug, committed: First(v1alpha1.PlacementRevision{})}
	s.brokenIn = append([]string{"", "", ""}, centers...)[seed%6]
	Record(s.committed, v1alpha1.PlacementRevision{})
	for _, center := range append([]string{"north"}, centers...) {
		s.join(center)
	}
	for ; s.tick < 1000; s.tick++ {
		now := ""
		if s.tick == at {
			now = fault
		} else if s.tick < 40 && s.random.IntN(30) == 0 {
			now = faults[s.random.IntN(len(faults))]
		}
		if err := s.step(now); err != nil {
			return err
		}
		if s.committed.TargetRevision == 2 && !s.committed.InProgress() {
			return s.checkResult()
		}
	}
	return errors.New("the release never ended")
}

func (s *simulation) join(center string) {
	s.clusters = append(s.clusters, &simulatedCluster{Cluster: Cluster{Name: fmt.Sprint(center, len(s.clusters)), Center: center}, delay: s.random.IntN(6)})
}

// observe lets a second pass in a cluster, and returns what the leader learns.
func (s *simulation) observe(c *simulatedCluster) Cluster {
	seen, assigned := c.Cluster, s.committed.AssignedTo(c.Name)
	switch {
	case s.tick < c.lostUntil:
		if s.bug != "a lost cluster counts as healthy" {
			seen.Unavailable = "is disconnected"
		}
	case c.runs != assigned:
		if c.delay--; c.delay < 0 {
			c.runs, c.delay = assigned, s.random.IntN(6)
		}
		if s.bug != "the old revision's health counts" {
			seen.Unhealthy = "not applied"
		}
	case c.runs == 2 && c.Center == s.brokenIn:
		seen.Unhealthy = "crashing"
	default:
		c.healthyFor++
		return seen
	}
	c.healthyFor = 0
	return seen
}

func (s *simulation) step(fault string) error {
	step := Step{ReleaseStatus: s.committed.DeepCopy(), Now: time.Unix(int64(s.tick), 0),
		Policy: v1alpha1.ReleasePolicy{CenterOrder: centers[:1], MinHealthySeconds: minHealthy, ProgressDeadlineSeconds: 100}}
	for _, c := range s.clusters {
		if c.Center == fault {
			c.lostUntil = s.tick + 1 + s.random.IntN(20)
		}
		step.Fleet = append(step.Fleet, s.observe(c))
	}
	if s.observedFor++; step.TargetRevision == 1 {
		step.Start(2, false)
	} else {
		step.Advance(&s.timers)
	}
	if s.bug == "a new leader starts again" && s.observedFor == 1 && step.InProgress() {
		step.Start(1, false)
		step.Start(2, false)
	}
	if fault == "cluster joins" {
		s.join(centers[s.random.IntN(len(centers))])
		step.Fleet = append(step.Fleet, s.clusters[len(s.clusters)-1].Cluster)
	}
	if step.Assign(); fault == "cluster joins" && s.bug == "a new cluster gets the target" {
		step.Clusters[len(step.Clusters)-1].Revision = 2
	}
	var err error
	if fault != "leader dies before its write" {
		err, s.committed = s.check(step.ReleaseStatus), step.ReleaseStatus
	}
	if strings.HasPrefix(fault, "leader") {
		if s.observedFor = 0; s.bug != "timers outlive the leader" {
			s.timers = Timers{}
		}
	}
	return err
}

// check compares a write with the true state of the clusters.
func (s *simulation) check(next *v1alpha1.ReleaseStatus) error {
	for i, stage := range next.Stages {
		if stage.Phase == v1alpha1.ReleasePending || i < len(s.committed.Stages) && s.committed.Stages[i].Phase == stage.Phase {
			continue
		}
		if stage.Phase == v1alpha1.ReleaseProgressing {
			s.started = append(s.started, stage.Name)
		}
		if len(s.started) > len(centers) || !slices.Equal(s.started, centers[:len(s.started)]) {
			return fmt.Errorf("a stage was skipped or repeated: %v", s.started)
		}
		for _, c := range s.clusters {
			passed := stage.Phase == v1alpha1.ReleaseSucceeded && slices.Contains(s.committed.Stages[i].Clusters, c.Name)
			switch {
			case stage.Phase == v1alpha1.ReleaseProgressing && s.tick < c.lostUntil:
				return errors.New("a stage started during an outage")
			case passed && (c.runs != 2 || min(c.healthyFor, s.observedFor) <= minHealthy):
				return errors.New("a stage passed unverified")
			}
		}
	}
	for _, c := range s.clusters {
		if updated := slices.Contains(s.started, c.Center) && next.Phase != v1alpha1.ReleaseFailed; updated != (next.AssignedTo(c.Name) == 2) {
			return fmt.Errorf("cluster %s lacks its stage's revision", c.Name)
		}
	}
	return nil
}

func (s *simulation) checkResult() error {
	phase, stable, reached := v1alpha1.ReleaseSucceeded, int64(2), centers
	if s.brokenIn != "" {
		phase, stable, reached = v1alpha1.ReleaseFailed, 1, centers[:slices.Index(centers, s.brokenIn)+1]
	}
	if s.committed.Phase != phase || s.committed.StableRevision != stable || !slices.Equal(s.started, reached) {
		return fmt.Errorf("the release reached %v, and ended as %+v", s.started, s.committed)
	}
	return nil
}

// findViolation injects each fault at each step, and returns the first error that contains a text.
func findViolation(bug, text string) error {
	for seed := range uint64(6) {
		for _, fault := range faults {
			for at := range 35 {
				if err := simulate(seed, fault, at, bug); err != nil && strings.Contains(err.Error(), text) {
					return fmt.Errorf("seed %d, fault %q at step %d: %w", seed, fault, at, err)
				}
			}
		}
	}
	return nil
}

func TestNoStageIsSkippedOrRepeated(t *testing.T) {
	if err := findViolation("", ""); err != nil {
		t.Fatal(err)
	}
}

func TestTheSimulationFindsPlantedBugs(t *testing.T) {
	for bug, violation := range map[string]string{
		"a lost cluster counts as healthy": "during an outage",
		"the old revision's health counts": "unverified",
		"timers outlive the leader":        "unverified",
		"a new leader starts again":        "skipped or repeated",
		"a new cluster gets the target":    "its stage's revision",
	} {
		if findViolation(bug, violation) == nil {
			t.Errorf("the simulation missed the bug %q", bug)
		}
	}
}
