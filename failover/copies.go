package failover

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// copyFacts says what is known of a dataset's copies.
type copyFacts struct{ *Snapshot }

func (s *Snapshot) copies() copyFacts { return copyFacts{s} }

// fresh returns the observation of a copy if it is young enough to act upon.
func (s copyFacts) fresh(d *v1alpha1.Dataset, cluster string) (Observed, bool) {
	o, ok := s.Observed[Copy{key(d), cluster}]
	return o, ok && o.Age <= s.Config.Fresh
}

// behind is a standby's lag in seconds, or nil. A storage tells only which state each copy holds,
// and its lag is the time since the primary had that state.
func (o Observed) behind() *int64 {
	if o.LagSeconds != nil || o.Held == nil || o.Role == v1alpha1.RolePrimary {
		return o.LagSeconds
	}
	return new(int64(math.Ceil(o.Held.Seconds())))
}

func (s copyFacts) observed(ms v1alpha1.DatasetMemberStatus, o Observed) v1alpha1.DatasetMemberStatus {
	ms.Waits = o.Waits // progress is no change of the copy: ObservedAt paces the sync set
	if o.Guarded != v1alpha1.GuardUnknown && !o.GuardSilent {
		ms.LastGuarded = o.Guarded == v1alpha1.Guarded
	}
	old := ms
	ms.State, ms.Epoch, ms.Guarded, ms.Copy = o.State, o.Epoch, o.Guarded, s.copyState(ms.Copy, o)
	ms.Acknowledges, ms.Message, ms.Timeline = slices.Clone(o.Acknowledges), o.Message, o.Timeline
	at := metav1.NewMicroTime(s.Now.Add(-o.Age).Truncate(time.Microsecond))
	changed := differ(&ms, &old) || lagJumped(old.LagSeconds, o.behind())
	if !changed && at.Sub(old.ObservedAt.Time) < s.reportEvery() {
		return old
	}
	if o.Role != v1alpha1.RolePrimary {
		ms.LagHistory = withLag(old.LagHistory, s.Now, o.behind())
	}
	if !changed && old.Position == o.Position && equal(old.LagBytes, o.LagBytes) {
		return ms // an idle replica adds one sample to its history in each interval
	}
	ms.Position, ms.LagBytes, ms.LagSeconds, ms.ObservedAt = o.Position, o.LagBytes, o.behind(), at
	return ms
}

// copyState is what an observation says of a volume. A copy that does not run
// says nothing by that: it may be a torn one. Its guard knows a volume that is
// empty now, whatever was on it before. That a copy runs which was known to be none
// counts when it was said after that: a heartbeat from before it was made anew may
// come late, to this leader or from before its term, and a copy that is torn then
// says nothing any more.
func (s copyFacts) copyState(was v1alpha1.CopyState, o Observed) v1alpha1.CopyState {
	none := was == v1alpha1.CopyPartial || was == v1alpha1.CopyEmpty
	switch {
	case o.Copy == v1alpha1.CopyEmpty || o.Copy == v1alpha1.CopyPartial:
		return o.Copy
	case o.State == v1alpha1.StateCopying:
		return v1alpha1.CopyPartial
	case !o.State.Runs(), none && min(o.Runs, s.Fleet.Watching-o.Age) < s.Config.transit():
		return was
	}
	return v1alpha1.CopyWhole
}

// incomplete says why the copy of d at cluster is none to promote, or is empty. The
// committed word outlives the leader that saw the copy being made; the newest
// observation may be ahead of it.
func (s copyFacts) incomplete(d *v1alpha1.Dataset, cluster string) string {
	if s.traits(d).FromBackup {
		return s.backups().unfit(d, cluster, "")
	}
	var state v1alpha1.CopyState
	if ms := memberStatus(d, cluster); ms != nil {
		state = ms.Copy
	}
	if o, ok := s.Observed[Copy{key(d), cluster}]; ok {
		state = s.copyState(state, o)
	}
	switch {
	case state == v1alpha1.CopyEmpty:
		return "has an empty volume, and no copy of dataset " + key(d).String()
	case state == v1alpha1.CopyPartial:
		return "holds a part of a copy of dataset " + key(d).String() + " that is being made anew"
	case state == "" && !inSyncSet(d, cluster):
		return "was never seen with a whole copy of dataset " + key(d).String()
	}
	return ""
}

// behind says why the copy of d at cluster is none to promote yet, or is empty: it has
// not followed the present primary, which is well, or has stopped since, and is told to follow.
// It may be made anew in the next moment, and the primary that has everything would be fenced for it.
func (s copyFacts) behind(det Detection, d *v1alpha1.Dataset, cluster string) string {
	o, ok := s.Observed[Copy{key(d), cluster}]
	if ms := memberStatus(d, cluster); !ok && ms != nil && !inSyncSet(d, cluster) { // a new leader goes by the committed word
		o, ok = Observed{Epoch: ms.Epoch, State: ms.State}, true
	}
	if !ok || d.Status.Phase != v1alpha1.DatasetSteady || det.Classes[d.Status.Primary] != Healthy || s.failures().primaryFailed(det, d) {
		return ""
	}
	stopped := o.State == v1alpha1.StateStopped && s.Observed[Copy{key(d), d.Status.Primary}].State == v1alpha1.StateRunning
	if o.Epoch >= d.Status.Epoch && !stopped {
		return ""
	}
	return fmt.Sprintf("has not followed %s, the primary of dataset %s since epoch %d, yet", d.Status.Primary, key(d), d.Status.Epoch)
}

// reportEvery is how often positions alone are written to a dataset's status: five
// datasets a second in the whole fleet, because each is a write of the hub. Who decides
// goes by the heartbeats.
func (s copyFacts) reportEvery() time.Duration {
	return max(30*time.Second, time.Duration(len(s.Datasets))*time.Second/5)
}

// unready says why the write pause of d might exceed limit, or is empty.
func (s copyFacts) unready(det Detection, d *v1alpha1.Dataset, target string, limit time.Duration) string {
	source := d.Status.Primary
	o, ok := s.fresh(d, source)
	switch {
	case s.traits(d).FromBackup:
		return fmt.Sprintf("holds no copy of %s that could catch up, and takes over only by tripodctl restore or failover, with a loss", key(d))
	case det.Classes[source] != Healthy:
		return fmt.Sprintf("cannot take over from %s, which is %s", source, orUnknown(det.Classes[source]))
	case !ok || o.Role != v1alpha1.RolePrimary || o.State != v1alpha1.StateRunning || o.Epoch != d.Status.Epoch:
		return fmt.Sprintf("cannot take over from %s, which does not report a running primary of %s at epoch %d", source, key(d), d.Status.Epoch)
	case !slices.Contains(o.Streaming, target):
		return fmt.Sprintf("does not receive the log of %s from %s", key(d), source)
	}
	if len(o.SendMillis) > 0 {
		return s.tooSlow(d, o, target, limit)
	}
	for _, name := range o.Streaming {
		if r, ok := s.fresh(d, name); ok && r.LagBytes != nil && *r.LagBytes > s.Config.SyncLagBytes {
			return fmt.Sprintf("has to wait: %s is %d bytes behind in %s, and the source closes only when it has everything", name, *r.LagBytes, key(d))
		}
	}
	return ""
}

// tooSlow says why the log would take more than half of a pause's limit, or is empty. The
// source closes when every receiver has its log, and the target replays before it opens.
func (s copyFacts) tooSlow(d *v1alpha1.Dataset, source Observed, target string, limit time.Duration) string {
	left := limit.Milliseconds() / 2
	if o, ok := s.fresh(d, target); ok && o.ReplayMillis != nil {
		if left -= *o.ReplayMillis; left < 0 {
			return fmt.Sprintf("has to replay the log of %s first, which takes %s, and writes may pause for %v", key(d), span(*o.ReplayMillis), limit)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(source.SendMillis)) {
		if millis := source.SendMillis[name]; millis > left {
			return fmt.Sprintf("has to wait: %s needs %s for the log of %s, the source closes only when it has everything, and writes may pause for %v",
				name, span(millis), key(d), limit)
		}
	}
	return ""
}

// span words an estimate.
func span(millis int64) string {
	if d := time.Duration(millis) * time.Millisecond; d < time.Hour {
		return "about " + max(time.Second, d.Round(time.Second)).String()
	}
	return "more than an hour"
}

// guarded is true when the last thing known of a copy is that every process
// that can write to it is guarded. The committed word must say so; the leader's
// own memory must not say otherwise, unless it is from an earlier term and thus
// older than what another leader has committed since.
//
// A guard that is gone together with its database counts as it last reported, as the guard of a
// lost cluster does. One that is silent while its database answers enforces nothing.
func (s copyFacts) guarded(d *v1alpha1.Dataset, cluster string) bool {
	ms := memberStatus(d, cluster)
	if ms == nil {
		return false
	}
	o, ok := s.Observed[Copy{key(d), cluster}]
	recent := ok && o.Age <= s.sinceHeard(cluster, 0)+s.Config.Fresh
	if recent && o.Fault.gone() {
		return ms.LastGuarded
	}
	return ms.Guarded == v1alpha1.Guarded && (!recent || o.Guarded == v1alpha1.Guarded)
}
