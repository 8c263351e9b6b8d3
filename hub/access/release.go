package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/audit"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/internal/release/revision"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/podsecurity"
)

var secrets = corev1.SchemeGroupVersion.WithResource("secrets")

// refuseAlways rejects the write even while the rules are not enforced.
func (c *check) refuseAlways(format string, args ...any) {
	c.strict = true
	c.refuse(fmt.Sprintf(format, args...))
}

// checkRevisionSecret lets users only delete a revision, and only after its Placement has orphaned it.
func checkRevisionSecret(c *check, a admission.Attributes, o admission.ObjectInterfaces) error {
	if a.GetResource() != secrets {
		return nil
	}
	secret, err := inVersion(cmp.Or(a.GetOldObject(), a.GetObject()), a.GetKind(), o) // the type is immutable
	if err != nil || secret == nil || secret.Object["type"] != string(revision.SecretType) {
		return err
	}
	if a.GetOperation() != admission.Delete || len(secret.GetOwnerReferences()) > 0 {
		c.refuseAlways("only the hub may write Secrets of type %s, which hold the revisions and admitted versions of Placements. "+
			"To delete a Placement's revisions, remove its spec.release", revision.SecretType)
	}
	return nil
}

// checkStaging checks the change or deletion of a placement. Its revisions may contain objects that spec.resources no
// longer selects, and the change can send those objects to another cluster.
func checkStaging(ctx context.Context, c *check, before, after *v1alpha1.Placement) error {
	was, is := before != nil && before.Spec.Release != nil, after != nil && after.Spec.Release != nil
	if canStage := c.rules.cfg.CanStage; is && !was && canStage != nil && !canStage() {
		c.refuseAlways("spec.release cannot be set until every hub member supports staged releases. `tripodctl hub members` shows their versions")
	}
	if podPolicy(after) != nil && podPolicy(before) == nil {
		requireOrderSupport(c, "spec.release.pods")
	}
	if before == nil {
		return nil
	}
	if was && after != nil {
		checkReleasePolicyChange(c, before, after)
	}
	if was && after != nil && before.Status.Release != nil && meta.IsStatusConditionFalse(before.Status.Conditions, v1alpha1.ConditionReleased) {
		checkUnreleased(c, before, after)
	}
	for _, number := range revision.Deployable(before.Status.Release) {
		if _, err := requireRevision(ctx, c, before, number); err != nil {
			return err
		}
	}
	return checkReleaseRequest(ctx, c, before, after)
}

// podPolicy accepts a nil placement.
func podPolicy(p *v1alpha1.Placement) *v1alpha1.PodUpdatePolicy {
	if p == nil || p.Spec.Release == nil {
		return nil
	}
	return p.Spec.Release.Pods
}

// whyReservedForOrders explains why only a ReleaseOrder may release a placement now, or is empty.
func whyReservedForOrders(p *v1alpha1.Placement) string {
	switch release := p.Status.Release; {
	case release == nil:
	case release.Order != nil:
		return fmt.Sprintf("ReleaseOrder %s is releasing this Placement. Wait until it has finished, or stop it with `tripodctl release abort %[1]s`",
			release.Order.Namespace+"/"+release.Order.Name)
	case release.Phase == v1alpha1.ReleaseHalted:
		return "the Placement's last ReleaseOrder neither completed nor rolled back. Complete the release with another ReleaseOrder"
	}
	return ""
}

// checkReleasePolicyChange protects the settings of a staged placement on which an unfinished release depends.
func checkReleasePolicyChange(c *check, before, after *v1alpha1.Placement) {
	old, next := podPolicy(before), podPolicy(after)
	switch reserved := whyReservedForOrders(before); {
	case old == nil:
	case reserved != "" && next == nil:
		c.refuseAlways("spec.release.pods cannot be removed, because %s", reserved)
	case reserved != "" && after.Spec.Release.Trigger != before.Spec.Release.Trigger:
		c.refuseAlways("spec.release.trigger cannot be changed, because %s", reserved)
	case next != nil && next.Method != old.Method && before.Status.Release.InProgress():
		c.refuseAlways("spec.release.pods.method cannot be changed during a release. `tripodctl release status %s/%s` shows its progress",
			before.Namespace, before.Name)
	}
}

// checkUnreleased checks the change of a placement that has unreleased changes.
func checkUnreleased(c *check, before, after *v1alpha1.Placement) {
	switch rejected := releaseorder.CheckNotRejected(before, before.Status.Release.LatestRevision); {
	case after.Spec.Release == nil && rejected != nil:
		c.refuseAlways("spec.release cannot be removed, because %v", rejected)
	case after.Spec.Release == nil && after.Annotations[revision.AnnotationDeployUnreleased] != "true":
		c.refuseAlways("spec.release cannot be removed, because the Placement's unreleased changes would reach all clusters at once. "+
			"Revert those changes, or release them with `tripodctl release start %s/%s`. To deploy them at once, annotate the Placement with %s=true",
			after.Namespace, after.Name, revision.AnnotationDeployUnreleased)
	case !reflect.DeepEqual(before.Spec.Resources, after.Spec.Resources):
		c.warn("this Placement has unreleased changes. If an unstaged Placement takes over an object, that object's changes reach all clusters at once")
	}
}

// checkNewDestinations checks the revisions that are in use or ordered, with their own overrides, if a change lets them reach another cluster.
func checkNewDestinations(ctx context.Context, c *check, before, after *v1alpha1.Placement) error {
	if before == nil || after.Spec.Release == nil {
		return nil
	}
	had := destinations(c, before)
	if !slices.ContainsFunc(destinations(c, after), func(next placement.Cluster) bool {
		return !slices.ContainsFunc(had, func(old placement.Cluster) bool { return old.Name == next.Name })
	}) {
		return nil
	}
	ordered, err := orderedRevisions(ctx, c, before)
	errs := []error{err}
	for _, number := range sets.List(sets.New(revision.Deployable(before.Status.Release)...).Insert(ordered...)) {
		content, err := requireRevision(ctx, c, before, number)
		if errs = append(errs, err); content == nil {
			continue
		}
		released := after.DeepCopy()
		released.Spec.Overrides = content.Overrides
		for _, template := range content.Templates {
			errs = append(errs, checkManifests(ctx, c, released, template))
		}
	}
	return errors.Join(errs...)
}

// checkReleaseRequest checks a new request in a placement's annotation.
func checkReleaseRequest(ctx context.Context, c *check, before, after *v1alpha1.Placement) error {
	const key = v1alpha1.AnnotationReleaseRequest
	if after == nil || after.Annotations[key] == "" || after.Annotations[key] == before.Annotations[key] {
		return nil
	}
	audit.AddAuditAnnotation(ctx, key, after.Annotations[key])
	request, err := revision.RequestOf(after)
	if err != nil {
		c.refuseAlways("%v", err)
		return nil
	}
	if reserved := whyReservedForOrders(before); reserved != "" {
		c.refuseAlways("a release or rollback cannot be requested, because %s", reserved)
	}
	if release := before.Status.Release; release != nil && request.Revision > 0 && request.Revision < release.MinRevision {
		c.refuseAlways("revision %d is incompatible with a migration that has already started. Release revision %d or a later one",
			request.Revision, release.MinRevision)
	}
	required, err := c.rules.requiredApprovals(ctx, after.Namespace)
	if err != nil {
		return err
	}
	// The controller checks whether the current templates are rejected, because the status may not show the user's last edit yet.
	if err := cmp.Or(releaseorder.CheckNotRejected(before, request.Revision), releaseorder.CheckWithoutOrder(before, request.Revision, required)); err != nil {
		c.refuseAlways("%v", err)
	}
	return requireRelease(ctx, c, before, after, request.Revision)
}

// requireRelease requires the permissions for writing a revision's templates today. Zero means the current templates.
func requireRelease(ctx context.Context, c *check, before, after *v1alpha1.Placement, target int64) (err error) {
	requireDestinations(ctx, c, after)
	for _, selector := range after.Spec.Resources {
		err = errors.Join(err, requireTemplates(ctx, c, after, selector))
	}
	for _, number := range revision.Deployable(before.Status.Release) { // the release may delete their objects
		_, unreadable := requireRevision(ctx, c, before, number)
		err = errors.Join(err, unreadable)
	}
	if err != nil || target == 0 {
		return err
	}
	content, err := requireRevision(ctx, c, before, target)
	if content == nil {
		c.refuseAlways("the Placement has no revision %d. `tripodctl release history %s/%s` lists its revisions", target, after.Namespace, after.Name)
		return err
	}
	if err := warnAboutRestoredSecrets(ctx, c, before, target, content); err != nil {
		return err
	}
	if target == before.Status.Release.StableRevision { // a failed release returns to it without any request
		return nil
	}
	released := after.DeepCopy()
	released.Spec.Overrides = content.Overrides
	for _, template := range content.Templates {
		err = errors.Join(err, checkStoredTemplate(ctx, c, released, template))
	}
	return err
}

// warnAboutRestoredSecrets warns if a return to an older revision gives Secrets their earlier values.
func warnAboutRestoredSecrets(ctx context.Context, c *check, p *v1alpha1.Placement, target int64, older *revision.Content) error {
	status, newest := p.Status.Release, target
	for _, assigned := range status.Clusters {
		newest = max(newest, assigned.Revision)
	}
	if newest == target {
		return nil
	}
	current, err := requireRevision(ctx, c, p, newest)
	if current == nil {
		return err
	}
	if names := revision.RestoredSecrets(status, target, slices.Values(older.Templates), slices.Values(current.Templates)); len(names) > 0 {
		c.warn(revision.SecretsWarning(names))
	}
	return err
}

// requireRevision requires the permissions for placing a revision's templates. It returns nil for an unknown revision.
func requireRevision(ctx context.Context, c *check, p *v1alpha1.Placement, number int64) (*revision.Content, error) {
	entry := p.Status.Release.Revision(number)
	if entry == nil {
		return nil, nil
	}
	secret, err := get[corev1.Secret](ctx, c.rules, secrets, p.Namespace, revision.SecretName(entry.Digest))
	if secret == nil {
		return nil, err
	}
	content, err := revision.Decode(secret)
	if err != nil {
		return nil, err
	}
	for _, t := range content.Templates {
		err = errors.Join(err, requireTemplates(ctx, c, p, v1alpha1.ResourceSelector{APIVersion: t.GetAPIVersion(), Kind: t.GetKind(), Name: t.GetName()}))
	}
	return content, err
}

// checkStoredTemplate applies today's policies to a template that another user may have written under other policies.
func checkStoredTemplate(ctx context.Context, c *check, p *v1alpha1.Placement, template *unstructured.Unstructured) error {
	kind := template.GroupVersionKind()
	if _, served, err := c.rules.resourceOf(kind); !served {
		c.refuseAlways("the revision contains %s %s, but the hub no longer serves that kind. Install its CRD first", kind.Kind, template.GetName())
		return err
	}
	if err := submitToPolicies(ctx, c, template); err != nil {
		c.refuseAlways("the revision contains %s %s, which the hub's admission policies reject: %v", kind.Kind, template.GetName(), err)
	}
	if podsecurity.BuiltIn(kind.GroupKind()) && !c.may(ctx, toLabel(p.Namespace)) {
		if err := refusePrivileged(ctx, c, p.Namespace, template); err != nil {
			return err
		}
	}
	return checkManifests(ctx, c, p, template)
}
