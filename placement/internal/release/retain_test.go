package release

import (
	"fmt"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// oneCluster drives the release of a single cluster, in which every former revision has objects of its own.
type oneCluster struct {
	Step
	timers            Timers
	replaced, drained bool
}

func (*oneCluster) Keeps(v1alpha1.RetainedRevision) bool { return true }

func (c *oneCluster) Progress(string) (replaced, drained bool) { return c.replaced, c.drained }

func newOneCluster() *oneCluster {
	c := &oneCluster{Step: Step{ReleaseStatus: First(v1alpha1.PlacementRevision{}), Now: time.Unix(0, 0), Fleet: []Cluster{{Name: "a", Center: "a"}}}}
	c.Policy.ProgressDeadlineSeconds = 60
	c.Assign()
	Record(c.ReleaseStatus, v1alpha1.PlacementRevision{})
	return c
}

// step starts a revision, unless that is 0, and compares the retained revisions and pending rollbacks.
func (c *oneCluster) step(t *testing.T, start int64, want string) {
	t.Helper()
	committed := c.DeepCopy()
	if start != 0 {
		c.Start(start, true)
	}
	c.Assign()
	c.VerifyRollback(committed, &c.timers)
	c.Retain(committed, c, &c.timers)
	if got := fmt.Sprint(c.Retained, c.PendingRollbacks); got != want {
		t.Fatalf("got %s, want %s", got, want)
	}
}

func TestFormerObjectsStayUntilTheirReplacementsServeAndTheirPodsAreDrained(t *testing.T) {
	c := newOneCluster()
	c.step(t, 2, "[{a 1 Serving}] []")
	c.Now, c.drained = c.Now.Add(time.Hour), true
	c.step(t, 0, "[{a 1 Serving}] []")
	c.replaced, c.drained = true, false
	c.step(t, 0, "[{a 1 Draining}] []")
	c.step(t, 0, "[{a 1 Draining}] []")
	c.drained = true
	c.step(t, 0, "[] []")
}

func TestARollbackIsPendingUntilTheClusterIsHealthy(t *testing.T) {
	c := newOneCluster()
	c.step(t, 2, "[{a 1 Serving}] []")
	c.step(t, 1, "[{a 2 Draining}] [{a The cluster has not confirmed it false}]")
	c.Fleet[0].Unhealthy = "No pod answers"
	c.step(t, 0, "[{a 2 Draining}] [{a No pod answers false}]")
	c.Now = c.Now.Add(time.Hour)
	c.step(t, 0, "[] [{a No pod answers true}]")
	c.Fleet[0].Unhealthy = ""
	c.step(t, 0, "[] []")
}
