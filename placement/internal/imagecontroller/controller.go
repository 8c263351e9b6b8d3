// Package imagecontroller maintains the status.images of Placements on the leader. It asks the agents of all targets
// about each image, and verifies signatures. Scheduling and rendering read only its committed results.
package imagecontroller

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/record"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/workloop"
	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/placement/catalog"
)

const (
	// workers is high, because they mostly wait for registries.
	workers       = 32
	recordWorkers = 4
	debounce      = 200 * time.Millisecond
)

// These are the reasons of the Events.
const (
	reasonImageApproved = "ImageApproved"
	reasonImageRejected = "ImageRejected"
	reasonImageMissing  = "ImageMissing"
	// reasonAdmittedVersionsTooLarge means that the hub cannot store the last admitted versions of a Placement's workloads.
	reasonAdmittedVersionsTooLarge = "AdmittedVersionsTooLarge"
)

// Config configures Run. All fields are required.
type Config struct {
	Client  client.Writer
	Catalog *catalog.Catalog
	// ClusterConfig reaches a cluster's agent through its tunnel.
	ClusterConfig func(cluster string) *rest.Config
	// WriteStatus fails with a conflict unless the object has the stored resource version.
	WriteStatus func(context.Context, client.Object) error
	Events      record.EventRecorder
	Now         func() time.Time
	Log         *slog.Logger
}

type controller struct {
	Config
	// queue holds the Placements whose images are to be checked, and recordQueue those for recordAdmitted.
	queue, recordQueue *workloop.Queue[types.NamespacedName]
}

// Run checks images until ctx ends. The catalog must be synced.
func Run(ctx context.Context, config Config) error {
	c := &controller{Config: config, queue: workloop.New[types.NamespacedName]("images", workloop.DefaultBackoff),
		recordQueue: workloop.New[types.NamespacedName]("admitted-images", workloop.DefaultBackoff)}
	defer c.Catalog.Subscribe(c.handle)()
	c.enqueue(c.Catalog.Placements()...)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return c.queue.Run(ctx, workers, c.logErrors(c.reconcile)) })
	group.Go(func() error { return c.recordQueue.Run(ctx, recordWorkers, c.logErrors(c.recordAdmitted)) })
	return group.Wait()
}

type reconciler = func(context.Context, types.NamespacedName) error

func (c *controller) logErrors(reconcile reconciler) reconciler {
	return func(ctx context.Context, key types.NamespacedName) error {
		err := reconcile(ctx, key)
		if err != nil && !apierrors.IsConflict(err) && !apierrors.IsAlreadyExists(err) && ctx.Err() == nil {
			c.Log.Warn("cannot record the state of a Placement's images", "placement", key, "error", err)
		}
		return err
	}
}

func (c *controller) handle(e catalog.Event) {
	switch o := e.Object.(type) {
	case *v1alpha1.ImagePolicy:
		c.enqueue(c.Catalog.Placements()...)
	case *catalog.AdmittedRecord:
		c.enqueue(c.Catalog.OwnersOf(o)...)
	case *catalog.StoredRevision:
		c.enqueue(c.Catalog.PlacementsIn(o.Namespace)...)
	case *v1alpha1.Placement:
		before, _ := e.Before.(*v1alpha1.Placement)
		if before == nil || inputsOf(before) != inputsOf(o) || !images.SameApprovals(before.Status.Images, o.Status.Images) {
			c.enqueue(o)
		}
	}
}

// inputsOf changes when a Placement may have other images or targets.
func inputsOf(p *v1alpha1.Placement) string {
	inputs := fmt.Sprint(p.Generation, p.Status.Revision)
	if r := p.Status.Release; r != nil {
		inputs += fmt.Sprint(r.RevisionsInUse(), r.LatestRevision, r.Order)
	}
	return inputs
}

func (c *controller) enqueue(placements ...*v1alpha1.Placement) {
	for _, p := range placements {
		if gate := c.Catalog.ImageGate(p); len(gate.Policies)+len(gate.Status) > 0 || c.Catalog.AdmittedRecord(p).ResourceVersion != "" {
			c.recordQueue.Add(client.ObjectKeyFromObject(p))
			c.queue.AddAfter(client.ObjectKeyFromObject(p), debounce)
		}
	}
}

func (c *controller) reconcile(ctx context.Context, key types.NamespacedName) error {
	p, namespace := c.Catalog.Placement(key), c.Catalog.Namespace(key.Namespace)
	if p == nil || p.DeletionTimestamp != nil {
		return nil
	}
	if namespace == nil {
		return fmt.Errorf("the hub has not loaded namespace %s yet", key.Namespace)
	}
	gate := c.Catalog.ImageGate(p)
	if len(gate.Policies) == 0 {
		return c.write(ctx, p, nil)
	}
	c.queue.AddAfter(key, gate.Policies.Interval())
	c.recordQueue.Add(key)
	inv := collect(c.Catalog, p)
	// An approval that preceded the first record would add digests to running pods. The record's event resumes the check.
	if inv.admitted.ResourceVersion == "" && client.IgnoreAlreadyExists(c.recordAdmitted(ctx, key)) == nil {
		return nil
	}
	regionOf := map[string]string{}
	for _, cluster := range c.Catalog.Clusters() {
		regionOf[cluster.Spec.Center] = cluster.Spec.Region
	}
	observed := observer{c.Config, p, namespace, gate, regionOf}.observeAll(ctx, inv.tracked(gate.Policies))
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		latest := c.Catalog.Placement(key)
		if ctx.Err() != nil || latest == nil || latest.UID != p.UID {
			return nil
		}
		if !equality.Semantic.DeepEqual(gate, c.Catalog.ImageGate(latest)) { // The observations rest on an outdated policy or status.
			c.enqueue(latest)
			return nil
		}
		if latest != inv.p { // A release may have made an image current.
			inv = collect(c.Catalog, latest)
		}
		return c.write(ctx, latest, nextStatus(inv, gate.Policies, observed))
	})
}

func (c *controller) write(ctx context.Context, p *v1alpha1.Placement, next []v1alpha1.PlacementImage) error {
	if equality.Semantic.DeepEqual(p.Status.Images, next) {
		return nil
	}
	updated := p.DeepCopy()
	updated.Status.Images = next
	if err := c.WriteStatus(ctx, updated); err != nil {
		return client.IgnoreNotFound(err)
	}
	for _, s := range next {
		c.recordEvents(p, images.Find(p.Status.Images, s.Image), s)
	}
	return nil
}

func (c *controller) recordEvents(p *v1alpha1.Placement, before, s v1alpha1.PlacementImage) {
	if s.ApprovedDigest != "" && s.ApprovedDigest != before.ApprovedDigest {
		c.Events.Eventf(p, corev1.EventTypeNormal, reasonImageApproved, "image %s is approved with digest %s", s.Image, s.ApprovedDigest)
	}
	if s.Trust == v1alpha1.ImageRejected && s.Message != before.Message {
		c.Events.Eventf(p, corev1.EventTypeWarning, reasonImageRejected, "image %s is not trusted: %s", s.Image, s.Message)
	}
	isMissing := func(t v1alpha1.ImageTargets) bool { return t.State == v1alpha1.ImageMissing }
	if i := slices.IndexFunc(s.Targets, isMissing); i >= 0 && !slices.ContainsFunc(before.Targets, isMissing) {
		c.Events.Eventf(p, corev1.EventTypeWarning, reasonImageMissing, "cluster %s cannot pull image %s: %s",
			s.Targets[i].Clusters[0], s.Image, s.Targets[i].Message)
	}
}
