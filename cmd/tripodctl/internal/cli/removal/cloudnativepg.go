package removal

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cnpg"
)

const (
	// annotationRemoving marks the CloudNativePG Clusters of an unfinished removal. The driver needs its state until the Dataset is
	// deleted, so the last steps cannot rely on the Dataset to find the Clusters.
	annotationRemoving = "tripod.dev/removing-protection"
	// parallelSearches limits how many clusters are searched for that annotation at once.
	parallelSearches = 32
)

// cnpgRemoval leaves the Clusters of a dataset to CloudNativePG. It changes neither their specs nor their fences, so it cannot
// restart an instance, delete data or create a primary.
type cnpgRemoval struct {
	db      *database
	key     client.ObjectKey
	connect func(cluster string) (client.Client, error)
}

// cnpgMember is a Cluster with the client for its Kubernetes cluster.
type cnpgMember struct {
	cnpg.Cluster
	api client.Client
}

// cnpgMembers is keyed by the name of the Kubernetes cluster.
type cnpgMembers map[string]cnpgMember

// steps plans the removal of a Dataset that exists.
func (r cnpgRemoval) steps(ctx context.Context) (*Steps, error) {
	db, members := r.db, r.findMarked(ctx)
	for _, member := range db.dataset.Spec.Members {
		if err := r.addMember(ctx, members, member.Cluster); err != nil {
			return nil, fmt.Errorf("protection cannot be removed, because the CloudNativePG Cluster %s in cluster %s %w", r.key, member.Cluster, err)
		}
	}
	apps, err := db.affectedApplications(ctx)
	if err != nil {
		return nil, err
	}
	db.there = members[db.primary].api
	s := &Steps{}
	s.Add(members.mark, "annotate each CloudNativePG Cluster %s with %s, so that this command can resume", r.key, annotationRemoving)
	db.endFailover(s)
	if err := db.pinRoutes(ctx, s, apps); err != nil {
		return nil, err
	}
	db.leaveApplications(s, apps)
	s.Add(db.deleteDataset, "delete Dataset %s; the database is not restarted", r.key)
	members.release(s)
	return s, nil
}

// remainingSteps finishes a removal that was interrupted after it had deleted the Dataset. It is empty if there is none.
func (r cnpgRemoval) remainingSteps(ctx context.Context) *Steps {
	s := &Steps{}
	r.findMarked(ctx).release(s)
	return s
}

func (r cnpgRemoval) read(ctx context.Context, cluster string) (m cnpgMember, err error) {
	ctx, cancel := context.WithTimeout(ctx, otherClusterTimeout)
	defer cancel()
	m.Cluster = cnpg.New(r.key.Namespace, r.key.Name)
	if m.api, err = r.connect(cluster); err == nil {
		err = m.api.Get(ctx, r.key, m.Unstructured)
	}
	return m, err
}

// addMember fails unless a Cluster has the role that the hub assigned, because no agent will promote or fence it after the removal.
// The error continues a sentence whose subject is the Cluster.
func (r cnpgRemoval) addMember(ctx context.Context, members cnpgMembers, cluster string) error {
	m, err := r.read(ctx, cluster)
	isPrimary, writable := cluster == r.db.primary, !m.IsReplica() && !m.IsFenced()
	switch {
	case err != nil && isPrimary:
		return fmt.Errorf("cannot be read: %w", err)
	case apierrors.IsNotFound(err):
		return nil
	case err != nil:
		return fmt.Errorf("cannot be read, and may accept writes: %w. If that cluster is permanently lost, remove it from the Dataset's spec.members", err)
	case isPrimary && !writable:
		return errors.New("should be the primary, but is fenced or is a replica cluster. Run `tripodctl apps` to see why")
	case !isPrimary && writable:
		return errors.New("would remain as a second primary. Wait until the agent has fenced it, or fence it yourself")
	}
	members[cluster] = m
	return nil
}

// findMarked returns the Clusters that an earlier attempt has marked. It skips what it cannot read: that attempt has checked their
// roles, and a later one can still remove their annotations.
func (r cnpgRemoval) findMarked(ctx context.Context) cnpgMembers {
	members := cnpgMembers{}
	var fleet v1alpha1.ClusterList
	if r.db.hub.api.List(ctx, &fleet) != nil {
		return members
	}
	var mu sync.Mutex
	var searches errgroup.Group
	searches.SetLimit(parallelSearches)
	for _, cluster := range fleet.Items {
		searches.Go(func() error {
			if m, err := r.read(ctx, cluster.Name); err == nil && m.GetAnnotations()[annotationRemoving] != "" {
				mu.Lock()
				defer mu.Unlock()
				members[cluster.Name] = m
			}
			return nil
		})
	}
	_ = searches.Wait() // No search returns an error.
	return members
}

func (members cnpgMembers) mark(ctx context.Context) error {
	for cluster, m := range members {
		if err := procedure.Edit(ctx, m.api, m.Unstructured, func() error {
			m.Set("true", "metadata", "annotations", annotationRemoving)
			return nil
		}); err != nil {
			return fmt.Errorf("cluster %s: %w", cluster, err)
		}
	}
	return nil
}

// release adds the steps that follow the deletion of the Dataset, and describes what remains.
func (members cnpgMembers) release(s *Steps) {
	for _, cluster := range slices.Sorted(maps.Keys(members)) {
		m := members[cluster]
		s.Add(func(ctx context.Context) error {
			return procedure.Edit(ctx, m.api, m.Unstructured, func() error {
				m.Remove("metadata", "annotations", cnpg.AnnotationState)
				m.Remove("metadata", "annotations", annotationRemoving)
				return nil
			})
		}, "remove Tripod's annotations from Cluster %s in cluster %s", m.GetName(), cluster)
		switch {
		case m.IsReplica():
			s.Note("The Cluster in %s remains a replica cluster with the source %s. Delete it when you no longer need it.",
				cluster, m.Text("spec", "replica", "source"))
		case m.IsFenced():
			s.Note("WARNING: The Cluster in %s is a former primary, and remains fenced. It may have writes that the primary lacks. "+
				"Removing its annotation cnpg.io/fencedInstances would start a second primary.", cluster)
		default:
			s.Note("The Cluster in %s remains the primary. Check that it has backup settings.", cluster)
		}
	}
	s.Note("All volumes, Secrets and NodePort Services remain. If you sync the Clusters from Git, commit their current spec.replica, " +
		"spec.externalClusters and fencing annotation, because an older manifest can create a second primary.")
}
