package failover

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A dataset with the trait FromBackup goes through the phases of any failover. It differs in what
// its target holds: nothing, and then a backup. So the backup takes the place of the target's
// copy in three questions: whether a cluster can take over, what that loses, and what is
// promoted. The backup is committed in the write that commits the epoch.

// shelf says which backups a dataset could begin an epoch with.
type shelf struct{ *Snapshot }

func (s *Snapshot) backups() shelf { return shelf{s} }

// shelved is a good backup, and its store.
type shelved struct {
	*v1alpha1.Backup
	store *v1alpha1.BackupStore
}

// good are the backups of an application that have passed their check, newest first. A policy
// lists an expired backup only while it retains it, so that one can be restored, too.
func (s shelf) good(app *v1alpha1.Application) (all []shelved) {
	if app == nil {
		return nil
	}
	for _, p := range s.indexed().policies[key(app)] {
		for i := range p.Status.Backups {
			b := &p.Status.Backups[i]
			if store := p.Status.Store(b.Store); b.Phase == v1alpha1.BackupGood && store != nil {
				all = append(all, shelved{b, store})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b shelved) int { return b.StartedAt.Compare(a.StartedAt.Time) })
	return all
}

// choose is the backup of a name, or without one the newest, that target can read; or why
// there is none, as the end of a sentence about target.
func (s shelf) choose(d *v1alpha1.Dataset, target, name string) (shelved, string) {
	const see = "see tripodctl backups"
	for _, b := range s.good(s.applicationOf(d)) {
		switch {
		case name != "" && b.Name != name, name == "" && abandoned(d, b.Backup):
		case slices.Contains(b.store.AvailableIn, target) && !s.burnt(b.store.Center):
			return b, ""
		case name != "":
			return shelved{}, fmt.Sprintf("does not reach store %s, which holds backup %s (%s)", b.Store, name, see)
		}
	}
	if name != "" {
		return shelved{}, fmt.Sprintf("cannot restore %s, which is no good backup of the application (%s)", name, see)
	}
	return shelved{}, fmt.Sprintf("reaches no good backup of dataset %s (%s)", key(d), see)
}

// abandoned is true for a backup of the history that the last restore has left behind, with
// the mistake for which it may have been ordered. Only a person chooses it.
func abandoned(d *v1alpha1.Dataset, b *v1alpha1.Backup) bool {
	r := d.Status.Restored
	return r != nil && b.Epoch < r.Epoch && r.StartedAt.Before(&b.StartedAt)
}

// burnt is true for a center of whose clusters none holds a lease. Velero needs minutes to
// notice that of a store.
func (s shelf) burnt(center string) bool {
	there := false
	for _, c := range s.Fleet.Clusters {
		if c.Center == center && !s.Fleet.Sightings[c.Name].LeaseOver {
			return false
		}
		there = there || c.Center == center
	}
	return there
}

// unfit says why target cannot begin with a backup, or is empty.
func (s shelf) unfit(d *v1alpha1.Dataset, target, name string) string {
	if other := s.indexed().neighbour(d); other != "" {
		return fmt.Sprintf("cannot restore dataset %s, which is its whole namespace, while dataset %s is in it: give each a namespace", key(d), other)
	}
	if _, why := s.choose(d, target, name); why != "" {
		return why
	}
	o, seen := s.copies().fresh(d, target)
	i := slices.IndexFunc(o.Checks, func(c CopyCheck) bool { return c.Name == v1alpha1.CheckVacant })
	switch {
	case !seen || i < 0:
		return "has not said whether its namespace is free for a restore, which an agent of an older version cannot"
	case o.Checks[i].Problem != "":
		return "has no room for a restore: " + o.Checks[i].Problem
	}
	return ""
}

// since is the time in which what a backup lacks was written, by the hub's wall clock.
func (s shelf) since(started metav1.Time) time.Duration { return max(0, s.Now.Sub(started.Time)) }

// loss is what people accept for a restore, and how much of that is lost by now, in seconds.
// No guard stops the old side, so it may write on while they think.
func (s shelf) loss(d *v1alpha1.Dataset, target, name string) (v1alpha1.LossEstimate, int64) {
	b, why := s.choose(d, target, name)
	if why != "" {
		return unknown(target + " " + why), unknownLoss
	}
	age := s.since(b.StartedAt)
	return v1alpha1.LossEstimate{Possible: true, Seconds: ceil(age + s.Config.Answer), Message: fmt.Sprintf(
		"dataset %s: %s restores backup %s of %s, and lacks what is written after that until %s is proven stopped; the bound is kept if that takes no longer than %v, else the run asks again",
		key(d), target, b.Name, b.StartedAt.UTC().Format(time.RFC3339), d.Status.Primary, s.Config.Answer)}, ceil(age)
}

// lost bounds what the committed backup lacks, when the old primary is proven stopped now.
func (s shelf) lost(d *v1alpha1.Dataset) v1alpha1.LossEstimate {
	r := d.Status.Restoring()
	if r == nil {
		return unknown("no backup is committed for this epoch")
	}
	return v1alpha1.LossEstimate{Possible: true, Seconds: ceil(s.since(r.StartedAt))}
}

// commitBackup chooses the backup with which target is going to begin the next epoch of d. A
// leader that repeats a lost write may find that target reaches the store no longer; the driver
// then waits for it.
func (j *journal) commitBackup(d *v1alpha1.Dataset, target string) {
	name, s := j.of.was.Run.Spec.Backup, j.of.backups()
	b, why := s.choose(d, target, name)
	if why != "" {
		all := s.good(j.of.was.App)
		i := slices.IndexFunc(all, func(b shelved) bool { return b.Name == name || name == "" && !abandoned(d, b.Backup) })
		if i < 0 {
			return
		}
		b = all[i]
	}
	d.Status.Restored = &v1alpha1.RestoredBackup{Name: b.Name, Cluster: b.Cluster, StartedAt: b.StartedAt, Epoch: d.Status.Epoch + 1}
	j.note(NoteDecision, key(d).String(), fmt.Sprintf("epoch %d begins with backup %s of %s in store %s, which has passed its check in %s",
		d.Status.Epoch+1, b.Name, b.StartedAt.UTC().Format(time.RFC3339), b.Store, b.CheckedIn), 0)
}

// parameters tell the coming primary of d what to restore; nil where nothing is.
func (s shelf) parameters(d *v1alpha1.Dataset) map[string]string {
	r := d.Status.Restoring()
	if r == nil {
		return nil
	}
	parameters := map[string]string{v1alpha1.ParameterBackup: r.Name}
	for old, class := range s.StorageClasses[d.Status.Primary].Changes(s.StorageClasses[r.Cluster]) {
		parameters[v1alpha1.ParameterClass+old] = class
	}
	return parameters
}

// restored are the datasets that a restore takes over, wherever their primary is.
func (c course) restored() []*v1alpha1.Dataset {
	return slices.DeleteFunc(slices.Clone(c.was.Datasets), func(d *v1alpha1.Dataset) bool {
		done := slices.ContainsFunc(c.was.Run.Status.Datasets, func(rd v1alpha1.RunDataset) bool { return rd.Name == d.Name && rd.Epoch <= d.Status.Epoch })
		return !c.traits(d).FromBackup || d.Status.Phase != v1alpha1.DatasetSteady || done
	})
}

// restoreTarget is the cluster that a restore names, which may be the primary's. It always
// needs another person's word.
func (c course) restoreTarget(moving []*v1alpha1.Dataset) (Target, string) {
	spec := c.was.Run.Spec
	t, why := Target{Cluster: spec.To.Cluster, NeedsApproval: "a restore gives up what was written after its backup"}, ""
	for _, d := range moving {
		switch class := c.det.Classes[t.Cluster]; {
		case class != Healthy:
			why = "is " + orUnknown(class)
		case member(d, t.Cluster) == nil:
			why = "is no member of dataset " + key(d).String()
		default:
			why = c.backups().unfit(d, t.Cluster, spec.Backup)
		}
		if why != "" {
			return Target{}, fmt.Sprintf("target %s %s. The run waits, and nothing is changed", t.Cluster, why)
		}
		t.Loss, t.soFar = c.backups().loss(d, t.Cluster, spec.Backup)
	}
	return t, ""
}

// checks are the preflight's word about an application's policies.
func (s shelf) checks(app *v1alpha1.Application) (all []v1alpha1.PreflightCheck) {
	for _, p := range s.indexed().policies[key(app)] {
		age, stores := check("BackupAge", "policy "+p.Name), check("BackupStores", "policy "+p.Name)
		if last := p.Status.LastGood; last == nil {
			fail(&age, "no backup outside the application's center has passed its check: see tripodctl backups "+key(app).String())
		} else if age.Message = "the newest good backup is of " + last.UTC().Format(time.RFC3339); s.since(*last) > p.Spec.MaxAge() {
			fail(&age, fmt.Sprintf("%s, more than %v ago: see tripodctl backups %s", age.Message, p.Spec.MaxAge(), key(app)))
		}
		if c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionStored); c != nil && c.Status != metav1.ConditionTrue {
			stores.Result, stores.Message = v1alpha1.PreflightWarning, c.Message
		}
		all = append(all, age, stores)
	}
	return all
}

// restoreReadiness says why an application that moves by restore is not Ready: at best because
// its move needs people.
func restoreReadiness(checks []v1alpha1.PreflightCheck, d *v1alpha1.Dataset) (reason, message string) {
	var faults []string
	for _, m := range d.Spec.Members {
		i := slices.IndexFunc(checks, func(c v1alpha1.PreflightCheck) bool {
			return c.Target == m.Cluster && c.Result == v1alpha1.PreflightFailed
		})
		switch {
		case m.Cluster == d.Status.Primary:
		case i < 0:
			return ReasonApproval, m.Cluster + " could restore a good backup, after an approval that accepts the loss"
		default:
			faults = append(faults, fmt.Sprintf("%s %s: %s", m.Cluster, checks[i].Check, checks[i].Message))
		}
	}
	return "NoTargetReady", cmp.Or(strings.Join(faults, "; "), "the dataset has no other member")
}

// protects says whether a dataset has a young backup that would outlast its primary's center.
func (s shelf) protects(d *v1alpha1.Dataset, app *v1alpha1.Application) (bool, string, string) {
	var policies []*v1alpha1.BackupPolicy
	if app != nil {
		policies = s.indexed().policies[key(app)]
	}
	if len(policies) == 0 {
		return false, "NoBackupPolicy", "it has no copy but backups, and no BackupPolicy names its application: create one"
	}
	if slices.ContainsFunc(policies, func(p *v1alpha1.BackupPolicy) bool { return s.within(p, p.Spec.MaxAge()) }) {
		return true, "BackedUp", "a good backup outside the primary's center is as young as its policy wants"
	}
	return false, "NoFreshBackup", "no good backup outside the primary's center is as young as its policy wants: see tripodctl backups " + key(app).String()
}

func (s shelf) within(p *v1alpha1.BackupPolicy, age time.Duration) bool {
	return p.Status.LastGood != nil && s.since(*p.Status.LastGood) <= age
}
