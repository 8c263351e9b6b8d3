package access

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/internal/release/releaseorder/analysis"
)

func toRelease(placement types.NamespacedName) permission {
	return onTripod("patch", "placements", placement.Namespace, placement.Name)
}

// requireOrderSupport refuses a feature that an older hub member would ignore.
func requireOrderSupport(c *check, feature string) {
	if supported := c.rules.cfg.SupportsOrders; supported != nil && !supported() {
		c.refuseAlways("%s cannot be used until every hub member supports release orders. `tripodctl hub members` shows their versions", feature)
	}
}

// admitOrder sets an order's usable clusters and its omitted digests.
func admitOrder(ctx context.Context, c *check, old runtime.Object, object *unstructured.Unstructured) error {
	before, _ := decode[v1alpha1.ReleaseOrder](old)
	order, _ := decode[v1alpha1.ReleaseOrder](object)
	const maxApplications = 32
	if order == nil || len(order.Spec.Applications) == 0 || len(order.Spec.Applications) > maxApplications {
		return nil // The schema rejects it with a better message.
	}
	if err := c.rules.cfg.Catalog.WaitSynced(ctx); err != nil {
		return err
	}
	const key = releaseorder.AnnotationUsableClusters
	if before == nil {
		object.SetAnnotations(labels.Merge(order.Annotations, labels.Set{key: usableClustersOfOrder(ctx, c, order)}))
	} else if value, set := before.Annotations[key]; set {
		object.SetAnnotations(labels.Merge(order.Annotations, labels.Set{key: value}))
	}
	return fillDigests(ctx, c, before, order, object)
}

func usableClustersOfOrder(ctx context.Context, c *check, order *v1alpha1.ReleaseOrder) string {
	usable := releaseorder.UsableClusters{}
	for _, namespace := range releaseorder.Namespaces(order) {
		everywhere := &v1alpha1.Placement{ObjectMeta: metav1.ObjectMeta{Namespace: namespace}}
		usable[namespace] = strings.Split(usableClusters(ctx, c, nil, everywhere), ",")
	}
	text, _ := json.Marshal(usable) // It holds only strings.
	return string(text)
}

// fillDigests gives a new order the digests of its revisions, and restores them if an update omits them.
func fillDigests(ctx context.Context, c *check, before, order *v1alpha1.ReleaseOrder, object *unstructured.Unstructured) error {
	entries, _, _ := unstructured.NestedSlice(object.Object, "spec", "applications")
	for i, app := range order.Spec.Applications {
		entry, ok := entries[i].(map[string]any)
		switch key := releaseorder.PlacementOf(order, app); {
		case !ok || app.Digest != "":
		case before != nil && i < len(before.Spec.Applications):
			entry["digest"] = before.Spec.Applications[i].Digest
		case before == nil && c.may(ctx, toRelease(key)):
			p, err := get[v1alpha1.Placement](ctx, c.rules, tripod("placements"), key.Namespace, key.Name)
			if err != nil {
				return err
			}
			if p != nil && p.Status.Release.Revision(app.Revision) != nil {
				entry["digest"] = p.Status.Release.Revision(app.Revision).Digest
			}
		}
	}
	return unstructured.SetNestedSlice(object.Object, entries, "spec", "applications")
}

// checkReleaseOrder requires the permissions for everything that an order makes the hub do.
func checkReleaseOrder(ctx context.Context, c *check, before, order *v1alpha1.ReleaseOrder) error {
	c.strict = true
	if order == nil {
		return nil
	}
	if before != nil {
		checkOrderUpdate(ctx, c, before, order)
		return nil
	}
	requireOrderSupport(c, "a ReleaseOrder")
	if order.Spec.Override != "" {
		for _, namespace := range append(releaseorder.Namespaces(order), order.Namespace) { // It lifts the freezes of all these namespaces.
			c.require(ctx, onTripod(v1alpha1.VerbBreakGlass, "releaseorders", namespace, order.Name), "setting spec.override")
		}
	}
	requirePlacements(ctx, c, order)
	if len(c.refusals) > 0 { // The other refusals and warnings describe the Placements.
		return nil
	}
	for _, app := range order.Spec.Applications {
		if err := checkOrderApplication(ctx, c, order, app); err != nil {
			return err
		}
	}
	return errors.Join(warnAboutFreezes(ctx, c, order), warnAboutDependencies(ctx, c, order))
}

// orderedRevisions returns the revisions of a Placement that unfinished orders will release.
func orderedRevisions(ctx context.Context, c *check, p *v1alpha1.Placement) (numbers []int64, _ error) {
	if podPolicy(p) == nil { // The hub may not even serve ReleaseOrders yet.
		return nil, nil
	}
	orders, err := list[v1alpha1.ReleaseOrder](ctx, c.rules, tripod("releaseorders"))
	for _, order := range orders {
		for _, app := range order.Spec.Applications {
			if key := releaseorder.PlacementOf(order, app); key.Namespace == p.Namespace && key.Name == p.Name && !order.Status.Finished() {
				numbers = append(numbers, app.Revision)
			}
		}
	}
	return numbers, err
}

func requirePlacements(ctx context.Context, c *check, order *v1alpha1.ReleaseOrder) {
	for _, app := range order.Spec.Applications {
		key := releaseorder.PlacementOf(order, app)
		c.require(ctx, toRelease(key), "releasing Placement "+key.String())
	}
}

// checkOrderUpdate lets everybody who may change an order stop it. Only those who may release its Placements can advance it.
func checkOrderUpdate(ctx context.Context, c *check, before, after *v1alpha1.ReleaseOrder) {
	if !reflect.DeepEqual(before.OwnerReferences, after.OwnerReferences) {
		c.require(ctx, onTripod("delete", "releaseorders", before.Namespace, before.Name), "changing the order's owners")
	}
	old, next := before.Spec.Control, after.Spec.Control
	pauses := next.State == v1alpha1.ControlPaused && next.ResumeToken == old.ResumeToken && next.WhenUnavailable == old.WhenUnavailable
	if next != old && !pauses && next.State != v1alpha1.ControlAborted {
		requirePlacements(ctx, c, before)
	}
}

func checkOrderApplication(ctx context.Context, c *check, order *v1alpha1.ReleaseOrder, app v1alpha1.ReleaseApplication) error {
	key := releaseorder.PlacementOf(order, app)
	p, err := get[v1alpha1.Placement](ctx, c.rules, tripod("placements"), key.Namespace, key.Name)
	if err != nil {
		return err
	}
	if refusal := releaseorder.CheckPlacement(order, app, p); refusal != nil {
		c.refuse(refusal.Error())
		return nil
	}
	for _, cluster := range c.rules.cfg.Catalog.Clusters() {
		if refusal := releaseorder.CheckAgent(cluster); refusal != nil && p.Status.Release.AssignedTo(cluster.Name) != 0 {
			c.refuse(refusal.Error())
		}
	}
	err = errors.Join(requireRelease(ctx, c, p, p, app.Revision), checkOrderApprovals(ctx, c, order, app, p))
	for _, job := range jobsOf(order, app) {
		err = errors.Join(err, checkReleaseJob(ctx, c, releaseorder.Task{Order: order, Application: app}, job.name, job.spec))
	}
	return err
}

type namedJob struct {
	name string
	spec *v1alpha1.ReleaseJob
}

// jobsOf returns the Jobs of an application's migrations and checks.
func jobsOf(order *v1alpha1.ReleaseOrder, app v1alpha1.ReleaseApplication) (jobs []namedJob) {
	for _, migration := range app.Migrations {
		jobs = append(jobs, namedJob{"migration " + migration.Name, analysis.MigrationJob(migration)})
	}
	for _, check := range order.Spec.Checks {
		if check.Job != nil && (len(check.Applications) == 0 || slices.Contains(check.Applications, app.Name)) {
			jobs = append(jobs, namedJob{"check " + check.Name, check.Job})
		}
	}
	return jobs
}

// checkReleaseJob treats a Job of an order as if the user created it in the Placement's namespace.
func checkReleaseJob(ctx context.Context, c *check, task releaseorder.Task, name string, spec *v1alpha1.ReleaseJob) error {
	namespace, err := c.rules.namespace(ctx, releaseorder.PlacementOf(task.Order, task.Application).Namespace)
	if err != nil {
		return err
	}
	c.require(ctx, permission{Verb: "create", Group: batchv1.GroupName, Resource: "jobs", Namespace: namespace.Name}, "running the Job of "+name)
	job, err := runtime.DefaultUnstructuredConverter.ToUnstructured(analysis.NewJob(task, name, spec, namespace))
	if err != nil {
		return err
	}
	if err := submitToPolicies(ctx, c, &unstructured.Unstructured{Object: job}); err != nil {
		c.refuse(fmt.Sprintf("the hub's admission policies reject the Job of %s (%v)", name, err))
	}
	return nil
}

// checkOrderApproval applies the rules of checkApproval to the approval of a ReleaseOrder.
func checkOrderApproval(ctx context.Context, c *check, key types.NamespacedName, stage string) error {
	c.strict = true
	order, err := get[v1alpha1.ReleaseOrder](ctx, c.rules, tripod("releaseorders"), key.Namespace, key.Name)
	if order == nil {
		return err
	}
	for _, account := range accountsOpenTo(ctx, c, order.Spec.Requester, order.Spec.Impersonator) {
		c.refuse(fmt.Sprintf("user %q can act as service account %s, which requested ReleaseOrder %s. "+
			"Self-approval is not allowed, so a different user must approve the order", c.user.GetName(), account, key))
	}
	if account, ok := accountOf(c.user); ok && !slices.ContainsFunc(order.Spec.Stages, func(s v1alpha1.ReleaseOrderStage) bool {
		return s.Name == stage && s.Approval != nil && slices.Contains(s.Approval.ServiceAccounts, account)
	}) {
		c.refuse(fmt.Sprintf("service account %s cannot approve stage %s, because the stage does not list it in approval.serviceAccounts. Have a user approve",
			account, stage))
	}
	return nil
}
