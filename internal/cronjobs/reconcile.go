package cronjobs

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/clusterjob"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/cronjobs/plan"
)

// reasonJobWriteFailed means that a cluster has refused to resume or delete a scheduled Job.
const reasonJobWriteFailed = "JobWriteFailed"

// retryUnread is the delay before the hub reads a gated CronJob again that it could not read the first time.
const retryUnread = 10 * time.Second

func (t *term) reconcile(ctx context.Context, k key) error {
	namespace := t.Catalog.Namespace(k.namespace)
	holders, placements := t.watches.locate(k)
	if namespace == nil || namespace.DeletionTimestamp != nil {
		t.export(k, nil)
		return t.handBack(ctx, k, holders)
	}
	history := &v1alpha1.CronJobHistory{ObjectMeta: metav1.ObjectMeta{Namespace: k.namespace, Name: k.historyName()},
		Spec: v1alpha1.CronJobHistorySpec{CronJob: k.cronJob, Application: k.application}}
	if err := t.Client.Get(ctx, client.ObjectKeyFromObject(history), history); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("cannot read the CronJobHistory: %w", err)
	}
	o, err := t.ownerOf(ctx, k, placements, history.Status.Placement)
	if err != nil {
		return err
	}
	names := slices.Concat(holders, o.clusters, history.Status.Clusters)
	for _, job := range history.Status.Jobs {
		names = append(names, job.Cluster)
	}
	observed := t.observeAll(ctx, k, names, namespace)
	result := plan.Decide(plan.Input{Name: k.cronJob, Status: history.Status, Clusters: t.clustersOf(names, o, observed),
		Incarnation: int64(t.Incarnation()), Now: time.Now()})
	if result.Obsolete {
		if len(holders) > 0 {
			t.queue.AddAfter(k, retryUnread)
		}
		return t.deleteHistory(ctx, k, history)
	}
	result.Status.Placement = o.placement
	if err := t.commit(ctx, history, result.Status); err != nil {
		return err
	}
	t.export(k, &history.Status)
	for _, warning := range result.Warnings {
		t.recordEvent(ctx, history, warning)
	}
	t.queue.AddAfter(k, result.RecheckAfter)
	return t.act(ctx, history, result.Actions, observed, o.removeGate)
}

func (t *term) ownerOf(ctx context.Context, k key, placements []string, recorded string) (owner, error) {
	if k.application != "" {
		return t.applicationOwner(ctx, k)
	}
	if len(placements) == 0 && recorded != "" {
		placements = []string{recorded}
	}
	return t.placementOwner(ctx, k.namespace, placements)
}

// observeAll reads the clusters in parallel, and omits those that it cannot read. With a nil namespace it
// does not require their opt-in.
func (t *term) observeAll(ctx context.Context, k key, clusters []string, namespace *corev1.Namespace) map[string]*observation {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var mu sync.Mutex
	var running sync.WaitGroup
	observed := map[string]*observation{}
	for _, cluster := range slices.Compact(slices.Sorted(slices.Values(clusters))) {
		if !isConnected(t.Catalog.Cluster(cluster)) {
			continue
		}
		running.Go(func() {
			o, err := t.observeCluster(ctx, k, cluster, namespace)
			if err != nil {
				t.Log.Debug("cannot read a CronJob in a cluster", "cronJobHistory", k.String(), "cluster", cluster, "error", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			observed[cluster] = o
		})
	}
	running.Wait()
	return observed
}

func (t *term) observeCluster(ctx context.Context, k key, cluster string, namespace *corev1.Namespace) (*observation, error) {
	api, err := t.Clusters.Clientset(cluster)
	if err == nil && namespace != nil {
		err = clusterjob.CheckOptIn(ctx, api, namespace)
	}
	switch {
	case apierrors.IsNotFound(err):
		return &observation{}, nil
	case err != nil:
		return nil, err
	}
	return observe(ctx, api, k)
}

// clustersOf omits the clusters that have left the hub.
func (t *term) clustersOf(names []string, o owner, observed map[string]*observation) (clusters []plan.Cluster) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		registered := t.Catalog.Cluster(name)
		if registered == nil {
			continue
		}
		c := plan.Cluster{Name: name, Eligible: o.isEligible(name), DeclaredLost: isDeclaredLost(registered)}
		if seen := observed[name]; seen != nil {
			c.Reachable, c.CronJob, c.Jobs = true, seen.settings, seen.summary
		}
		clusters = append(clusters, c)
	}
	return clusters
}

// commit fails if another leader has changed the history since it was read.
func (t *term) commit(ctx context.Context, history *v1alpha1.CronJobHistory, status v1alpha1.CronJobHistoryStatus) error {
	if history.ResourceVersion == "" {
		if err := t.Client.Create(ctx, history); err != nil {
			return fmt.Errorf("cannot create the CronJobHistory: %w", err)
		}
	}
	if equality.Semantic.DeepEqual(history.Status, status) {
		return nil
	}
	history.Status = status
	if err := t.WriteStatus(ctx, history); err != nil {
		return fmt.Errorf("cannot write the status of the CronJobHistory: %w", err)
	}
	return nil
}

func (t *term) deleteHistory(ctx context.Context, k key, history *v1alpha1.CronJobHistory) error {
	t.export(k, nil)
	if history.ResourceVersion == "" {
		return nil
	}
	return client.IgnoreNotFound(t.Client.Delete(ctx, history, client.Preconditions{ResourceVersion: &history.ResourceVersion}))
}

func (t *term) act(ctx context.Context, history *v1alpha1.CronJobHistory, actions []plan.Action, observed map[string]*observation, removeGate bool) error {
	var failures []error
	for _, a := range actions {
		err := observed[a.Cluster].perform(ctx, a.Verb, a.Job.UID)
		if err == nil {
			continue
		}
		err = fmt.Errorf("cannot %s Job %s in cluster %s: %w", a.Verb, a.Job.Name, a.Cluster, err)
		if apierrors.IsForbidden(err) || apierrors.IsInvalid(err) {
			t.recordEvent(ctx, history, plan.Warning{Reason: reasonJobWriteFailed, Message: err.Error()})
		}
		failures = append(failures, err)
	}
	for _, o := range observed {
		if removeGate {
			failures = append(failures, o.removeGate(ctx))
		}
	}
	return errors.Join(failures...)
}

// handBack returns an application's CronJob to its clusters after the hub's namespace was deleted. It removes only
// the hub's own gate, and the Jobs that wait behind it, which the hub could not record.
func (t *term) handBack(ctx context.Context, k key, holders []string) error {
	if len(holders) > 0 {
		t.queue.AddAfter(k, retryUnread)
	}
	if k.application == "" {
		return nil // Without its gate, a placed CronJob would run in every cluster.
	}
	var failures []error
	for _, o := range t.observeAll(ctx, k, holders, nil) {
		failures = append(failures, o.removeGate(ctx))
		for _, job := range o.summary {
			if job.Waiting {
				failures = append(failures, o.perform(ctx, plan.Delete, job.UID))
			}
		}
	}
	return errors.Join(failures...)
}

// recordEvent names the Event after its content, so that a retry does not repeat it.
func (t *term) recordEvent(ctx context.Context, history *v1alpha1.CronJobHistory, warning plan.Warning) {
	err := t.Client.Create(ctx, component.NewEvent(fieldManager, "CronJobHistory", history, corev1.Event{
		ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("%s.%.8x", history.Name, sha256.Sum256([]byte(warning.Message)))},
		Type:       corev1.EventTypeWarning, Reason: warning.Reason, Message: warning.Message,
	}))
	if client.IgnoreAlreadyExists(err) != nil {
		t.Log.Debug("cannot record an Event", "cronJobHistory", history.Namespace+"/"+history.Name, "error", err)
	}
}

// export sets a CronJob's metrics, or removes them if status is nil.
func (c *controller) export(k key, status *v1alpha1.CronJobHistoryStatus) {
	if status == nil {
		status = &v1alpha1.CronJobHistoryStatus{}
	}
	onSchedule := meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionOnSchedule)
	for _, reason := range []string{plan.ReasonPreviousJobUnknown, plan.ReasonJobOverdue} {
		if onSchedule != nil && onSchedule.Reason == reason {
			c.waiting.WithLabelValues(k.namespace, k.historyName(), reason).Set(1)
		} else {
			c.waiting.DeleteLabelValues(k.namespace, k.historyName(), reason)
		}
	}
	if status.LastMissReportTime != nil {
		c.lastMissed.WithLabelValues(k.namespace, k.historyName()).Set(float64(status.LastMissReportTime.Unix()))
	} else {
		c.lastMissed.DeleteLabelValues(k.namespace, k.historyName())
	}
}
