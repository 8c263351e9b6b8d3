package removal

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"reflect"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/takeover"
	"tripod.dev/tripod/failover/guard/unguarded"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive/sidecar"
	"tripod.dev/tripod/internal/cnpg"
	"tripod.dev/tripod/internal/guardpod"
)

// database is a dataset on its way to a plain database. No copy can be promoted any more before
// the primary loses its guard, and the plain command starts on the primary's volume alone.
type database struct {
	hub     *Hub
	dataset v1alpha1.Dataset
	primary string
	epoch   int64
	// there is the primary's cluster, with the StatefulSet set. A CloudNativePG dataset has no StatefulSet.
	there client.Client
	set   appsv1.StatefulSet
	// placement is nil for a StatefulSet that users manage directly in the cluster.
	placement *v1alpha1.Placement
	plain     unguarded.Database
}

// Protection lets a dataset's primary go on without Tripod, at the cost of one restart if it runs under a guard.
func (h *Hub) Protection(ctx context.Context, key client.ObjectKey) (*Steps, error) {
	return h.protection(ctx, key, h.cluster)
}

func (h *Hub) protection(ctx context.Context, key client.ObjectKey, connect func(cluster string) (client.Client, error)) (*Steps, error) {
	if err := h.refuseCell(ctx, key); err != nil {
		return nil, err
	}
	db := &database{hub: h}
	operated := cnpgRemoval{db: db, key: key, connect: connect}
	err := db.read(ctx, key)
	if apierrors.IsNotFound(err) {
		if s := operated.remainingSteps(ctx); !s.Empty() {
			return s, nil
		}
		if leftover, _ := takeover.LeftoverPlacement(ctx, h.api, key); leftover != nil {
			s := &Steps{}
			h.handBack(s, key)
			return s, nil
		}
	}
	if err != nil {
		return nil, err
	}
	if db.dataset.Spec.Driver == cnpg.Driver {
		return operated.steps(ctx)
	}
	if db.there, err = connect(db.primary); err != nil {
		return nil, err
	}
	return db.guardedSteps(ctx, key)
}

// guardedSteps plans the removal for a StatefulSet that runs under a guard.
func (db *database) guardedSteps(ctx context.Context, key client.ObjectKey) (*Steps, error) {
	if err := db.readStatefulSet(ctx, key); err != nil {
		return nil, err
	}
	if err := db.askGuard(ctx); err != nil {
		return nil, err
	}
	apps, err := db.affectedApplications(ctx)
	if err != nil {
		return nil, err
	}
	s := &Steps{}
	db.endFailover(s)
	if db.placement != nil {
		s.Add(db.stopStandbys, "scale StatefulSet %s to 0 in the other clusters, by an override in Placement %s", db.set.Name, db.placement.Name)
	} else {
		s.Note("The hub does not manage the standbys' StatefulSets, so scale them to 0 yourself.")
	}
	if err := db.pinRoutes(ctx, s, apps); err != nil {
		return nil, err
	}
	s.Add(db.restartPlain, "restart pod %s as a plain database, and remove the roles, replication slots and files that Tripod added; "+
		"clients must reconnect", db.pod().Name)
	s.Add(db.dropGuard, "remove tripod-guard, which supervised the database, from StatefulSet %s, without another restart", db.set.Name)
	if err := errors.Join(db.removeBudget(ctx, s), db.removePolicies(ctx, s)); err != nil {
		return nil, err
	}
	db.leaveApplications(s, apps)
	s.Add(db.deleteDataset, "delete Dataset %s and the Secrets with the certificates that Tripod issued for its pods", key)
	if db.placement != nil && takeover.IsOwnPlacement(db.placement) {
		db.hub.handBack(s, key)
		s.Note("Deploy the StatefulSet only to cluster %s from now on. In another cluster, it would start on a former standby's volume.", db.primary)
	}
	s.Note("The standbys' volumes contain outdated data. Delete them when you no longer need them.")
	if takeover.TookOver(&db.set) {
		s.Note("The database returns to its original directory, command and configuration files. The Dataset's parameters no longer apply.")
		if db.dataset.Spec.Driver == "postgresql" {
			s.Note("Settings made with ALTER SYSTEM still apply.")
		} else {
			s.Note("The database starts a new binlog, so take a new full backup. Delete .tripod-aside on the volume when you no longer need the old files.")
		}
	}
	s.Note("If you sync the database's manifests from Git to the hub, pause syncing and commit this command's changes to Git. " +
		"The old manifests can no longer start the database.")
	return s, nil
}

func (db *database) read(ctx context.Context, key client.ObjectKey) error {
	d := &db.dataset
	if err := db.hub.api.Get(ctx, key, d); err != nil {
		return fmt.Errorf("%w. Run `kubectl --context hub get dset -A` to list the datasets", err)
	}
	if err := steady(d); err != nil {
		return err
	}
	if archiver := d.Status.Archiver; archiver != nil {
		if archiver.Policy == "" {
			return fmt.Errorf("the replicas of dataset %s still retain WAL or binlogs for a deleted BackupPolicy. Try again shortly, "+
				"and see the Dataset's Events if this lasts", key)
		}
		return fmt.Errorf("dataset %s is archived continuously. First run `kubectl --context hub -n %s delete bpol %s`, which keeps the archive",
			key, key.Namespace, archiver.Policy)
	}
	db.primary, db.epoch = d.Status.Primary, d.Status.Epoch
	retire := fmt.Sprintf("To stop and delete the dataset, annotate it with %s=true and delete it", v1alpha1.AnnotationRetire)
	if !slices.Contains([]string{"postgresql", "mysql", "mariadb", cnpg.Driver}, d.Spec.Driver) {
		return fmt.Errorf("dataset %s uses driver %s, but this command supports only PostgreSQL, CloudNativePG, MySQL and MariaDB datasets. %s",
			key, d.Spec.Driver, retire)
	}
	if d.Member(db.primary) == nil {
		return fmt.Errorf("dataset %s has no primary in spec.members, so its protection cannot be removed. %s", key, retire)
	}
	return nil
}

func (db *database) readStatefulSet(ctx context.Context, key client.ObjectKey) error {
	d := &db.dataset
	key.Name = v1alpha1.StatefulSetOf(d.Name, d.Member(db.primary).Parameters)
	if err := db.there.Get(ctx, key, &db.set); err != nil {
		return fmt.Errorf("cannot read the primary's StatefulSet in cluster %s: %w", db.primary, err)
	}
	if by := db.set.Annotations[v1alpha1.AnnotationPlacement]; by != "" && db.set.Labels[v1alpha1.LabelManagedBy] != "" {
		var p v1alpha1.Placement
		if err := db.hub.api.Get(ctx, client.ObjectKey{Namespace: key.Namespace, Name: path.Base(by)}, &p); err != nil {
			return client.IgnoreNotFound(err)
		}
		db.placement = &p
	}
	return nil
}

// askGuard finds out, before anything is changed, that the pod can be released and restarted.
func (db *database) askGuard(ctx context.Context) error {
	pod := db.pod()
	if guardpod.ContainerWith("run", db.set.Spec.Template.Spec.Containers) == nil {
		if guardVolume(&db.set.Spec.Template.Spec) != nil || len(db.dataset.Spec.Members) > 1 {
			return fmt.Errorf("protection cannot be removed, because StatefulSet %s has no container with the command `tripod-guard run`. "+
				"Make the container run that command directly, without a shell wrapper", db.set.Name)
		}
		return nil // an earlier attempt has come so far
	}
	if db.dataset.Spec.Driver != "postgresql" && !takeover.TookOver(&db.set) {
		return fmt.Errorf("protection cannot be removed, because StatefulSet %s was not taken over by `tripodctl protect`, and has no original container. "+
			"Dump the database, annotate the dataset with %s=true, and delete it", db.set.Name, v1alpha1.AnnotationRetire)
	}
	if err := errors.Join(db.there.Get(ctx, client.ObjectKeyFromObject(pod), pod), db.there.Delete(ctx, db.pod(), client.DryRunAll)); err != nil {
		return err
	}
	c := guardpod.ContainerWith("run", pod.Spec.Containers)
	if c == nil || pod.Labels[appsv1.StatefulSetRevisionLabel] != db.set.Status.UpdateRevision || sidecar.Of(&pod.Spec) != nil {
		return fmt.Errorf("protection cannot be removed, because pod %s does not run its StatefulSet's current template yet. Wait until the rollout ends, "+
			"which `tripodctl apps` shows", pod.Name)
	}
	out, err := procedure.Exec(ctx, db.hub.config, db.primary, client.ObjectKeyFromObject(pod), c.Name, append(releaseCommand(c, db.epoch), "--check"))
	if err != nil {
		return fmt.Errorf("cannot query tripod-guard in the database pod: %w. Check that tripod-guard has the same version as tripodctl", err)
	}
	return json.Unmarshal(out, &db.plain)
}

func (db *database) pod() *corev1.Pod {
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: db.set.Namespace, Name: db.set.Name + "-0"}}
}

func (db *database) unmoved() error {
	if st := db.dataset.Status; st.Epoch != db.epoch {
		return fmt.Errorf("the primary has moved from %s to %s while this command was running", db.primary, st.Primary)
	}
	return steady(&db.dataset)
}

func (db *database) endFailover(s *Steps) {
	s.Add(db.dropStandbys, "remove all replicas except the primary in cluster %s from Dataset %s; failover is no longer possible after this step",
		db.primary, client.ObjectKeyFromObject(&db.dataset))
}

func (db *database) dropStandbys(ctx context.Context) error {
	d := &db.dataset
	if err := procedure.Edit(ctx, db.hub.api, d, func() error {
		d.Spec.Members = slices.DeleteFunc(d.Spec.Members, func(m v1alpha1.DatasetMember) bool { return m.Cluster != db.primary })
		d.Spec.MinimumReplicas = min(d.Spec.MinimumReplicas, 1) // The hub rejects a higher value for a single member.
		return db.unmoved()
	}); err != nil {
		return err
	}
	if err := db.hub.awaitSyncSet(ctx, d); err != nil {
		return err
	}
	return db.unmoved()
}

// stopStandbys removes nothing else from their clusters, because clients there may need the credentials.
func (db *database) stopStandbys(ctx context.Context) error {
	p := db.placement
	return procedure.Edit(ctx, db.hub.api, p, func() error {
		others := sets.New(p.Status.Left...)
		for _, decision := range p.Status.Decisions {
			others.Insert(decision.Cluster)
		}
		stop := v1alpha1.Override{
			Clusters: v1alpha1.ClusterSelector{Names: sets.List(others.Delete(db.primary))},
			Patches: []v1alpha1.OverridePatch{{Kind: "StatefulSet", Name: db.set.Name,
				JSONPatch: []v1alpha1.JSONPatchOperation{{Op: "add", Path: "/spec/replicas", Value: &apiextensionsv1.JSON{Raw: []byte("0")}}}}},
		}
		if claims := db.set.Spec.PersistentVolumeClaimRetentionPolicy; claims != nil && claims.WhenScaled == appsv1.DeletePersistentVolumeClaimRetentionPolicyType {
			stop.Patches[0].JSONPatch = append(stop.Patches[0].JSONPatch, v1alpha1.JSONPatchOperation{
				Op: "add", Path: "/spec/persistentVolumeClaimRetentionPolicy/whenScaled", Value: &apiextensionsv1.JSON{Raw: []byte(`"Retain"`)}})
		}
		// Without names the override would be for every cluster.
		if len(others) > 0 && !slices.ContainsFunc(p.Spec.Overrides, func(o v1alpha1.Override) bool { return reflect.DeepEqual(o, stop) }) {
			p.Spec.Overrides = append(p.Spec.Overrides, stop)
		}
		return nil
	})
}

// editTemplate changes the StatefulSet where users manage it, and waits until the primary's cluster
// has the change. No pod is replaced.
func (db *database) editTemplate(ctx context.Context, change func(*appsv1.StatefulSet) error) error {
	home, set := db.there, db.set.DeepCopy()
	if db.placement != nil {
		home = db.hub.api
	}
	if err := procedure.Edit(ctx, home, set, func() error {
		set.Spec.UpdateStrategy = appsv1.StatefulSetUpdateStrategy{Type: appsv1.OnDeleteStatefulSetStrategyType}
		return change(set)
	}); err != nil {
		return err
	}
	releases := func(s *appsv1.StatefulSet) bool {
		return guardpod.ContainerWith("release", s.Spec.Template.Spec.InitContainers) != nil
	}
	return procedure.AwaitObject(ctx, db.there, &db.set, db.primary+" has the changed StatefulSet (see the Placement's conditions and overrides)",
		func() bool {
			return db.set.Status.ObservedGeneration == db.set.Generation && releases(&db.set) == releases(set) &&
				guardpod.ContainerWith("run", db.set.Spec.Template.Spec.Containers) == nil
		})
}

// unguard gives a database that was taken over its own container back.
func (db *database) unguard(set *appsv1.StatefulSet) error {
	c := guardpod.ContainerWith("run", set.Spec.Template.Spec.Containers)
	if c == nil {
		return nil
	}
	unguard(&set.Spec.Template.Spec, db.epoch, db.plain)
	return takeover.Restore(set, c)
}

func (db *database) dropGuard(ctx context.Context) error {
	return db.editTemplate(ctx, func(set *appsv1.StatefulSet) error {
		dropGuard(&set.Spec.Template.Spec)
		takeover.Forget(set)
		return nil
	})
}

func (db *database) restartPlain(ctx context.Context) error {
	if guardpod.ContainerWith("run", db.set.Spec.Template.Spec.Containers) != nil {
		if err := db.editTemplate(ctx, db.unguard); err != nil {
			return err
		}
	}
	key := client.ObjectKeyFromObject(db.pod())
	return procedure.Await(ctx, fmt.Sprintf("the database is ready (kubectl --context %s -n %s logs %s --all-containers)", db.primary, key.Namespace, key.Name),
		func() (bool, error) {
			var pod corev1.Pod
			if err := db.there.Get(ctx, key, &pod); err != nil || pod.DeletionTimestamp != nil {
				return false, err
			}
			if guardpod.ContainerWith("run", pod.Spec.Containers) != nil {
				return false, db.there.Delete(ctx, &pod, client.Preconditions{UID: &pod.UID})
			}
			return slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
				return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
			}), nil
		})
}

// removeBudget deletes the PodDisruptionBudget that protect has added. Without Tripod, nothing
// would move the pod, and the budget would block every drain of its node.
func (db *database) removeBudget(ctx context.Context, s *Steps) error {
	key := client.ObjectKeyFromObject(&db.set)
	added, err := takeover.BudgetObjects(ctx, db.hub.api, key)
	if len(added) > 0 {
		s.Add(func(ctx context.Context) error { return procedure.DeleteAndAwait(ctx, db.hub.api, added...) },
			"delete PodDisruptionBudget %s, which `tripodctl protect` created", key)
	} else if db.there.Get(ctx, key, &policyv1.PodDisruptionBudget{}) == nil {
		s.Note("PodDisruptionBudget %s is kept and may block node drains from now on. Delete the budget to allow drains.", key)
	}
	return err
}

// removePolicies deletes the NetworkPolicies that admitted the agent and the other clusters.
func (db *database) removePolicies(ctx context.Context, s *Steps) error {
	added, err := takeover.PolicyObjects(ctx, db.hub.api, client.ObjectKeyFromObject(&db.set))
	if len(added) > 0 {
		s.Add(func(ctx context.Context) error { return procedure.DeleteAndAwait(ctx, db.hub.api, added...) },
			"delete the NetworkPolicies that `tripodctl protect` created for pod %s; only your own policies then admit clients", db.pod().Name)
	}
	return err
}

func (db *database) deleteDataset(ctx context.Context) error {
	d := &db.dataset
	if err := procedure.Edit(ctx, db.hub.api, d, func() error {
		metav1.SetMetaDataAnnotation(&d.ObjectMeta, v1alpha1.AnnotationRetire, "true")
		return nil
	}); err != nil {
		return err
	}
	return procedure.DeleteAndAwait(ctx, db.hub.api, d)
}
