package imagecontroller

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/internal/release/revision"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/render"
	"tripod.dev/tripod/proto/agent/delta"
)

// need says how soon an image may have to run. A lower value is more urgent.
type need int

const (
	current need = iota
	// upcoming is an image of the latest revision, of a withheld edit, or of a ReleaseOrder's Job.
	upcoming
	// earlier is an image that only a rollback would deploy.
	earlier
)

// image is one image of a Placement, with the workloads that have the most urgent need for it.
type image struct {
	reference string
	need      need
	uses      []use
}

type use struct {
	cluster     placement.Cluster
	workload    images.Workload
	pullsAlways bool
}

// inventory lists a Placement's images as each target would receive them.
type inventory struct {
	p       *v1alpha1.Placement
	targets []placement.Cluster
	// images are sorted by need.
	images []*image
	// incomplete is true if a template or revision could not be read, so that an image may be absent.
	incomplete bool

	// collect reads these once, so that all results agree. live holds the unstaged objects.
	live     *catalog.Content
	gate     images.Gate
	admitted *catalog.AdmittedRecord
}

// newInventory has no images yet. Its targets include the clusters that could receive the Placement after a loss.
func newInventory(c *catalog.Catalog, p *v1alpha1.Placement) *inventory {
	inv := &inventory{p: p}
	for _, object := range c.Clusters() {
		cluster := placement.ClusterFrom(object)
		_, holds := v1alpha1.ShareOf(p.Status.Decisions, cluster.Name)
		if selected, err := placement.Selects(p.Spec.Clusters, cluster); holds || err == nil && selected && cluster.Accepted && p.MayUse(cluster.Name) {
			inv.targets = append(inv.targets, cluster)
		}
	}
	slices.SortFunc(inv.targets, func(a, b placement.Cluster) int { return cmp.Compare(a.Name, b.Name) })
	return inv
}

func collect(c *catalog.Catalog, p *v1alpha1.Placement) *inventory {
	inv, release := newInventory(c, p), p.Status.Release
	inv.admitted, inv.gate, inv.live = c.AdmittedRecord(p), c.ImageGate(p), inv.unstaged(c)
	inv.addContent(inv.live, current)
	for _, number := range revision.Deployable(release) {
		inv.addContent(c.Content(p.Namespace, release.Revision(number)), current)
	}
	inv.addContent(inv.live, upcoming)
	if release == nil {
		return inv
	}
	inv.addContent(c.Content(p.Namespace, release.Revision(release.LatestRevision)), upcoming)
	for _, order := range c.UnfinishedOrders(p.Namespace) {
		inv.addJobs(order)
	}
	for _, stored := range slices.Backward(release.Revisions) {
		inv.addContent(c.Content(p.Namespace, &stored), earlier)
	}
	return inv
}

// unstaged returns the objects that are rendered from their live templates.
func (inv *inventory) unstaged(c *catalog.Catalog) *catalog.Content {
	content := &catalog.Content{Templates: map[delta.ID]*unstructured.Unstructured{}, Overrides: inv.p.Spec.Overrides}
	entries := c.Placed(inv.p)
	inv.incomplete = inv.incomplete || len(entries) < int(inv.p.Status.Templates)
	for _, entry := range entries {
		if entry.StagedVersion != 0 {
			continue
		}
		if template := c.Template(entry.TemplateReference); template == nil {
			inv.incomplete = true
		} else {
			content.Templates[catalog.IDOf(entry.TemplateReference)] = template
		}
	}
	return content
}

// addContent renders the content once for all clusters that have the same overrides.
func (inv *inventory) addContent(content *catalog.Content, n need) {
	if content == nil {
		inv.incomplete = true
		return
	}
	rendered := map[string][]container{}
	for _, cluster := range inv.targets {
		key := overridesKey(content.Overrides, cluster)
		containers, known := rendered[key]
		if !known {
			r := renderer{content: content, target: inv.targetOf(cluster), gate: inv.gate}
			r.target.Overrides = content.Overrides
			if content == inv.live && n == current {
				r.admitted = inv.admitted
			}
			if containers = r.containers(); !r.substituted {
				rendered[key] = containers
			}
			inv.incomplete = inv.incomplete || r.failed && n == current
		}
		for _, c := range containers {
			inv.add(c.image, n, use{cluster, c.workload, c.pullsAlways})
		}
	}
}

func (inv *inventory) targetOf(cluster placement.Cluster) render.Target {
	target := render.TargetOf(inv.p, cluster)
	target.Share, _ = v1alpha1.ShareOf(inv.p.Status.Decisions, cluster.Name)
	return target
}

func overridesKey(overrides []v1alpha1.Override, cluster placement.Cluster) string {
	selected := make([]bool, len(overrides))
	for i, o := range overrides {
		selected[i], _ = placement.Selects(o.Clusters, cluster) // Rendering fails for an invalid selector.
	}
	return fmt.Sprint(selected)
}

// addJobs adds the migrations and checks that an order runs for the Placement.
func (inv *inventory) addJobs(order *v1alpha1.ReleaseOrder) {
	var jobs []v1alpha1.ReleaseJob
	for _, app := range order.Spec.Applications {
		if releaseorder.PlacementOf(order, app) != client.ObjectKeyFromObject(inv.p) {
			continue
		}
		for _, migration := range app.Migrations {
			jobs = append(jobs, migration.Job)
		}
		for _, check := range order.Spec.Checks {
			if check.Job != nil && (len(check.Applications) == 0 || slices.Contains(check.Applications, app.Name)) {
				jobs = append(jobs, *check.Job)
			}
		}
	}
	for _, job := range jobs {
		for _, cluster := range inv.targets {
			u := use{cluster: cluster}
			u.workload.Pod.ServiceAccountName = job.ServiceAccountName
			inv.add(job.Image, upcoming, u)
		}
	}
}

// add must be called in the order of need.
func (inv *inventory) add(reference string, n need, u use) {
	i := slices.IndexFunc(inv.images, func(img *image) bool { return img.reference == reference })
	if i < 0 {
		i, inv.images = len(inv.images), append(inv.images, &image{reference: reference, need: n})
	}
	same := func(other use) bool {
		return other.cluster.Name == u.cluster.Name && other.pullsAlways == u.pullsAlways && reflect.DeepEqual(other.workload, u.workload)
	}
	if img := inv.images[i]; img.need == n && !slices.ContainsFunc(img.uses, same) {
		img.uses = append(img.uses, u)
	}
}

// tracked returns the images that the status lists. An approved current image is never displaced by the limit.
func (inv *inventory) tracked(policies images.Policies) []*image {
	var approved, others []*image
	for _, img := range inv.images {
		switch {
		case img.need == current && images.Find(inv.p.Status.Images, img.reference).ApprovedDigest != "":
			approved = append(approved, img)
		case img.need != earlier || len(policies.RequirementsFor(img.reference)) > 0:
			others = append(others, img)
		}
	}
	return append(approved, others[:min(len(others), max(0, images.MaxImages-len(approved)))]...)
}

// CheckRelease returns why an ImagePolicy forbids the release of a revision, or nil. The error wraps images.ErrPending
// while a verification has no result. order may be nil. An image that only disconnected clusters need is not checked
// here, because nothing can verify it; rendering withholds it until it is approved.
func CheckRelease(c *catalog.Catalog, p *v1alpha1.Placement, number int64, order *v1alpha1.ReleaseOrder) error {
	gate := c.ImageGate(p)
	if len(gate.Policies) == 0 {
		return nil
	}
	inv := newInventory(c, p)
	inv.targets = slices.DeleteFunc(inv.targets, func(cluster placement.Cluster) bool { return cluster.Lease != placement.LeaseHeld })
	if number != p.Status.Release.StableRevision {
		inv.addContent(c.Content(p.Namespace, p.Status.Release.Revision(number)), upcoming)
	}
	if inv.incomplete {
		return fmt.Errorf("revision %d is not approved: %w", number, images.ErrPending)
	}
	if order != nil {
		inv.addJobs(order)
	}
	for _, img := range inv.images {
		if err := gate.CheckRelease(img.reference); err != nil {
			return err
		}
	}
	return nil
}
