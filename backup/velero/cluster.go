// Package velero speaks to the Velero of one cluster through Velero's own API objects.
// Every call may be repeated: an object is made if it is missing, and then only read, except
// for the expiration of a Backup.
// Objects that people have made are never changed.
package velero

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strconv"

	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	velerov2 "github.com/vmware-tanzu/velero/pkg/apis/velero/v2alpha1"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/backup"
)

// Namespace is where Velero runs in every cluster.
const Namespace = "velero"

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

// Cluster is one cluster's API, for the kinds that backups and restores need.
type Cluster struct{ client.Client }

// Connect asks the cluster nothing.
func Connect(config *rest.Config) (Cluster, error) {
	scheme := runtime.NewScheme()
	kinds := runtime.NewSchemeBuilder(velerov1.AddToScheme, velerov2.AddToScheme, corev1.AddToScheme, appsv1.AddToScheme,
		batchv1.AddToScheme, networkingv1.AddToScheme)
	if err := kinds.AddToScheme(scheme); err != nil {
		return Cluster{}, fmt.Errorf("cannot register Velero's API kinds: %w", err)
	}
	mapper := meta.NewDefaultRESTMapper(nil)
	for kind := range scheme.AllKnownTypes() {
		scope := meta.RESTScopeNamespace
		if kind.Kind == "Namespace" || kind.Kind == "PersistentVolume" {
			scope = meta.RESTScopeRoot
		}
		mapper.Add(kind, scope)
	}
	config = rest.CopyConfig(config)
	config.QPS, config.Burst = 50, 100
	c, err := client.New(config, client.Options{Scheme: scheme, Mapper: mapper})
	return Cluster{c}, err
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

// Locations are the cluster's stores by name; none where Velero is not installed.
func (c Cluster) Locations(ctx context.Context) (map[string]backup.Location, error) {
	var list velerov1.BackupStorageLocationList
	if err := c.List(ctx, &list, client.InNamespace(Namespace)); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("cannot list Velero's storage locations: %w", err)
	}
	all := map[string]backup.Location{}
	for _, item := range list.Items {
		days, _ := strconv.ParseInt(item.Annotations[AnnotationLockedDays], 10, 32) // anything else locks nothing
		l := backup.Location{Center: item.Labels[backup.LabelCenter], LockedDays: int32(days), LockNote: item.Annotations[AnnotationLockNote],
			ReadOnly: item.Spec.AccessMode == velerov1.BackupStorageLocationAccessModeReadOnly}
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
