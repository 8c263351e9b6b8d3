package controller

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/mirror"
	"tripod.dev/tripod/proto/agent/delta"
)

// templateMirror writes the status of the clusters' objects to their templates. It owns placementState.unmirrored.
type templateMirror struct{ *scope }

// mirror gives the templates the aggregated status of their copies. An older member would take a status
// for a change of the template.
func (tm *templateMirror) mirror(ctx context.Context, b *placementState) error {
	switch {
	case len(b.unmirrored) == 0 || b.undecided || b.counters == nil:
		return nil
	case tm.config.OlderMembers():
		return retryAfter{pollInterval}
	}
	var mu sync.Mutex
	var failed error
	ids := b.unmirrored.UnsortedList()
	b.unmirrored = sets.New[delta.ID]()
	written := map[delta.ID]*unstructured.Unstructured{}
	_ = inParallel(ctx, ids, func(ctx context.Context, id delta.ID) error {
		template := tm.withStatus(b, id)
		if template == nil {
			return nil
		}
		err := tm.writeTemplateStatus(ctx, template)
		mu.Lock()
		defer mu.Unlock()
		switch {
		case err == nil:
			written[id], tm.wrote = template, true
		case apierrors.IsInvalid(err): // the clusters have another schema
			tm.events.Eventf(b.p, corev1.EventTypeWarning, "StatusNotShown",
				"cannot copy an object's status from the clusters to the hub. Check that both have the same CRD version. The hub's error is: %.850v", err)
		case !apierrors.IsNotFound(err) && !apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
			b.unmirrored.Insert(id)
			failed = fmt.Errorf("cannot write the status of %s %s: %w", id.Kind, id.Name, err)
		}
		return nil
	})
	maps.Copy(b.templates(), written) // the next status is compared with this one before its event arrives
	return failed
}

// withStatus returns a copy of a template with its next status, or nil if the status is current.
func (tm *templateMirror) withStatus(b *placementState, id delta.ID) *unstructured.Unstructured {
	template := b.templates()[id]
	if template == nil || template.Object["spec"] == nil || hasHubStatus(id.Group) {
		return nil
	}
	divided := b.p.Spec.Replicas.Strategy == v1alpha1.StrategyDivide
	if placement.IsAutoscaler(placement.ReferenceOf(template)) {
		divided = b.isAutoscaled(id)
	}
	var status map[string]any
	if tm.awaitsRelease(b, id) {
		status = tm.unreleasedStatus(b, id, divided)
	} else if status = mirror.Status(template, tm.copiesOf(b, id), divided); status == nil {
		if copies, why := tm.unappliedCopies(b, id); mirror.ShowsFailedRelease(template) {
			status = mirror.Unreleased(template, copies, divided, false, why)
		} else if why != "" {
			status = mirror.NotApplied(template, copies, divided, why+": see placement "+b.p.Name)
		}
	}
	if status == nil || equality.Semantic.DeepEqual(template.Object["status"], any(status)) && !lacksAddress(template) {
		return nil
	}
	template = template.DeepCopy()
	template.Object["status"] = status
	return template
}

func (tm *templateMirror) writeTemplateStatus(ctx context.Context, template *unstructured.Unstructured) error {
	var err error
	switch template.GroupVersionKind().GroupKind().String() {
	case "Deployment.apps":
		err = tm.keepHistory(ctx, template)
	case "StatefulSet.apps", "DaemonSet.apps":
		err = tm.keepRevisions(ctx, template)
	}
	if err != nil {
		return err
	}
	return tm.client.Status().Update(ctx, template, client.FieldOwner(v1alpha1.FieldManager))
}

// hasHubStatus reports whether the hub itself writes the status of a group's objects.
func hasHubStatus(group string) bool {
	return slices.Contains([]string{"apiextensions.k8s.io", "admissionregistration.k8s.io", "flowcontrol.apiserver.k8s.io"}, group)
}

// lacksAddress is true for a Service that gets v1alpha1.DummyClusterIP with its first status.
func lacksAddress(template *unstructured.Unstructured) bool {
	spec, _ := template.Object["spec"].(map[string]any)
	return template.GetAPIVersion() == "v1" && template.GetKind() == "Service" && spec["clusterIP"] == nil && spec["externalName"] == nil
}

// copiesOf returns nothing until every cluster has the current template. A lost cluster does not count, or
// no rollout would end during a disaster.
func (tm *templateMirror) copiesOf(b *placementState, id delta.ID) (copies []mirror.Copy) {
	entry, _ := b.placed.get(id)
	for _, share := range b.p.Status.Decisions {
		o := tm.reports.of(share.Cluster, id).GetObject()
		switch {
		case tm.cluster(share.Cluster).Lease == placement.LeaseOver:
		case !o.GetApplied() || !isCurrent(o, b.key(), &b.p.Status, b.p.Status.RevisionOf(entry, share.Cluster), b.contents[id]):
			return nil
		case len(o.GetState()) == 0 && (o.GetVersion() != 0 || !o.GetHealthy()): // an older agent reports no status
			return nil
		default:
			copies = append(copies, mirror.Copy{Healthy: o.GetHealthy(), State: o.GetState()})
		}
	}
	return copies
}

// unappliedCopies returns the copies in reachable clusters as they are, and the reason why the
// template's status cannot follow them. The reason is empty while an update is merely under way.
func (tm *templateMirror) unappliedCopies(b *placementState, id delta.ID) (copies []mirror.Copy, why string) {
	for _, share := range b.p.Status.Decisions {
		if tm.cluster(share.Cluster).Lease == placement.LeaseOver {
			continue
		}
		o := tm.reports.of(share.Cluster, id).GetObject()
		copies = append(copies, mirror.Copy{State: o.GetState()})
		if t := b.counters[share.Cluster]; why == "" && (o != nil && !o.GetApplied() || t != nil && t.refused[id] != "") {
			why = "this object is not applied in cluster " + share.Cluster
		}
	}
	if len(copies) == 0 && len(b.p.Status.Decisions) > 0 {
		why = "the hub has lost contact with every cluster that this object is placed in"
	}
	return copies, why
}
