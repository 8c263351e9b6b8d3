package archiving

import (
	"cmp"
	"context"
	"net/url"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive"
)

const (
	// refreshInterval is the shortest time between two writes of a status in which only times, sizes and messages change.
	refreshInterval = time.Minute
	// warmUp is how long a new leader waits for the agents' reports.
	warmUp = 5 * time.Second
)

// conditionTypes lists the conditions that this controller owns.
var conditionTypes = []string{v1alpha1.ConditionFresh, v1alpha1.ConditionRestorable, v1alpha1.ConditionBackedUp, v1alpha1.ConditionStored}

// inputs are what a policy's status is computed from.
type inputs struct {
	policy    *v1alpha1.BackupPolicy
	settings  *settings
	databases []database
	// duplicate is set if another policy archives one of the application's Datasets.
	duplicate problem
	// regions has the region of each center.
	regions map[string]string
	now     time.Time
}

// report is a policy with its current status, and the details that only the metrics show. It is immutable.
type report struct {
	policy    *v1alpha1.BackupPolicy
	archives  []assessment
	databases []database
}

func (c *controller) reconcilePolicy(ctx context.Context, name cache.ObjectName) error {
	policy := named[v1alpha1.BackupPolicy](c.policies, name)
	if policy == nil || !policy.IsContinuous() {
		c.settings.Delete(name)
		c.statusWrittenAt.Delete(name)
		c.metrics.reports.Delete(name)
		return nil
	}
	if c.policyQueue.AddAfter(name, pollInterval); time.Since(c.started) < warmUp {
		return nil
	}
	in, err := c.gather(ctx, policy)
	if err != nil {
		return err
	}
	next := evaluate(in)
	c.metrics.reports.Store(name, next)
	writtenAt, _ := c.statusWrittenAt.LoadOrStore(name, time.Time{})
	if !mustWrite(&policy.Status, &next.policy.Status, time.Since(writtenAt.(time.Time))) {
		return nil
	}
	if err := c.WriteStatus(ctx, next.policy.DeepCopy()); err != nil {
		return client.IgnoreNotFound(err)
	}
	c.statusWrittenAt.Store(name, time.Now())
	for _, event := range transitions(&policy.Status, &next.policy.Status) {
		c.recordEvent(ctx, "BackupPolicy", policy, event)
	}
	return nil
}

func (c *controller) gather(ctx context.Context, policy *v1alpha1.BackupPolicy) (in inputs, err error) {
	in = inputs{policy: policy, regions: map[string]string{}, now: time.Now()}
	if err := c.Catalog.WaitSynced(ctx); err != nil {
		return in, err
	}
	for _, cluster := range c.Catalog.Clusters() {
		in.regions[cluster.Spec.Center] = cluster.Spec.Region
	}
	for _, d := range c.datasetsOf(policy) {
		if owner := c.policyOf(d); owner != nil && owner.UID != policy.UID {
			in.duplicate = problemf(reasonDuplicatePolicy, "BackupPolicy %s already archives dataset %s. Add the stores to that policy, and delete this one",
				owner.Name, d.Name)
		} else {
			in.databases = append(in.databases, database{d, c.replicasOf(d)})
		}
	}
	in.settings, err = c.settingsOf(ctx, policy)
	return in, err
}

// evaluate computes the next status. It keeps the fields and conditions of the restore checks.
func evaluate(in inputs) report {
	r := report{policy: in.policy.DeepCopy(), databases: in.databases}
	status := &r.policy.Status
	status.ObservedGeneration, status.Archives = in.policy.Generation, nil
	status.PublicKey = cmp.Or(in.settings.key.Recipient(), status.PublicKey)
	var idle, primaries, standbys, shipping, restoring, backingUp problem
	if len(in.databases) == 0 {
		idle = cmp.Or(in.duplicate, problemf(reasonNoDatabase, "application %s does not exist, or has no Dataset with the driver postgresql, mysql or mariadb. "+
			"Back up other data with a BackupPolicy without spec.continuous", in.policy.Spec.Application))
	}
	for _, d := range in.databases {
		for _, replica := range d.replicas {
			if replica.cluster == d.Status.Primary {
				primaries = cmp.Or(primaries, replica.problem(d.Dataset))
			} else if p := replica.problem(d.Dataset); standbys.reason == "" || standbys.reason == reasonSidecarPending && p.reason != "" {
				standbys = p
			}
		}
		for _, store := range in.policy.Spec.Stores {
			a := assess(in.policy, d, store, in.now)
			r.archives, status.Archives = append(r.archives, a), append(status.Archives, a.Archive)
			shipping, restoring, backingUp = cmp.Or(shipping, a.shipping), cmp.Or(restoring, a.restoring), cmp.Or(backingUp, a.backingUp)
		}
	}
	if primaries.reason == reasonSidecarPending && standbys.reason != "" && standbys.reason != reasonSidecarPending {
		primaries = standbys // That standby may be why the rolling restart does not reach the primary.
	}
	status.Stores, status.LastGood = storeStatuses(in, status.Archives), lastGood(in.databases, status.Archives)
	set := func(conditionType string, found, healthy problem) {
		shown := cmp.Or(found, healthy)
		c := metav1.Condition{Type: conditionType, Status: metav1.ConditionFalse, Reason: shown.reason, Message: shown.message,
			ObservedGeneration: in.policy.Generation, LastTransitionTime: seconds(in.now)}
		if found.reason == "" {
			c.Status = metav1.ConditionTrue
		}
		meta.SetStatusCondition(&status.Conditions, c)
	}
	set(v1alpha1.ConditionFresh, cmp.Or(idle, in.duplicate, in.settings.invalid, primaries, shipping, standbys),
		problemf(reasonArchiving, "every store has all commits that are older than %s", in.policy.Spec.Continuous.MaxLag()))
	set(v1alpha1.ConditionRestorable, cmp.Or(idle, restoring), problem{reasonRestorable, "every store can restore up to its newest commit"})
	set(v1alpha1.ConditionBackedUp, cmp.Or(idle, backingUp), problem{reasonBackedUp, "every store has a base backup"})
	set(v1alpha1.ConditionStored, cmp.Or(idle, in.settings.invalid, regionProblem(in), lockProblem(in, status.Archives)),
		problem{reasonStored, "the stores are in different regions, and lock their objects for as long as the window needs them"})
	return r
}

func storeStatuses(in inputs, archives []v1alpha1.Archive) (stores []v1alpha1.BackupStore) {
	request := in.policy.Annotations[v1alpha1.AnnotationBackupRequest]
	for _, name := range in.policy.Spec.Stores {
		store := *cmp.Or(in.policy.Status.Store(name).DeepCopy(), &v1alpha1.BackupStore{Name: name, Request: request})
		if request != "" && request != store.Request {
			store.Request, store.LastStartedAt = request, new(seconds(in.now))
		}
		for _, parsed := range in.settings.stores {
			if parsed.Name == name {
				store.Center = parsed.Center
			}
		}
		for _, a := range archives {
			if a.Store == name && a.ListedAt != nil {
				store.LockedDays = a.LockedDays
			}
		}
		stores = append(stores, store)
	}
	return stores
}

// lastGood returns the latest time to which every database can be restored from some store, or nil.
func lastGood(databases []database, archives []v1alpha1.Archive) (earliest *metav1.Time) {
	for _, d := range databases {
		var latest *metav1.Time
		for _, a := range archives {
			if n := len(a.Intervals); a.Dataset == d.Name && n > 0 && (latest == nil || latest.Before(&a.Intervals[n-1].To)) {
				latest = new(a.Intervals[n-1].To)
			}
		}
		if latest == nil {
			return nil
		}
		if earliest == nil || latest.Before(earliest) {
			earliest = latest
		}
	}
	return earliest
}

func regionProblem(in inputs) problem {
	regions := sets.New[string]()
	for _, store := range in.settings.stores {
		region, known := in.regions[store.Center]
		if store.Center == "" { // A store outside the fleet is told apart by its host and its S3 region.
			endpoint, _ := url.Parse(store.Endpoint) // ParseStore has validated it.
			region = endpoint.Hostname() + "/" + store.Region
		} else if !known {
			return problemf(reasonUnknownCenter, "no cluster is in center %s. Correct the key %s of Secret %s, or remove it for a store outside the fleet",
				store.Center, archive.KeyCenter, store.Name)
		}
		regions.Insert(region)
	}
	if regions.Len() < 2 {
		return problem{reasonOneRegion, "the loss of one region would destroy every archive. Add a store in another region"}
	}
	return problem{}
}

func lockProblem(in inputs, archives []v1alpha1.Archive) (unknown problem) {
	for _, a := range archives {
		if a.ListedAt == nil {
			unknown = problemf(reasonLockUnknown, "no replica of dataset %s has read store %s yet", a.Dataset, a.Store)
		} else if a.LockedDays < in.settings.lockDays {
			return problemf(reasonLockTooShort, "store %s locks objects for %d days, so its credentials can destroy data that the window needs. "+
				"Give the bucket a default retention of at least %d days in compliance mode, and let the credentials read it", a.Store, a.LockedDays, in.settings.lockDays)
		}
	}
	return unknown
}

// mustWrite limits the writes to the hub's store, because the times of a healthy archive change every few seconds.
func mustWrite(stored, next *v1alpha1.BackupPolicyStatus, sinceWrite time.Duration) bool {
	if sinceWrite >= refreshInterval {
		return !equality.Semantic.DeepEqual(stored, next)
	}
	return !equality.Semantic.DeepEqual(withoutDetails(stored), withoutDetails(next))
}

func withoutDetails(status *v1alpha1.BackupPolicyStatus) *v1alpha1.BackupPolicyStatus {
	status = status.DeepCopy()
	status.LastGood = nil
	for i := range status.Conditions {
		status.Conditions[i].Message = ""
	}
	for i := range status.Archives {
		a := &status.Archives[i]
		a.ListedAt, a.ArchivedThrough, a.RetainedBytes, a.Message = nil, nil, 0, ""
		for j := range a.Intervals {
			a.Intervals[j].To = metav1.Time{}
		}
	}
	return status
}

// transitions returns an Event for each condition with a new reason. The steps of a first rollout have none.
func transitions(before, after *v1alpha1.BackupPolicyStatus) (events []corev1.Event) {
	for _, conditionType := range conditionTypes {
		was, is := meta.FindStatusCondition(before.Conditions, conditionType), meta.FindStatusCondition(after.Conditions, conditionType)
		routine := is.Reason == reasonSidecarPending || is.Reason == reasonLockUnknown || is.Reason == reasonNoBackup && before.LastGood == nil
		repeated := len(events) > 0 && events[0].Reason == is.Reason
		if routine || repeated || was != nil && was.Reason == is.Reason {
			continue
		}
		event := corev1.Event{Type: corev1.EventTypeWarning, Reason: is.Reason, Message: is.Message}
		if is.Status == metav1.ConditionTrue {
			event.Type = corev1.EventTypeNormal
		}
		events = append(events, event)
	}
	return events
}
