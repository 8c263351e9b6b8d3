package applier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/ownership"
	"tripod.dev/tripod/internal/sharedconfig"
	"tripod.dev/tripod/member-agent/internal/release/podupdate"
	"tripod.dev/tripod/member-agent/internal/release/portcheck"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// maxMessage bounds what is reported of one object.
const maxMessage = 1024

// applied is what the applier knows of an object that it has left as an order wants it.
type applied struct {
	order     order
	uid       types.UID
	managedBy string
	// template is the UID of the object's template.
	template string
	// waits is true while the object's health depends on pods, which no watch tells of.
	waits bool
}

// placing is one attempt to make an object as an order wants it.
type placing struct {
	*Applier
	id     identity
	order  order
	fleet  string
	key    []byte // of seals
	wanted *unstructured.Unstructured
	result *agentv1.AppliedObject
	// outdated is Tripod's object as it was before an update. It keeps running if the update fails.
	outdated *unstructured.Unstructured
	// updatesPods is the result of usesPodUpdates. progress is set while a pod update writes the object.
	updatesPods bool
	progress    *podupdate.Result
	// updating is true if a pod update was in progress at the start. ports are those on which new pods must answer.
	updating bool
	ports    []portcheck.Port
}

// place makes one object as wanted, if it is Tripod's or nobody's. It returns whether
// to try again.
func (a *Applier) place(ctx context.Context, id identity, o order, fleet string) bool {
	result := &agentv1.AppliedObject{Key: o.key, Placement: o.placement, Revision: o.seen.Revision, Version: o.version, Content: o.content}
	p := &placing{Applier: a, id: id, order: o, fleet: fleet, wanted: &unstructured.Unstructured{}, result: result}
	live, err := p.makeSo(ctx)
	if id.isService() && apierrors.IsConflict(err) { // A pod update has changed the Service since it was read.
		live, err = p.makeSo(ctx)
	}
	now, waits := outcome{object: result, optedOut: errors.Is(err, errNotLent)}, false
	if live != nil {
		now.version = live.GetResourceVersion()
	}
	if err == nil && live != nil {
		a.cluster.watch(o.key, v1alpha1.LabelManagedBy, a.changed)
		if p.updatesPods {
			waits = p.examinePodUpdate(ctx, live)
		} else {
			waits = p.examine(ctx, live)
		}
		err = cmp.Or(p.recordRun(ctx), p.allowKind(ctx, live))
	}
	switch result.Applied = err == nil; {
	case err != nil:
		result.Healthy, result.Stuck, result.Message = false, true, err.Error()
		if p.outdated != nil {
			result.State = stateOf(p.outdated)
		}
	case live == nil: // it has run
		now.applied = &applied{order: o}
	default:
		now.applied = &applied{o, live.GetUID(), live.GetLabels()[v1alpha1.LabelManagedBy], templateUID(live), waits || p.progress != nil}
		result.Adopted = now.applied.managedBy == v1alpha1.ManagedByAdopted
	}
	result.Message = strings.ToValidUTF8(result.Message[:min(len(result.Message), maxMessage)], "")
	a.note(id, o, now)
	return err != nil || waits
}

// makeSo returns the object as it is then, also with an error if it was left alone.
func (p *placing) makeSo(ctx context.Context) (_ *unstructured.Unstructured, err error) {
	if err := p.wanted.UnmarshalJSON(p.order.manifest); err != nil {
		return nil, fmt.Errorf("cannot read the manifest from the hub: %w", err)
	}
	if p.key, err = p.config.SealKey(ctx); err == nil {
		p.result.Notice, err = p.consent.toPlace(ctx, p.order, p.wanted, p.fleet)
	}
	if err == nil {
		p.updatesPods, err = p.usesPodUpdates(ctx)
	}
	if err != nil {
		return nil, err
	}
	sealStamp(p.wanted, p.order.version, p.key)
	if written := p.writeUnread(ctx); written != nil {
		return written, nil
	}
	live, err := p.cluster.get(ctx, p.order.key)
	var facts *ownership.Facts
	switch {
	case err == nil:
		facts = ownership.Read(live, p.fleet)
		p.wanted.SetUID(live.GetUID())
	case !apierrors.IsNotFound(err):
		return nil, fmt.Errorf("cannot read the object: %w", err)
	}
	keepSharedValues(p.wanted, live)
	switch ownership.Decide(ownership.Place, facts).Act {
	case ownership.Create:
		if ran, err := p.hasRun(ctx); ran || err != nil {
			return nil, err
		}
		if err := p.prepareStaged(ctx, nil); err != nil {
			return nil, err
		}
		mark(p.wanted, v1alpha1.ManagedByTripod, p.fleet)
		p.wanted.SetResourceVersion(onlyCreate)
	case ownership.Apply:
		return p.updateWithClaims(ctx, live, facts)
	case ownership.Adopt:
		p.config.Log.Info("taking over management of an existing object, because an administrator labeled it for adoption",
			"object", p.id.String(), "placement", p.order.placement)
		mark(p.wanted, v1alpha1.ManagedByAdopted, p.fleet)
	default:
		p.cluster.watch(p.order.key, v1alpha1.LabelAdopt, p.changed)
		if sharedconfig.IsPlacedCopy(p.wanted) { // The database can use the cluster's own object.
			return live, nil
		}
		return live, p.refuse(ctx, live, facts)
	}
	return p.write(ctx)
}

// writeUnread saves the read where the API server can check the guess: that a new order's object is
// not there, or that an object is still at the version at which it was Tripod's. It returns nil if
// the object has to be read.
func (p *placing) writeUnread(ctx context.Context) *unstructured.Unstructured {
	p.mu.Lock()
	last, known := p.outcomes[p.id]
	novel, untouched := !known && p.whole && !p.unseen[p.id], last.applied != nil && last.version == p.watched[p.id]
	p.mu.Unlock()
	if p.order.version == 0 || p.fleet == "" || runsOnce(p.wanted) || p.updatesPods || p.order.workload != nil || sharedconfig.IsPlacedCopy(p.wanted) {
		return nil
	}
	guess := p.wanted.DeepCopy()
	switch {
	case novel:
		mark(guess, v1alpha1.ManagedByTripod, p.fleet)
		guess.SetResourceVersion(onlyCreate)
	case untouched && !p.id.isService() && last.applied.template == templateUID(guess) && last.applied.order.before(p.order.stamp):
		mark(guess, last.applied.managedBy, p.fleet)
		guess.SetUID(last.applied.uid)
		guess.SetResourceVersion(last.version)
	default:
		return nil
	}
	written, err := p.cluster.apply(ctx, guess, false)
	if err != nil {
		return nil
	}
	return written
}

// update changes an object that is Tripod's, unless it is newer or is as wanted.
func (p *placing) update(ctx context.Context, live *unstructured.Unstructured, facts *ownership.Facts) (*unstructured.Unstructured, error) {
	p.outdated = live
	at := believedStamp(live, p.key)
	if err := p.refuseIfBefore(at); err != nil {
		return nil, err
	}
	if p.order.replaces && at.version != 0 && templateUID(live) != templateUID(p.wanted) && !p.canUpdateInstead(ctx) {
		if err := p.removeEarlier(ctx, live, facts); err != nil {
			return nil, err
		}
	}
	if at.content != 0 && at.content == p.order.content {
		sealStamp(p.wanted, at.version, p.key) // another version of the same content is no reason to write
	}
	mark(p.wanted, facts.ManagedBy, cmp.Or(p.fleet, live.GetAnnotations()[v1alpha1.AnnotationFleet]))
	var abandonedGate bool
	err := p.prepareStaged(ctx, live)
	switch {
	case err != nil:
	case p.updatesPods:
		err = p.handOver(ctx, live)
	case p.id.isService() && p.podUpdates != nil:
		abandonedGate, err = p.keepGate(ctx, live)
	}
	if err != nil || p.progress != nil || !abandonedGate && covers(live.Object, p.wanted.Object) {
		return live, err
	}
	return p.write(ctx)
}

func (p *placing) refuseIfBefore(at stamp) error {
	if p.order.before(at) {
		return fmt.Errorf("the agent ignored an outdated manifest (revision %d) from a lagging hub member, and kept the newer revision %d",
			p.order.newest(), at.newest())
	}
	return nil
}

// canUpdateInstead reports whether a staged object whose template was re-created can stay, as after a reverted rename.
func (p *placing) canUpdateInstead(ctx context.Context) bool {
	if !p.order.prefersUpdate || p.updating {
		return p.order.prefersUpdate
	}
	_, err := p.cluster.apply(ctx, p.wanted, true)
	return !apierrors.IsInvalid(err)
}

// removeEarlier deletes the object of an earlier template of this name, as that template's tombstone
// would have. It returns nil only for an object that stays: one that holds data, or is marked to.
func (p *placing) removeEarlier(ctx context.Context, live *unstructured.Unstructured, facts *ownership.Facts) (err error) {
	if facts.Claims, err = p.cluster.claims(ctx, live); err != nil || ownership.Decide(ownership.Bury, facts).Act != ownership.Delete {
		return err
	}
	if live.GetDeletionTimestamp() == nil {
		if err := p.cluster.remove(ctx, live); err != nil {
			return fmt.Errorf("cannot delete %s, whose manifest was deleted and re-created on the hub: %w", p.id, err)
		}
	}
	return fmt.Errorf("the agent is replacing %s, because its manifest was deleted and re-created on the hub", p.id)
}

func (p *placing) write(ctx context.Context) (*unstructured.Unstructured, error) {
	written, err := p.cluster.apply(ctx, p.wanted, false)
	switch {
	case apierrors.IsInvalid(err) && strings.Contains(err.Error(), "immutable"):
		return nil, fmt.Errorf("an immutable field of %s cannot be changed: delete the object on the hub, and create it again. The API server returned: %w",
			p.id, err)
	case apierrors.IsForbidden(err) && strings.Contains(err.Error(), "cannot "):
		return nil, fmt.Errorf("the agent may not write %s. In that cluster, add create, patch and delete on this kind to a ClusterRole labeled %s=true, "+
			"or upgrade the agent's manifest. The API server returned: %w", p.id, v1alpha1.LabelAggregateToAgent, err)
	case err != nil:
		return nil, fmt.Errorf("cannot apply %s: %w", p.id, err)
	}
	return written, nil
}

// refuse tells people whose the object is, how a person lets the placement have it, and
// what that would change.
func (p *placing) refuse(ctx context.Context, live *unstructured.Unstructured, facts *ownership.Facts) error {
	id, result := p.id, p.result
	result.Holder = facts.Holder
	if facts.Reserved {
		return fmt.Errorf("%s already exists in the cluster and is not managed by Tripod: rename the object on the hub, "+
			"or delete the existing object in the cluster", id)
	}
	result.Permit = "true"
	if facts.Fleet == ownership.FleetOther {
		result.Permit = p.fleet
	}
	result.Change = p.trial(ctx, id, p.order, p.wanted, live)
	return fmt.Errorf("%s already exists in the cluster and is not managed by Tripod (%s). To let Tripod overwrite the object, "+
		"a cluster administrator runs `kubectl%s label %s %s=%s`",
		id, facts.Holder, inNamespace(id.namespace), v1alpha1.KubectlName(id.group, id.kind, id.name), v1alpha1.LabelAdopt, result.Permit)
}

func inNamespace(namespace string) string {
	if namespace == "" {
		return ""
	}
	return " -n " + namespace
}

// mark says on an object whose it is from now on.
func mark(obj *unstructured.Unstructured, managedBy, fleet string) {
	labels := obj.GetLabels()
	if labels == nil {
		labels = map[string]string{}
	}
	labels[v1alpha1.LabelManagedBy] = managedBy
	obj.SetLabels(labels)
	if fleet == "" {
		return
	}
	annotations := obj.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	annotations[v1alpha1.AnnotationFleet] = fleet
	obj.SetAnnotations(annotations)
}
