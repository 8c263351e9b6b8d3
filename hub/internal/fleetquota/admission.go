package fleetquota

import (
	"context"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apiserver/pkg/admission"
	quota "k8s.io/apiserver/pkg/quota/v1"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
)

// reservationTTL exceeds the 34 s after which the API server abandons a write.
const reservationTTL = time.Minute

var conflictBackoff = wait.Backoff{Steps: 12, Duration: 10 * time.Millisecond, Factor: 1.5, Jitter: 2}

// Validate refuses a write that would raise a namespace's usage above a FleetQuota. Like Kubernetes' own quota
// admission, it serializes concurrent writes on all hub members with a conditional update of the quota's status.
func Validate(ctx context.Context, m component.Member, a admission.Attributes, o admission.ObjectInterfaces) error {
	if !affectsUsage(a) {
		return nil
	}
	err := retry.RetryOnConflict(conflictBackoff, func() error { return admit(ctx, m, a, o) })
	switch {
	case err == nil || apierrors.IsForbidden(err):
		return err
	case apierrors.IsConflict(err):
		return apierrors.NewTooManyRequests("too many concurrent writes use the FleetQuota of namespace "+a.GetNamespace()+". Try again", 1)
	}
	return apierrors.NewInternalError(fmt.Errorf("cannot check the FleetQuotas of namespace %s: %w", a.GetNamespace(), err))
}

func admit(ctx context.Context, m component.Member, a admission.Attributes, o admission.ObjectInterfaces) error {
	var quotas v1alpha1.FleetQuotaList
	err := m.Client.List(ctx, &quotas, client.InNamespace(a.GetNamespace()))
	if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) { // An upgraded hub has not installed the kind yet.
		return nil
	}
	if err != nil || len(quotas.Items) == 0 {
		return err
	}
	w, err := writeOf(a, o)
	if err != nil {
		return err
	}
	if err := m.Catalog.WaitSynced(ctx); err != nil {
		return err
	}
	inv, err := readInventory(ctx, m.Client, m.Catalog.Clusters(), a.GetNamespace(), w.selectors()...)
	if err != nil {
		return err
	}
	changed, err := reserve(quotas.Items, inv, w, time.Now())
	if err != nil {
		return admission.NewForbidden(a, err)
	}
	if a.IsDryRun() {
		return nil
	}
	for _, q := range changed {
		if err := m.Client.Status().Update(ctx, q); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}

// reserve returns the quotas that a write draws on, with its reservation added, or an error if it does not fit.
// Only the resources that the write increases are checked, so a namespace above its quota can still be repaired.
func reserve(quotas []v1alpha1.FleetQuota, inv inventory, w *write, now time.Time) (changed []*v1alpha1.FleetQuota, _ error) {
	stored := inv.usage()
	increase := quota.RemoveZeros(quota.SubtractWithNonNegativeResult(inv.with(w).usage(), stored))
	for _, q := range quotas {
		requested := quota.Mask(increase, quota.ResourceNames(q.Spec.Hard))
		if len(requested) == 0 {
			continue
		}
		own := v1alpha1.QuotaReservation{
			Object: w.key, ResourceVersion: inv.resourceVersion(w.key), Resources: requested, ExpiresAt: metav1.NewTime(now.Add(reservationTTL)),
		}
		used, reservations := stored, []v1alpha1.QuotaReservation(nil)
		for _, r := range inv.pendingReservations(&q, now) {
			if r.Object == w.key { // At most one write of this version can be stored.
				own.Resources = quota.Max(own.Resources, r.Resources)
			} else {
				used, reservations = quota.Add(used, r.Resources), append(reservations, r)
			}
		}
		if total := quota.Mask(quota.Add(used, requested), quota.ResourceNames(requested)); len(exceeded(total, q.Spec.Hard)) > 0 {
			return nil, fmt.Errorf("this change would exceed FleetQuota %s/%s, with %s across all clusters. "+
				"Lower the replicas, maxReplicas or resources, or ask an administrator to raise the quota",
				q.Namespace, q.Name, summarize(total, exceeded(total, q.Spec.Hard)))
		}
		reservations = append(reservations, own)
		q.Status.Reservations = reservations
		changed = append(changed, &q)
	}
	return changed, nil
}

// exceeded returns the limits that the usage is above.
func exceeded(used, hard corev1.ResourceList) corev1.ResourceList {
	_, names := quota.LessThanOrEqual(used, hard)
	return quota.Mask(hard, names)
}

// summarize formats each limit as "pods: 3/10".
func summarize(used, hard corev1.ResourceList) string {
	var parts []string
	for _, name := range sets.List(sets.KeySet(hard)) {
		parts = append(parts, fmt.Sprintf("%s: %s/%s", name, new(used[name]), new(hard[name])))
	}
	return strings.Join(parts, ", ")
}
