package failover

import (
	"fmt"
	"strconv"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// seconds writes a duration as Measured wants it.
func seconds(d time.Duration) string { return fmt.Sprintf("%.3f", d.Seconds()) }

func parseSeconds(s string) time.Duration {
	f, err := strconv.ParseFloat(s, 64)
	if err != nil {
		return 0
	}
	return time.Duration(f * float64(time.Second))
}

func total(parts ...string) time.Duration {
	sum := time.Duration(0)
	for _, p := range parts {
		sum += parseSeconds(p)
	}
	return sum
}

// unavailableFor is a lower bound of how long a dataset has taken no writes, or 0. The condition
// Available outlives leaders, agents and earlier runs, but its time has only whole seconds.
func (c *Case) unavailableFor(d *v1alpha1.Dataset) (down time.Duration) {
	if c.planned() {
		return 0
	}
	if unavailable := falseCondition(d.Status.Conditions, v1alpha1.ConditionAvailable); unavailable != nil {
		down = c.Now.Sub(unavailable.LastTransitionTime.Time) - time.Second
		if last := lastMeasuredMove(c.Snapshot, c.was.App); last != nil { // the condition may have missed a short recovery
			down = min(down, c.Now.Sub(last.Status.Timeline.RoutedAt.Time))
		}
	}
	if f, faulty := c.failures().fault(d, d.Status.Primary); faulty && c.det.Classes[d.Status.Primary] == Healthy {
		down = max(down, f.Lasted)
	}
	return max(0, down)
}

// recordOutage journals the part of the outage that came before the old primary's last lease renewal.
func (j *journal) recordOutage(d *v1alpha1.Dataset) {
	before := j.of.unavailableFor(d) - j.of.sinceHeard(d.Status.Primary, 0)
	for i := range j.status().Datasets {
		rd := &j.status().Datasets[i]
		rd.FailedMillis = max(rd.FailedMillis, before.Milliseconds())
	}
}

// sinceDown is the time since writes were last possible, and so the RTO so far. For a planned
// move that is the write pause. Otherwise it is the age of the old primary's last lease, plus the
// time for which the dataset had been unavailable by then.
func (c *Case) sinceDown(rd *v1alpha1.RunDataset) time.Duration {
	if c.planned() {
		return c.closed.closedFor()
	}
	return c.sinceHeard(rd.PreviousPrimary, rd.FencingRevision) + time.Duration(rd.FailedMillis)*time.Millisecond
}

// estimateRTO records what a completed drill predicts for the loss of the primary's center.
func (x rehearsal) estimateRTO() {
	var promotion time.Duration
	for _, rd := range x.status().Datasets {
		promotion = max(promotion, time.Duration(rd.PromotionMillis)*time.Millisecond)
	}
	lease := x.Config.transit()
	x.status().Measured = &v1alpha1.Measured{EstimatedRTOSeconds: seconds(lease + promotion)}
	x.note(NoteResult, x.was.Run.Name, fmt.Sprintf("estimated RTO %s s: %s s until the primary's lease expires, and %s s to promote the copy; approvals and hooks would add to it",
		seconds(lease+promotion), seconds(lease), seconds(promotion)), 0)
}
