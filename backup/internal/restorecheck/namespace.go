package restorecheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	psa "k8s.io/pod-security-admission/api"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/backup/internal/inventory"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive/restore"
)

// A check has its own namespace, so it uses none of the application's quota, and none of the application's NetworkPolicies applies to it.
const (
	namePrefix = "tripod-restore-"
	// labelCheck marks the temporary namespace of a scheduled restore check, and repeats its name.
	labelCheck = "tripod.dev/restore-check"
	// restoreName is the name of the restore in that namespace.
	restoreName = "check"
)

// errTerminating makes the sweep come back.
var errTerminating = errors.New("the pod of a restore check is still terminating")

func isCheckNamespace(n *corev1.Namespace) bool {
	return strings.HasPrefix(n.Name, namePrefix) && n.Labels[labelCheck] == n.Name && n.Labels[v1alpha1.LabelHubNamespace] == ""
}

// drive creates what a committed check lacks in its cluster, and returns its state.
func (c *Controller) drive(ctx context.Context, policy *v1alpha1.BackupPolicy, dataset *v1alpha1.Dataset, check v1alpha1.RestoreCheck) (restore.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	cluster, err := c.config.Connect(check.Cluster)
	if err != nil {
		return restore.Status{}, err
	}
	records, err := cluster.Restores(ctx, check.Name)
	if err != nil {
		return restore.Status{}, err
	}
	if len(records) > 0 {
		status, err := cluster.Observe(ctx, records[0])
		if err == nil && status.Downloaded && status.Phase != restore.PhaseSucceeded && status.Phase != restore.PhaseFailed {
			err = cluster.EndDownload(ctx, records[0])
		}
		if err != nil || status.Phase != restore.PhaseIncomplete {
			return status, err
		}
	}
	plan, err := c.plan(ctx, cluster, policy, dataset, check)
	if err == nil {
		err = ensureNamespace(ctx, cluster, check.Name)
	}
	if err == nil {
		_, err = cluster.Start(ctx, plan)
	}
	return restore.Status{Message: "starting the pod"}, err
}

func (c *Controller) plan(ctx context.Context, cluster restore.Cluster, policy *v1alpha1.BackupPolicy, dataset *v1alpha1.Dataset,
	check v1alpha1.RestoreCheck) (*restore.Plan, error) {
	var namespace corev1.Namespace
	fleet, err := c.clusters(ctx)
	if err = errors.Join(err, c.config.Hub.Get(ctx, client.ObjectKey{Name: policy.Namespace}, &namespace)); err != nil {
		return nil, err
	}
	// A team's policy must not read the Secrets of a namespace that merely has the same name.
	connect := func(name string) (restore.Cluster, error) { return c.connectOptedIn(ctx, name, &namespace) }
	plan := &restore.Plan{Namespace: check.Name, Name: restoreName, Check: &restore.Check{Spec: policy.Spec.Check, Timeout: policy.Spec.Timeout()}}
	if dataset.Member(cluster.Name) != nil || policy.Spec.Check.Secret != "" || len(policy.Spec.Check.ImagePullSecrets) > 0 {
		if _, err := connect(cluster.Name); err != nil {
			return nil, err
		}
		if err := readCheckSecrets(ctx, cluster, policy.Namespace, plan.Check); err != nil {
			return nil, err
		}
	}
	plan.Original, err = restore.FindOriginal(ctx, dataset, cluster, connect, func(name string) v1alpha1.StorageClasses {
		return cmp.Or(fleet(name), &v1alpha1.Cluster{}).Spec.StorageClasses
	})
	if err != nil {
		return nil, err
	}
	if plan.Job, err = restore.ReadJob(ctx, c.config.Hub, policy, dataset, check.Store); err != nil {
		return nil, err
	}
	plan.Job.Target.Time, plan.StoreNetworks = check.Target.Time, policy.Spec.Continuous.EgressCIDRs
	class, err := ensureScratchClass(ctx, cluster, plan.Original.StorageClass)
	if class != "" {
		plan.Claim = &restore.Claim{StorageClass: class, Size: plan.Original.VolumeSize(restore.LargestBackup(restore.CatalogOf(policy, check.Dataset, check.Store)))}
	}
	return plan, err
}

// connectOptedIn fails unless the cluster lets the hub manage the namespace.
func (c *Controller) connectOptedIn(ctx context.Context, name string, inHub *corev1.Namespace) (restore.Cluster, error) {
	var namespace corev1.Namespace
	cluster, err := c.config.Connect(name)
	if err == nil {
		err = cluster.Get(ctx, client.ObjectKey{Name: inHub.Name}, &namespace)
	}
	if err != nil {
		return cluster, fmt.Errorf("cannot read namespace %s in cluster %s: %w", inHub.Name, name, err)
	}
	if ours := (v1alpha1.HubNamespace{Name: inHub.Name, UID: inHub.UID}); !ours.Has(namespace.Labels) {
		return cluster, fmt.Errorf("in cluster %s, %s", name, ours.Refusal(namespace.Labels))
	}
	return cluster, nil
}

func readCheckSecrets(ctx context.Context, cluster restore.Cluster, namespace string, check *restore.Check) (err error) {
	read := func(name string) (secret corev1.Secret) {
		if failure := cluster.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, &secret); failure != nil {
			err = fmt.Errorf("cannot read a Secret of spec.check in cluster %s: %w", cluster.Name, failure)
		}
		return secret
	}
	if check.Spec.Secret != "" {
		check.Environment = read(check.Spec.Secret).Data
	}
	for _, name := range check.Spec.ImagePullSecrets {
		check.PullSecrets = append(check.PullSecrets, read(name))
	}
	return err
}

// ensureScratchClass returns a class that provides only new volumes, and deletes them (decision 0069). If the original's class
// and the default class cannot provision volumes, it returns "", and the check uses an emptyDir.
func ensureScratchClass(ctx context.Context, cluster restore.Cluster, original string) (string, error) {
	var classes storagev1.StorageClassList
	if err := cluster.List(ctx, &classes); err != nil {
		return "", fmt.Errorf("cannot list the StorageClasses in cluster %s: %w", cluster.Name, err)
	}
	scratch := cmp.Or(inventory.ScratchClass(inventory.FindClass(classes.Items, original)), inventory.ScratchClass(inventory.FindClass(classes.Items, "")))
	if scratch == nil {
		return "", nil
	}
	if inventory.FindClass(classes.Items, scratch.Name) == nil {
		if err := cluster.Create(ctx, scratch); client.IgnoreAlreadyExists(err) != nil {
			return "", fmt.Errorf("cannot create StorageClass %s in cluster %s, whose agent needs the feature backups: %w", scratch.Name, cluster.Name, err)
		}
	}
	return scratch.Name, nil
}

func ensureNamespace(ctx context.Context, cluster restore.Cluster, name string) error {
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name,
		Labels: map[string]string{labelCheck: name, psa.EnforceLevelLabel: string(psa.LevelRestricted)}}}
	err := cluster.Create(ctx, namespace)
	if apierrors.IsAlreadyExists(err) {
		namespace = &corev1.Namespace{}
		if err = cluster.Get(ctx, client.ObjectKey{Name: name}, namespace); err == nil && !isCheckNamespace(namespace) {
			err = restore.ErrNameTaken
		}
	}
	if err != nil {
		return fmt.Errorf("cannot create namespace %s in cluster %s: %w", name, cluster.Name, err)
	}
	return nil
}

// sweepCluster reads the policies after the namespaces, because a namespace is created only for a check that was committed before.
func (c *Controller) sweepCluster(ctx context.Context, name string) error {
	cluster, err := c.config.Connect(name)
	if err != nil {
		return err
	}
	var namespaces corev1.NamespaceList
	if err := cluster.List(ctx, &namespaces, client.HasLabels{labelCheck}); err != nil || len(namespaces.Items) == 0 {
		return err
	}
	var policies v1alpha1.BackupPolicyList
	if err := c.config.Hub.List(ctx, &policies); err != nil {
		return err
	}
	wanted := map[string]bool{}
	for i := range policies.Items {
		if check := running(&policies.Items[i].Status); check != nil {
			wanted[check.Name] = true
		}
	}
	for i := range namespaces.Items {
		if namespace := &namespaces.Items[i]; isCheckNamespace(namespace) && !wanted[namespace.Name] && namespace.DeletionTimestamp == nil {
			err = errors.Join(err, deleteNamespace(ctx, cluster, namespace))
		}
	}
	return err
}

// deleteNamespace deletes the pods first. Before Kubernetes 1.33, deleting a namespace can remove its NetworkPolicies while they run.
func deleteNamespace(ctx context.Context, cluster restore.Cluster, namespace *corev1.Namespace) error {
	var pods corev1.PodList
	if err := cluster.List(ctx, &pods, client.InNamespace(namespace.Name), client.HasLabels{restore.LabelOwner}); err != nil {
		return err
	}
	if len(pods.Items) > 0 {
		return cmp.Or(client.IgnoreNotFound(cluster.Delete(ctx, &pods.Items[0])), errTerminating)
	}
	return client.IgnoreNotFound(cluster.Delete(ctx, namespace, client.Preconditions{UID: &namespace.UID}))
}
