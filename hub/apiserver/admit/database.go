package admit

import (
	"context"
	"errors"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/warning"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/apiserver/direct"
)

// databaseCheck refuses deletions that would stop a database, until its Dataset is retired.
// The check holds for the hub's own client, too, which the garbage collector uses.
type databaseCheck struct {
	*admission.Handler
	runs *direct.StoredRuns
}

var _ admission.ValidationInterface = (*databaseCheck)(nil)

func newDatabaseCheck(runs *direct.StoredRuns) *databaseCheck {
	return &databaseCheck{admission.NewHandler(admission.Update, admission.Delete), runs}
}

// Validate implements admission.ValidationInterface.
func (c *databaseCheck) Validate(ctx context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	old, ok := a.GetOldObject().(metav1.Object)
	if !ok || a.GetSubresource() != "" {
		return nil
	}
	var why string
	var err error
	switch resource := a.GetResource().GroupResource(); {
	case a.GetOperation() == admission.Delete:
		why, err = c.keeps(ctx, a, old)
	case resource == v1alpha1.Resource("datasets"):
		why, err = keepsPrimary(a)
	case resource == v1alpha1.Resource("clusters"):
		err = c.warnOfEvacuation(ctx, a)
	}
	switch {
	case err != nil:
		return apierrors.NewInternalError(err)
	case why != "":
		return apierrors.NewForbidden(a.GetResource().GroupResource(), old.GetName(), errors.New(why))
	}
	return nil
}

// keeps says why an object is not deleted, or is empty.
func (c *databaseCheck) keeps(ctx context.Context, a admission.Attributes, old metav1.Object) (string, error) {
	name := old.GetName()
	switch a.GetResource().GroupResource().String() {
	case "datasets.tripod.dev":
		d, err := typedObject[v1alpha1.Dataset](a.GetOldObject())
		if err != nil || !inService(d) {
			return "", err
		}
		return stepsToRetire(d), nil
	case "namespaces":
		return c.objection(ctx, name, stepsToRetire)
	case "clusters.tripod.dev":
		return c.objection(ctx, "", func(d *v1alpha1.Dataset) string { return stepsToLeave(d, name) })
	case "placements.tripod.dev":
		return c.keepsPlacement(ctx, a.GetOldObject())
	case "statefulsets.apps", "services", "secrets":
		return c.objection(ctx, old.GetNamespace(), func(d *v1alpha1.Dataset) string {
			if !d.RunsOn(a.GetKind().Kind, name) {
				return ""
			}
			return stepsToRetire(d)
		})
	case "customresourcedefinitions.apiextensions.k8s.io": // upstream deletes a CRD's objects below admission
		if slices.Contains([]string{"datasets.tripod.dev", "clusters.tripod.dev", "placements.tripod.dev"}, name) {
			return c.objection(ctx, "", stepsToRetire)
		}
	}
	return "", nil
}

// keepsPlacement lets a placement go that leaves the database's objects running: by
// whenRemoved, or because another placement names them.
func (c *databaseCheck) keepsPlacement(ctx context.Context, object runtime.Object) (string, error) {
	p, err := typedObject[v1alpha1.Placement](object)
	if err != nil || p.Spec.WhenRemoved == v1alpha1.WhenRemovedKeepAll {
		return "", err
	}
	list, err := c.runs.Feeds.List(ctx, &v1alpha1.Placement{}, p.Namespace)
	if err != nil {
		return "", err
	}
	placed, err := c.placedBy(ctx, p)
	if err != nil {
		return "", err
	}
	removed := slices.DeleteFunc(placed, func(t v1alpha1.PlacedTemplate) bool {
		return slices.ContainsFunc(list.(*v1alpha1.PlacementList).Items, func(heir v1alpha1.Placement) bool {
			return heir.Name != p.Name && heir.DeletionTimestamp == nil && selects(&heir, t)
		})
	})
	return c.objection(ctx, p.Namespace, func(d *v1alpha1.Dataset) string {
		if !slices.ContainsFunc(removed, func(t v1alpha1.PlacedTemplate) bool { return d.RunsOn(t.Kind, t.Name) }) {
			return ""
		}
		return stepsToRetire(d) + ". To delete only the Placement, set its spec.whenRemoved to KeepAll first"
	})
}

// placedBy are the templates in a placement's status and in its slices.
func (c *databaseCheck) placedBy(ctx context.Context, p *v1alpha1.Placement) ([]v1alpha1.PlacedTemplate, error) {
	placed := p.Status.Placed
	if int(p.Status.Templates) <= len(placed) {
		return placed, nil
	}
	list, err := c.runs.Feeds.List(ctx, &v1alpha1.PlacementSlice{}, v1alpha1.NamespaceSystem)
	if err != nil {
		return nil, err
	}
	return p.PlacedWith(list.(*v1alpha1.PlacementSliceList).Items), nil
}

func selects(p *v1alpha1.Placement, t v1alpha1.PlacedTemplate) bool {
	return slices.ContainsFunc(p.Spec.Resources, func(r v1alpha1.ResourceSelector) bool { return r.Kind == t.Kind && r.Name == t.Name })
}

// objection is the first answer of ask about the datasets in service of one namespace, or of all.
func (c *databaseCheck) objection(ctx context.Context, namespace string, ask func(*v1alpha1.Dataset) string) (string, error) {
	list, err := c.runs.Feeds.List(ctx, &v1alpha1.Dataset{}, namespace)
	if err != nil {
		return "", err
	}
	for _, d := range list.(*v1alpha1.DatasetList).Items {
		if why := ask(&d); why != "" && inService(&d) {
			return why, nil
		}
	}
	return "", nil
}

// warnOfEvacuation tells the user who adds the taint Evacuate that a database stays for now.
func (c *databaseCheck) warnOfEvacuation(ctx context.Context, a admission.Attributes) error {
	old, badOld := typedObject[v1alpha1.Cluster](a.GetOldObject())
	next, badNext := typedObject[v1alpha1.Cluster](a.GetObject())
	if err := errors.Join(badOld, badNext); err != nil || v1alpha1.Evacuates(old.Spec.Taints) || !v1alpha1.Evacuates(next.Spec.Taints) {
		return err
	}
	why, err := c.objection(ctx, "", func(d *v1alpha1.Dataset) string {
		if d.Spec.Driver == v1alpha1.DriverPlace { // a standby application has no database
			return ""
		}
		return d.WhyRequires(next.Name)
	})
	if why != "" {
		warning.AddWarning(ctx, "", fmt.Sprintf("databases still depend on cluster %s (%s). "+
			"For planned work, use this command instead of a taint: tripodctl maintenance start %[1]s", next.Name, why))
	}
	return err
}

// keepsPrimary says why the primary's cluster stays in spec.members, or is empty.
func keepsPrimary(a admission.Attributes) (string, error) {
	old, badOld := typedObject[v1alpha1.Dataset](a.GetOldObject())
	next, badNext := typedObject[v1alpha1.Dataset](a.GetObject())
	if err := errors.Join(badOld, badNext); err != nil || !inService(old) || next.Member(old.Status.Primary) != nil {
		return "", err
	}
	return stepsToLeave(old, old.Status.Primary), nil
}

// inService is true for a dataset that a run moves, or that has had a primary and is not retired.
func inService(d *v1alpha1.Dataset) bool {
	formed := d.Status.Phase == v1alpha1.DatasetSteady || d.Status.Epoch > 1
	return d.Status.Run != "" || formed && d.Annotations[v1alpha1.AnnotationRetire] != "true"
}

func stepsToRetire(d *v1alpha1.Dataset) string {
	if d.Status.Run != "" {
		return fmt.Sprintf("run %s is moving dataset %s/%s. Wait for the run to end, or abort it. To see its progress: tripodctl run %[1]s",
			d.Status.Run, d.Namespace, d.Name)
	}
	return fmt.Sprintf("this deletion would stop the database of dataset %s/%s, whose primary is in cluster %s. To stop it permanently: 1. take a backup, "+
		"and move its clients away; 2. kubectl -n %[1]s annotate dset %[2]s %[4]s=true; 3. delete again. To keep it running without Tripod: "+
		"tripodctl remove protection %[1]s/%[2]s",
		d.Namespace, d.Name, d.Status.Primary, v1alpha1.AnnotationRetire)
}

// stepsToLeave is empty for a cluster without a copy of the dataset.
func stepsToLeave(d *v1alpha1.Dataset, cluster string) string {
	edit := fmt.Sprintf("remove cluster %s from spec.members: kubectl -n %s edit dset %s", cluster, d.Namespace, d.Name)
	switch {
	case d.Member(cluster) == nil:
		return ""
	case d.Status.Primary == cluster:
		return fmt.Sprintf(
			"cluster %s has the primary of dataset %s/%s. "+
				"First move the primary with tripodctl switchover %[2]s/APPLICATION (or tripodctl failover if the cluster is lost). Then %[4]s",
			cluster, d.Namespace, d.Name, edit)
	}
	return fmt.Sprintf("cluster %s has a replica of dataset %s/%s. First %s", cluster, d.Namespace, d.Name, edit)
}
