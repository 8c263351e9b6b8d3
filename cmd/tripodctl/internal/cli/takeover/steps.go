package takeover

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Steps try everything on the standbys before they touch the database.
func (t *Takeover) Steps() *procedure.Steps {
	if t.rollingBack {
		return t.rollback.rollbackSteps()
	}
	s := &procedure.Steps{}
	if t.primary == "" {
		t.addDatabaseSteps(s)
	} else {
		s.Note("Database %s is already protected, with its primary in cluster %s. The database will not be restarted.", t.Set, t.primary)
	}
	t.addClientSteps(s)
	if !t.layout.isMySQL() && (t.primary == "" || t.primary == t.Cluster) {
		s.Add(t.verifyArchiving, "if WAL archiving is on, check that it still works")
	}
	for _, note := range t.notes {
		s.Note("%s", note)
	}
	if t.FinalSteps != nil {
		t.FinalSteps(s)
	}
	return s
}

func (t *execution) addDatabaseSteps(s *procedure.Steps) {
	t.addRestrictionSteps(s)
	s.Add(t.optIn, "label namespace %s in %s, so that the hub may manage objects in it", t.Set.Namespace, strings.Join(t.all(), ", "))
	t.addCleanupSteps(s)
	t.addLoadBalancerStep(s)
	if len(t.objects) > 0 {
		var names []string
		for _, o := range t.objects {
			names = append(names, o.GetKind()+" "+o.GetName())
		}
		s.Add(t.create, "create these objects in the hub (-o yaml prints them): %s", strings.Join(names, ", "))
	}
	s.Add(t.awaitStandbys, "wait until the standby pods in %s run tripod-guard, Tripod's supervisor process for the database", strings.Join(t.To, " and "))
	s.Add(t.handOver, "replace StatefulSet %s in %s with a version that the hub manages, keeping its pod and its volume", t.Set.Name, t.Cluster)
	s.Add(t.restart, "restart pod %s under Tripod's supervisor process (tripod-guard), which adds Tripod's database roles and renames the data directory. "+
		"Clients must reconnect. If the database does not start, the command rolls back", t.pod().Name)
}

func (t *execution) create(ctx context.Context) error { return t.createAll(ctx, t.objects) }

// createAll leaves what is there: the passwords of an earlier attempt may be in use.
func (t *execution) createAll(ctx context.Context, objects []*unstructured.Unstructured) error {
	for _, o := range objects {
		if err := t.createOnce(ctx, o); err != nil {
			return fmt.Errorf("cannot create %s %s in the hub: %w", o.GetKind(), o.GetName(), err)
		}
	}
	return nil
}

// createOnce retries while the hub refuses, because the hub sees the opt-in of a namespace after a short delay.
func (t *execution) createOnce(ctx context.Context, o client.Object) error {
	if err := t.hub.Get(ctx, client.ObjectKeyFromObject(o), o); !apierrors.IsNotFound(err) {
		return err
	}
	return retry.OnError(wait.Backoff{Steps: 40, Duration: 500 * time.Millisecond}, apierrors.IsForbidden, func() error {
		return client.IgnoreAlreadyExists(t.hub.Create(ctx, o))
	})
}

// optIn is the first step, because the hub rejects a Dataset in a namespace that has not opted in.
func (t *execution) optIn(ctx context.Context) error {
	ours := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: t.Set.Namespace}}
	if err := t.createOnce(ctx, ours); err != nil {
		return err
	}
	for cluster, api := range t.clusters {
		theirs := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: ours.Name}}
		err := api.Get(ctx, client.ObjectKeyFromObject(theirs), theirs)
		if err == nil && !(v1alpha1.HubNamespace{Name: ours.Name, UID: ours.UID}).Has(theirs.Labels) {
			err = procedure.Edit(ctx, api, theirs, func() error {
				metav1.SetMetaDataLabel(&theirs.ObjectMeta, v1alpha1.LabelHubNamespace, string(ours.UID))
				return nil
			})
		}
		if client.IgnoreNotFound(err) != nil { // the agent makes a namespace that is missing
			return fmt.Errorf("cannot label the namespace in cluster %s: %w", cluster, err)
		}
	}
	return nil
}

// awaitMembers returns when the Dataset's copies in the clusters are as met wants them.
func (t *execution) awaitMembers(ctx context.Context, clusters []string, what string, met func(*v1alpha1.Dataset, v1alpha1.DatasetMemberStatus) bool) error {
	return procedure.Await(ctx, what, func() (bool, error) {
		var d v1alpha1.Dataset
		if err := t.hub.Get(ctx, t.Set, &d); err != nil {
			return false, err
		}
		for _, cluster := range clusters {
			i := slices.IndexFunc(d.Status.Members, func(m v1alpha1.DatasetMemberStatus) bool { return m.Cluster == cluster })
			if i < 0 {
				return false, nil
			}
			if m := d.Status.Members[i]; !met(&d, m) {
				return false, fmt.Errorf("the replica in cluster %s is not ready: %s (see tripodctl explain placement %s)",
					cluster, strings.TrimSpace(fmt.Sprintf("%s %s", m.Message, m.Waits)), t.Set)
			}
		}
		return true, nil
	})
}

// awaitStandbys tests the new pod's image, volume and permissions in clusters where no client depends on it.
func (t *execution) awaitStandbys(ctx context.Context) error {
	if t.sizeKiB == 0 {
		return nil // the restart has begun, and a standby must not hold up its rollback
	}
	err := t.awaitMembers(ctx, t.To, "the standby pods are running", func(_ *v1alpha1.Dataset, m v1alpha1.DatasetMemberStatus) bool {
		return m.Guarded == v1alpha1.Guarded
	})
	if err == nil {
		err = t.checkStandbyVolumes(ctx)
	}
	if err != nil {
		return fmt.Errorf("%w. The database has not been touched. To undo the earlier steps, use --rollback", err)
	}
	return nil
}

// handOver deletes the cluster's own StatefulSet without its pod, and the agent makes the hub's.
// One that the agent adopted would keep the probes, which the template does not name.
func (t *execution) handOver(ctx context.Context) error {
	there := t.clusters[t.Cluster]
	return procedure.Await(ctx, fmt.Sprintf("cluster %s has the new StatefulSet (see tripodctl explain placement %s)", t.Cluster, t.Set), func() (bool, error) {
		for _, name := range []string{t.credentials(), v1alpha1.GuardSecretPrefix + t.Set.Name} {
			if err := there.Get(ctx, client.ObjectKey{Namespace: t.Set.Namespace, Name: name}, &corev1.Secret{}); err != nil {
				return false, err
			}
		}
		var set appsv1.StatefulSet
		if err := there.Get(ctx, t.Set, &set); err != nil || set.DeletionTimestamp != nil {
			return false, err
		}
		if !TookOver(&set) || set.Labels[v1alpha1.LabelManagedBy] != v1alpha1.ManagedByTripod {
			return false, there.Delete(ctx, &set, client.Preconditions{UID: &set.UID}, client.PropagationPolicy(metav1.DeletePropagationOrphan))
		}
		var pod corev1.Pod
		err := there.Get(ctx, t.pod(), &pod)
		return apierrors.IsNotFound(err) || metav1.IsControlledBy(&pod, &set), client.IgnoreNotFound(err)
	})
}

// restart records its failure, for which Run rolls back.
func (t *execution) restart(ctx context.Context) error {
	err := t.stopOriginal(ctx)
	if err == nil {
		err = t.awaitPrimary(ctx)
	}
	t.restartFailure = err
	return err
}

// stopOriginal writes the buffers out first, and asks for a fast shutdown: the signal of a deletion may
// make the server wait for its clients. Without either the restart takes longer, and is as safe.
func (t *execution) stopOriginal(ctx context.Context) error {
	there := t.clusters[t.Cluster]
	return procedure.Await(ctx, "the original pod has stopped", func() (bool, error) {
		var pod corev1.Pod
		if err := there.Get(ctx, t.pod(), &pod); err != nil {
			return true, client.IgnoreNotFound(err)
		}
		if !runsOriginal(&pod) {
			return pod.DeletionTimestamp == nil, nil
		}
		_ = t.originalServer().PrepareShutdown(ctx)
		err := there.Delete(ctx, &pod, client.Preconditions{UID: &pod.UID})
		if err == nil {
			_ = t.originalServer().Stop(ctx)
		}
		return false, err
	})
}

// awaitPrimary explains a timeout with the state of the pod, which a rollback is about to delete.
func (t *execution) awaitPrimary(ctx context.Context) error {
	bounded := ctx
	if t.RestartTimeout > 0 {
		var cancel context.CancelFunc
		bounded, cancel = context.WithTimeout(ctx, t.RestartTimeout)
		defer cancel()
	}
	var problem string
	err := procedure.Await(bounded, "the database runs", func() (bool, error) {
		var d v1alpha1.Dataset
		if err := t.hub.Get(bounded, t.Set, &d); err != nil || d.Status.Phase == v1alpha1.DatasetSteady {
			return true, err
		}
		var pod corev1.Pod
		if err := t.clusters[t.Cluster].Get(bounded, t.pod(), &pod); bounded.Err() == nil {
			problem = startProblem(&d, t.Cluster, &pod, err)
		}
		return false, nil
	})
	if err != nil && problem != "" {
		return fmt.Errorf("%w. Last status: %s", err, problem)
	}
	return err
}

// startProblem says why the guarded pod does not serve the database yet.
func startProblem(d *v1alpha1.Dataset, cluster string, pod *corev1.Pod, noPod error) string {
	if noPod != nil {
		return noPod.Error() + "; see the Events of the StatefulSet"
	}
	for _, status := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		if w := status.State.Waiting; w != nil && w.Reason != "PodInitializing" {
			return strings.TrimSpace(fmt.Sprintf("container %s is waiting (%s) %s", status.Name, w.Reason, w.Message))
		}
	}
	if pod.Status.Phase != corev1.PodRunning {
		return fmt.Sprintf("pod %s is %s; see its Events", pod.Name, pod.Status.Phase)
	}
	for _, m := range d.Status.Members {
		if m.Cluster == cluster {
			return strings.TrimSpace(m.Message + " " + m.Waits)
		}
	}
	return ""
}
