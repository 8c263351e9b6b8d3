package restore

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/internal/controller/kinds"
)

// annotationAllowOverwrite also lets a point-in-time restore bind an existing volume, which must be empty.
const annotationAllowOverwrite = "tripod.dev/allow-overwrite"

var (
	// ErrNameTaken means that an object of the restore's name exists, and that the restore has not created it.
	ErrNameTaken = errors.New("the restore has not created it, and does not change it")
	// ErrNoStorageClass means that the claim would never be bound.
	ErrNoStorageClass = errors.New("the restore needs a StorageClass")
	// ErrExistingVolume means that the claim could be bound to a PersistentVolume that already exists.
	ErrExistingVolume = errors.New("the restore's claim could bind an existing volume")
)

// Cluster is the cluster in which restores run.
type Cluster struct {
	Name string
	client.Client
	// Log returns the log of a pod's container.
	Log func(ctx context.Context, pod client.ObjectKey, options corev1.PodLogOptions) ([]byte, error)
}

// Connect does not contact the cluster.
func Connect(name string, config *rest.Config) (Cluster, error) {
	config = rest.CopyConfig(config)
	config.QPS, config.WarningHandlerWithContext = -1, rest.NoWarnings{}
	api, err := kinds.NewClient(config)
	if err != nil {
		return Cluster{}, err
	}
	core, err := coreclient.NewForConfig(config)
	if err != nil {
		return Cluster{}, fmt.Errorf("cannot create a client for cluster %s: %w", name, err)
	}
	return Cluster{Name: name, Client: api, Log: func(ctx context.Context, pod client.ObjectKey, options corev1.PodLogOptions) ([]byte, error) {
		return core.Pods(pod.Namespace).GetLogs(pod.Name, &options).DoRaw(ctx)
	}}, nil
}

// Restores lists the restores of a namespace.
func (c Cluster) Restores(ctx context.Context, namespace string) (records []Record, _ error) {
	var list corev1.ConfigMapList
	if err := c.List(ctx, &list, client.InNamespace(namespace), client.HasLabels{LabelName}); err != nil {
		return nil, fmt.Errorf("cannot list the restores in cluster %s: %w", c.Name, err)
	}
	for i := range list.Items {
		if r, ok := parseRecord(&list.Items[i]); ok {
			records = append(records, r)
		}
	}
	return records, nil
}

// Preflight changes nothing. It finds what would keep a new restore from starting, such as a quota, and what would make it unsafe.
func (c Cluster) Preflight(ctx context.Context, p *Plan) (warnings []string, _ error) {
	r := p.Record()
	r.UID = "preflight"
	if err := c.Create(ctx, p.pod(r), client.DryRunAll); err != nil {
		return nil, fmt.Errorf("cluster %s refuses the restore's pod: %w", c.Name, err)
	}
	if p.Claim != nil {
		claim := p.claim(r)
		if err := c.Create(ctx, claim, client.DryRunAll); err != nil {
			return nil, fmt.Errorf("cluster %s refuses the restore's claim: %w", c.Name, err)
		}
		if err := c.checkStorage(ctx, claim); err != nil {
			return nil, err
		}
	}
	if r.Purpose != PurposeDatabase {
		return nil, nil
	}
	policies, err := c.policies(ctx, p.Namespace)
	if err != nil {
		return nil, err
	}
	return p.checkPolicies(r, policies)
}

// checkStorage skips what the caller may not read. The pod then still refuses a volume that is not empty.
func (c Cluster) checkStorage(ctx context.Context, claim *corev1.PersistentVolumeClaim) error {
	name := ptr.Deref(claim.Spec.StorageClassName, "")
	if name == "" {
		return fmt.Errorf("%w, and cluster %s has no default. Choose one with --storage-class", ErrNoStorageClass, c.Name)
	}
	var class storagev1.StorageClass
	if err := c.Get(ctx, client.ObjectKey{Name: name}, &class); apierrors.IsNotFound(err) {
		return fmt.Errorf("%w, and cluster %s has none with the name %s. Choose another with --storage-class", ErrNoStorageClass, c.Name, name)
	} else if err != nil && !apierrors.IsForbidden(err) {
		return fmt.Errorf("cannot read StorageClass %s: %w", name, err)
	}
	var volumes corev1.PersistentVolumeList
	if err := c.List(ctx, &volumes); err != nil && !apierrors.IsForbidden(err) {
		return fmt.Errorf("cannot list the PersistentVolumes: %w", err)
	}
	for _, v := range volumes.Items {
		allowed := v.Annotations[annotationAllowOverwrite] == "true" || class.Annotations[annotationAllowOverwrite] == "true"
		if v.Spec.ClaimRef == nil && v.Spec.StorageClassName == name && !allowed {
			return fmt.Errorf("%w. Choose another class with --storage-class, or allow an empty volume: kubectl annotate pv %s %s=true",
				ErrExistingVolume, v.Name, annotationAllowOverwrite)
		}
	}
	return nil
}

// Start creates the objects that a restore lacks. It can be repeated after an interruption, and does nothing once the workload exists.
func (c Cluster) Start(ctx context.Context, p *Plan) (Record, error) {
	stored := p.Record().configMap()
	err := c.Create(ctx, stored)
	if apierrors.IsAlreadyExists(err) {
		stored = &corev1.ConfigMap{}
		err = c.Get(ctx, client.ObjectKey{Namespace: p.Namespace, Name: p.Name}, stored)
	}
	if err != nil {
		return Record{}, fmt.Errorf("cannot create ConfigMap %s in cluster %s: %w", p.Name, c.Name, err)
	}
	r, ok := parseRecord(stored)
	if !ok || r.Archive != p.Job.Archive || r.Purpose != p.Record().Purpose {
		return Record{}, fmt.Errorf("ConfigMap %s exists in cluster %s: %w", p.Name, c.Name, ErrNameTaken)
	}
	if started, err := c.getOwn(ctx, r, r.workload()); started || err != nil {
		return r, err
	}
	for _, object := range p.objects(r) {
		err := c.Create(ctx, object)
		if apierrors.IsAlreadyExists(err) {
			if own, err := c.getOwn(ctx, r, object); err != nil {
				return r, err
			} else if !own {
				return r, fmt.Errorf("%s %s exists in cluster %s: %w", kindOf(object), object.GetName(), c.Name, ErrNameTaken)
			}
		} else if err != nil {
			return r, fmt.Errorf("cannot create %s %s in cluster %s: %w", kindOf(object), object.GetName(), c.Name, err)
		}
	}
	return r, nil
}

// getOwn replaces object with the stored object of its name. It returns false unless that object exists and belongs to the restore.
func (c Cluster) getOwn(ctx context.Context, r Record, object client.Object) (bool, error) {
	key := client.ObjectKeyFromObject(object)
	reflect.ValueOf(object).Elem().SetZero() // Get would keep the labels that the stored object lacks.
	if err := c.Get(ctx, key, object); client.IgnoreNotFound(err) != nil {
		return false, fmt.Errorf("cannot read %s %s in cluster %s: %w", kindOf(object), key.Name, c.Name, err)
	}
	object.SetName(key.Name)
	return r.owns(object), nil
}
