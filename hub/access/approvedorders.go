package access

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/authentication/serviceaccount"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/internal/release/revision"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/render"
)

var imageDigest = regexp.MustCompile(`@(sha256:[0-9a-f]{64}|sha512:[0-9a-f]{128})$`)

// checkOrderApprovals applies the approvals that a Placement's namespace requires to a new order.
func checkOrderApprovals(ctx context.Context, c *check, order *v1alpha1.ReleaseOrder, app v1alpha1.ReleaseApplication, p *v1alpha1.Placement) error {
	required, err := c.rules.requiredApprovals(ctx, p.Namespace)
	if required == 0 {
		return err
	}
	if order.Spec.Override == v1alpha1.OverrideBreakGlass {
		c.noteBypass(p.Namespace, fmt.Sprintf("creating ReleaseOrder %s/%s with the reason %q", order.Namespace, order.Name, order.Spec.Reason))
		return nil
	}
	if refusal := releaseorder.CheckApprovalStage(order, p.Namespace, required); refusal != nil {
		c.refuse(refusal.Error())
		return nil
	}
	for _, account := range order.Spec.Stages[0].Approval.ServiceAccounts {
		namespace, name, _ := strings.Cut(account, "/")
		if len(accountsOpenTo(ctx, c, serviceaccount.MakeUsername(namespace, name))) > 0 {
			c.refuse(fmt.Sprintf("user %q can act as service account %s, so that account cannot approve the order. Remove it from approval.serviceAccounts",
				c.user.GetName(), account))
		}
	}
	content, err := requireRevision(ctx, c, p, app.Revision)
	if content == nil {
		return err
	}
	references := imagesOf(c, content)
	for _, job := range jobsOf(order, app) {
		references.Insert(job.spec.Image)
	}
	for _, image := range sets.List(references) {
		if !imageDigest.MatchString(image) {
			c.refuse(fmt.Sprintf("image %s of application %s has no digest, so it could change after the approval. Write it as %[1]s@sha256:DIGEST", image, app.Name))
		}
	}
	return err
}

// imagesOf returns the images of a revision as each cluster would receive them. It also applies each override alone,
// because a cluster that the override selects may join later.
func imagesOf(c *check, content *revision.Content) sets.Set[string] {
	references := sets.New[string]()
	for _, template := range content.Templates {
		targets, overrides := []render.Target{{}}, overridesOf(content.Overrides, placement.ReferenceOf(template))
		for _, override := range overrides {
			targets = append(targets, render.Target{Overrides: []v1alpha1.Override{{Patches: override.Patches}}})
		}
		if len(overrides) > 0 {
			for _, cluster := range c.rules.cfg.Catalog.Clusters() {
				targets = append(targets, render.Target{Cluster: placement.ClusterFrom(cluster), Overrides: overrides})
			}
		}
		for _, target := range targets {
			if manifest, err := render.Render(template, target); err == nil { // No cluster receives an object that cannot be rendered.
				for _, field := range images.Fields(manifest.Object) {
					references.Insert(field.Image)
				}
			}
		}
	}
	return references
}
