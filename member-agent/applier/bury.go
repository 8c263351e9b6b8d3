package applier

import (
	"context"
	"errors"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/ownership"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// bury carries a tombstone out: it deletes the object, or leaves what is not Tripod's or
// holds data that nobody gave up. It returns whether to try again: a tombstone is
// acknowledged only when that is certain.
func (a *Applier) bury(ctx context.Context, id identity, o order, fleet string) bool {
	live, err := a.cluster.get(ctx, o.key)
	if apierrors.IsNotFound(err) || errors.Is(err, errNoKind) {
		if err = a.forgetRun(ctx, id); err == nil {
			a.note(id, o, outcome{buried: o.tombstone})
			return false
		}
	}
	if err != nil {
		a.config.Log.Warn("cannot read an object that the hub asked to delete", "tombstone", o.tombstone, "error", err)
		return true
	}
	facts := ownership.Read(live, fleet)
	if facts.Owner() == ownership.SomebodyElse {
		a.config.Log.Warn("kept an object that the hub asked to delete, because it is not managed by Tripod", "tombstone", o.tombstone,
			"object", id.String(), "holder", facts.Holder)
		a.note(id, o, outcome{buried: o.tombstone})
		return false
	}
	key, err := a.config.SealKey(ctx)
	if err == nil {
		err = a.consent.toBury(ctx, o)
	}
	if err != nil {
		a.config.Log.Warn("did not delete an object that the hub asked to delete", "tombstone", o.tombstone, "error", err)
		if errors.Is(err, errNotLent) {
			a.note(id, o, outcome{buried: o.tombstone})
		}
		return !errors.Is(err, errNotLent)
	}
	if at := believedStamp(live, key); o.before(at) {
		a.config.Log.Warn("ignored a deletion request from the hub, because the object is newer than the request", "tombstone", o.tombstone,
			"revision", o.seen.Revision, "applied", at.seen.Revision)
		return true
	}
	order := ownership.Bury
	if o.data {
		order = ownership.BuryWithData
	}
	if facts.Claims, err = a.cluster.claims(ctx, live); err != nil {
		a.config.Log.Warn("cannot find the PersistentVolumeClaims of an object that the hub asked to delete", "tombstone", o.tombstone, "error", err)
		return true
	}
	if decision := ownership.Decide(order, facts); decision.Act != ownership.Delete {
		a.config.Log.Info("kept an object that the hub asked to delete", "tombstone", o.tombstone, "object", id.String(), "reason", decision.Why)
		a.note(id, o, outcome{buried: o.tombstone, left: &agentv1.LeftObject{Key: o.key, Tombstone: o.tombstone, There: true, Reason: decision.Why}})
		return false
	}
	if live.GetDeletionTimestamp() == nil {
		err := a.cluster.remove(ctx, live)
		if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
			a.config.Log.Warn("cannot delete an object that the hub asked to delete", "tombstone", o.tombstone, "error", err)
		}
	}
	a.cluster.watch(o.key, v1alpha1.LabelManagedBy, a.changed)
	return true
}

// lookAfter tells whether an object that was left behind is still there, and Tripod's.
// It changes nothing.
func (a *Applier) lookAfter(ctx context.Context, id identity, o order, fleet string) bool {
	live, err := a.cluster.get(ctx, o.key)
	if err != nil && !apierrors.IsNotFound(err) && !errors.Is(err, errNoKind) {
		return true
	}
	left := &agentv1.LeftObject{Key: o.key, Placement: o.placement, Revision: o.seen.Revision}
	left.There = err == nil && ownership.Read(live, fleet).Owner() != ownership.SomebodyElse
	a.note(id, o, outcome{left: left})
	a.cluster.watch(o.key, v1alpha1.LabelManagedBy, a.changed)
	return false
}
