package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	// sightLasts is how long an observation is repeated while this process has changed nothing.
	sightLasts = 3 * time.Second
	lookWithin = 2 * time.Second
)

// sight is the last look at a dataset, and what a call for it waits for.
type sight struct {
	observation driver.Observation
	at, changed time.Time
	waits       string
}

// Observe implements driver.Driver. A replica says that it is empty, which keeps a hub that
// knows no backups from promoting it.
func (d *Driver) Observe(ctx context.Context, set driver.Dataset) driver.Observation {
	s, began := d.update(set, func(*sight) {}), time.Now()
	if began.Sub(s.at) > sightLasts || s.at.Before(s.changed) {
		o := d.look(ctx, set)
		s = d.update(set, func(s *sight) {
			if s.at.Before(began) {
				s.observation, s.at = o, began
			}
		})
	}
	s.observation.Waits = s.waits
	return s.observation
}

func (d *Driver) update(set driver.Dataset, change func(*sight)) sight {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.sights[set.Key()]
	change(&s)
	d.sights[set.Key()] = s
	return s
}

func (d *Driver) lookAgain(set driver.Dataset) {
	d.update(set, func(s *sight) { s.changed = time.Now() })
}

func (d *Driver) tell(set driver.Dataset, waits string) {
	d.update(set, func(s *sight) { s.waits = waits })
}

func (d *Driver) look(ctx context.Context, set driver.Dataset) driver.Observation {
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	o := driver.Observation{Role: driver.RoleNone, State: driver.StateUnknown, GuardKnown: true, Copy: driver.CopyEmpty}
	m, err := d.recall(ctx, set)
	if err != nil {
		o.Message = err.Error()
		return o
	}
	occupied, err := d.occupied(ctx, set.Namespace, m.Used)
	if err != nil {
		o.Message = err.Error()
		return o
	}
	o.Epoch, o.Checks = m.Epoch, []driver.Check{{Name: v1alpha1.CheckVacant, Problem: occupied}}
	switch m.Part {
	case partPrimary:
		o.Role, o.State, o.Copy, o.Position.Text = driver.RolePrimary, driver.StateRunning, driver.CopyWhole, m.Backup
	case partReplica:
		o.Role, o.State, o.Message = driver.RoleReplica, driver.StateStreaming, "this cluster is on standby without a copy of the data. "+
			"A failover to this cluster restores a backup"
	case partFenced:
		o.State = driver.StateFenced
	case partClearing, partRestoring, partStarting:
		// Not Copying: the hub would leave it alone if another cluster took the role meanwhile.
		o.Message = "Velero is restoring backup " + m.Backup
	case partNone:
		o.State = driver.StateStopped
	}
	return o
}

// occupied says why no backup may be restored into the namespace, or is empty. used is true
// where what is in it has been the dataset's.
func (d *Driver) occupied(ctx context.Context, name string, used bool) (string, error) {
	namespace, err := d.namespaceNamed(ctx, name)
	switch {
	case namespace == nil:
		return "", err
	case namespace.DeletionTimestamp != nil:
		return fmt.Sprintf("namespace %s is being deleted", name), nil
	case !optedIn(namespace):
		return notOptedIn(name), nil
	}
	var claims corev1.PersistentVolumeClaimList
	var pods corev1.PodList
	if err := errors.Join(d.cluster.List(ctx, &claims, client.InNamespace(name)),
		d.cluster.List(ctx, &pods, client.InNamespace(name), client.Limit(1))); err != nil {
		return "", fmt.Errorf("cannot list the PersistentVolumeClaims and pods in namespace %s: %w", name, err)
	}
	claims.Items = slices.DeleteFunc(claims.Items, excluded)
	for _, claim := range claims.Items {
		if claim.Labels[v1alpha1.LabelManagedBy] != "" {
			return fmt.Sprintf("PersistentVolumeClaim %s/%s is managed by a Placement, so a backup cannot be restored into it: remove it from the Placement",
				name, claim.Name), nil
		}
	}
	switch {
	case used:
	case len(claims.Items) > 0:
		return fmt.Sprintf("PersistentVolumeClaim %s/%s already exists and does not belong to the dataset: delete it, or restore into another cluster. "+
			"If it replaces a claim that is excluded from the backups, give it the label %s=true", name, claims.Items[0].Name, velerov1.ExcludeFromBackupLabel), nil
	case len(pods.Items) > 0:
		return fmt.Sprintf("namespace %s has pods that do not belong to the dataset: remove them, or restore into another cluster", name), nil
	}
	return "", nil
}

// excluded is true for a claim that is left out of backups. A restore does not replace it, so it stays.
func excluded(claim corev1.PersistentVolumeClaim) bool {
	return claim.Labels[velerov1.ExcludeFromBackupLabel] == "true"
}

// unavailable names a workload that has fewer available replicas than it wants, or is empty.
func (d *Driver) unavailable(ctx context.Context, namespace string) (string, error) {
	var deployments appsv1.DeploymentList
	var sets appsv1.StatefulSetList
	if err := errors.Join(d.cluster.List(ctx, &deployments, client.InNamespace(namespace)),
		d.cluster.List(ctx, &sets, client.InNamespace(namespace))); err != nil {
		return "", fmt.Errorf("cannot list the workloads: %w", err)
	}
	for _, w := range deployments.Items {
		if w.Status.ObservedGeneration < w.Generation || w.Status.AvailableReplicas < *w.Spec.Replicas {
			message := fmt.Sprintf("Deployment %s has %d of %d replicas available", w.Name, w.Status.AvailableReplicas, *w.Spec.Replicas)
			for _, c := range w.Status.Conditions {
				if c.Type == appsv1.DeploymentReplicaFailure && c.Status == corev1.ConditionTrue {
					message += " (" + c.Message + ")"
				}
			}
			return message, nil
		}
	}
	for _, w := range sets.Items {
		if w.Status.ObservedGeneration < w.Generation || w.Status.AvailableReplicas < *w.Spec.Replicas {
			return fmt.Sprintf("StatefulSet %s has %d of %d replicas available", w.Name, w.Status.AvailableReplicas, *w.Spec.Replicas), nil
		}
	}
	return "", nil
}
