// Package velero speaks to the Velero of one cluster through Velero's own API objects.
// Every call may be repeated: an object is made if it is missing, and then only read, except
// for the expiration of a Backup and the cleanup of temporary objects.
// Objects that people have made are never changed.
package velero

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	velerov2 "github.com/vmware-tanzu/velero/pkg/apis/velero/v2alpha1"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	nodev1 "k8s.io/api/node/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/backup/internal/inventory"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Marks on Velero's objects.
const (
	// LabelNamespace on a Backup names the namespace for which a policy has ordered it. No
	// backup is restored for another one.
	LabelNamespace = "tripod.dev/backup-of"
	// AnnotationLockedDays on a BackupStorageLocation is the default retention of its bucket in
	// COMPLIANCE mode. The agent writes it where it can ask the store; elsewhere a person may.
	AnnotationLockedDays = "tripod.dev/locked-days"
	// AnnotationLockNote says what the store has answered, or why it was not asked.
	AnnotationLockNote = "tripod.dev/lock-note"
)

// AnnotationAllowOverwrite on a PersistentVolume allows a restore to write to it, although it is not new.
const AnnotationAllowOverwrite = inventory.AnnotationAllowOverwrite

// Cluster is one cluster's API, for the kinds that backups and restores need.
type Cluster struct {
	client.Client
	discovery inventory.Discoverer
	metadata  metadata.Interface
	// namespace is Velero's, and is empty until locate has run. All copies of a Cluster share the cache.
	namespace string
	cache     *atomic.Pointer[cachedNamespace]
}

// clusterScoped are the kinds without a namespace that this package uses.
var clusterScoped = []string{"ClusterRole", "ClusterRoleBinding", "IngressClass", "Namespace", "PersistentVolume", "PriorityClass", "RuntimeClass",
	"StorageClass"}

// Connect asks the cluster nothing.
func Connect(config *rest.Config) (c Cluster, _ error) {
	scheme := runtime.NewScheme()
	kinds := runtime.NewSchemeBuilder(velerov1.AddToScheme, velerov2.AddToScheme, corev1.AddToScheme, appsv1.AddToScheme,
		batchv1.AddToScheme, networkingv1.AddToScheme, nodev1.AddToScheme, rbacv1.AddToScheme, schedulingv1.AddToScheme, storagev1.AddToScheme)
	if err := kinds.AddToScheme(scheme); err != nil {
		return Cluster{}, fmt.Errorf("cannot register Velero's API kinds: %w", err)
	}
	mapper := meta.NewDefaultRESTMapper(nil)
	mapper.Add(inventory.SnapshotClassKind, meta.RESTScopeRoot)
	for kind := range scheme.AllKnownTypes() {
		scope := meta.RESTScopeNamespace
		if slices.Contains(clusterScoped, kind.Kind) {
			scope = meta.RESTScopeRoot
		}
		mapper.Add(kind, scope)
	}
	config = rest.CopyConfig(config)
	config.QPS, config.Burst = 50, 100
	// An inventory lists every custom resource, and limits its own concurrency. Discovery takes no context.
	bulk := rest.CopyConfig(config)
	bulk.QPS, bulk.Timeout = -1, 10*time.Second
	var errs [3]error
	c.cache = &atomic.Pointer[cachedNamespace]{}
	c.Client, errs[0] = client.New(config, client.Options{Scheme: scheme, Mapper: mapper})
	c.discovery, errs[1] = discovery.NewDiscoveryClientForConfig(bulk)
	c.metadata, errs[2] = metadata.NewForConfig(bulk)
	return c, cmp.Or(errs[:]...)
}

func (c Cluster) reader() inventory.Cluster {
	return inventory.Cluster{Reader: c.Client, Discovery: c.discovery, Metadata: c.metadata, VeleroNamespace: c.namespace}
}

// Problems says for each dependency of a namespace's backups why this cluster does not provide it, or "" if it does.
func (c Cluster) Problems(ctx context.Context, namespace string, dependencies []v1alpha1.BackupDependency) ([]string, error) {
	if err := c.locate(ctx); err != nil {
		return nil, err
	}
	return c.reader().Problems(ctx, namespace, dependencies)
}

// Ensure returns the object of wanted's name as the cluster has it, after creating it if it is missing.
func Ensure[T any, P interface {
	*T
	client.Object
}](ctx context.Context, c Cluster, wanted P) (P, error) {
	found := P(new(T))
	err := c.Get(ctx, client.ObjectKeyFromObject(wanted), found)
	if apierrors.IsNotFound(err) {
		return wanted, c.Create(ctx, wanted)
	}
	return found, err
}

type fields = map[string]any

// ensureSettings stores rules in the ConfigMap format of Velero's resource policies and resource modifiers.
func ensureSettings(ctx context.Context, c Cluster, object metav1.ObjectMeta, section string, rules any) (*corev1.TypedLocalObjectReference, error) {
	text, err := json.Marshal(fields{"version": "v1", section: rules})
	if err == nil {
		_, err = Ensure(ctx, c, &corev1.ConfigMap{ObjectMeta: object, Data: map[string]string{"rules": string(text)}})
	}
	if client.IgnoreAlreadyExists(err) != nil {
		return nil, fmt.Errorf("cannot create ConfigMap %s/%s with settings for Velero: %w", object.Namespace, object.Name, err)
	}
	return &corev1.TypedLocalObjectReference{Kind: "ConfigMap", Name: object.Name}, nil
}

// Locations are the cluster's stores by name; none where Velero is not installed.
func (c Cluster) Locations(ctx context.Context) (map[string]backup.Location, error) {
	if err := c.locate(ctx); err != nil {
		return nil, err
	}
	var list velerov1.BackupStorageLocationList
	if err := c.List(ctx, &list, client.InNamespace(c.namespace)); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("cannot list Velero's storage locations: %w", err)
	}
	all := map[string]backup.Location{}
	for _, item := range list.Items {
		days, _ := strconv.ParseInt(item.Annotations[AnnotationLockedDays], 10, 32) // anything else locks nothing
		l := backup.Location{Center: item.Labels[backup.LabelCenter], LockedDays: int32(days), LockNote: item.Annotations[AnnotationLockNote],
			Namespace: item.Namespace, ReadOnly: item.Spec.AccessMode == velerov1.BackupStorageLocationAccessModeReadOnly}
		l.LocksRenewedAt, _ = time.Parse(time.RFC3339, item.Annotations[backup.AnnotationLocksRenewedAt]) // an invalid time renews nothing
		if item.Status.Phase != velerov1.BackupStorageLocationPhaseAvailable {
			l.Fault = cmp.Or(steady(item.Status.Message), "Velero has not validated the BackupStorageLocation yet")
		}
		all[item.Name] = l
	}
	return all, nil
}

// requestIDs differ in every answer of a store.
var requestIDs = regexp.MustCompile(`(RequestID|HostID): [^,]*, |\S+:\d+->`)

// steady leaves out of an error of Velero's what would make each repetition a new message.
func steady(message string) string { return requestIDs.ReplaceAllString(message, "") }
