package isolation

import (
	"context"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/uuid"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/isolation/record"
	"tripod.dev/tripod/member-agent/internal/isolation/plan"
)

// confirmationTimeout is how long a fault may wait for evidence from its peers before it is reported as withheld.
const confirmationTimeout = 30 * time.Second

// defaultRetention applies to a pod that no policy selects.
var defaultRetention = v1alpha1.IsolationRetention{Pods: 20, Hours: 24}

// group is the pods of one controller, or the cluster's nodes.
type group struct {
	kind      v1alpha1.IsolationKind
	namespace string
	// id is the UID of the pods' controller.
	id      types.UID
	members []plan.Member
	uids    map[string]types.UID
	// policy is nil if members are isolated only on request.
	policy *record.Policy
	// remaining is what is left of the policy's budget.
	remaining int
}

// decide records the decisions about a group's faulty members. advance carries them out.
func (i *isolator) decide(ctx context.Context, g *group, now time.Time) error {
	reported := false
	for _, d := range plan.Decide(g.members, g.remaining) {
		var err error
		switch {
		case d.Obstacle == nil:
			r := g.newRecord(d, now)
			g.admit(r, d.Fault.Reason)
			err = i.create(ctx, r)
		case !reported && (d.Obstacle.Reason != plan.Unconfirmed || now.Sub(d.Fault.Since) > confirmationTimeout):
			reported, err = true, i.withhold(ctx, g, d, now)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// withhold keeps one record for each group and obstacle, so that a shared outage causes one notification.
func (i *isolator) withhold(ctx context.Context, g *group, d plan.Decision, now time.Time) error {
	for _, r := range i.records {
		if r.Group == g.id && r.Status.Phase == v1alpha1.IsolationWithheld && r.Status.Reason == d.Obstacle.Reason {
			i.progressOf(r).faultyAt = now
			return nil
		}
	}
	r := g.newRecord(d, now)
	r.Status.Phase, r.Status.Reason = v1alpha1.IsolationWithheld, d.Obstacle.Reason
	r.Status.Message = fmt.Sprintf("%s was not isolated, because %s", d.Name, d.Obstacle.Message)
	if err := i.create(ctx, r); err != nil {
		return err
	}
	i.emit(ctx, r)
	return nil
}

func (i *isolator) create(ctx context.Context, r *record.Record) error {
	if err := i.save(ctx, r); err != nil {
		return err
	}
	i.records = append(i.records, r)
	return nil
}

func (g *group) newRecord(d plan.Decision, now time.Time) *record.Record {
	return &record.Record{
		ID: string(uuid.NewUUID()), Namespace: g.namespace, NamespaceUID: g.policy.NamespaceUID, CreatedAt: now, Group: g.id, TargetUID: g.uids[d.Name],
		Spec:   v1alpha1.IsolationSpec{Kind: g.kind, Name: d.Name, Cause: fmt.Sprintf("%.1024s", d.Fault.Cause), State: v1alpha1.IsolationActive},
		Status: v1alpha1.IsolationStatus{Application: g.policy.Application},
	}
}

// admit begins an isolation, and removes its target from the group.
func (g *group) admit(r *record.Record, reason string) {
	r.Group, r.TargetUID, r.DecidedAt, r.Keep = g.id, g.uids[r.Spec.Name], time.Now(), defaultRetention
	r.Status.Phase, r.Status.Reason = v1alpha1.IsolationIsolating, reason
	if g.policy != nil && g.policy.Pods != nil {
		r.Keep, r.Status.Application = g.policy.Pods.Keep, g.policy.Application
	}
	g.members = slices.DeleteFunc(g.members, func(m plan.Member) bool { return m.Name == r.Spec.Name })
}

// decideRequest admits or refuses a user's request. It leaves the record unchanged until the caches are filled.
func (i *isolator) decideRequest(r *record.Record, groups []*group) {
	refuse := func(reason, message string) {
		record.Finish(&r.Status, v1alpha1.IsolationRefused, reason, fmt.Sprintf("%s was not isolated, because %s", r.Spec.Name, message))
	}
	if time.Since(r.CreatedAt) > record.RequestTimeout || r.Spec.State == v1alpha1.IsolationReleased {
		refuse(reasonRequestExpired, fmt.Sprintf("the request was released, or did not reach the agent within %v. Create another one", record.RequestTimeout))
		return
	}
	if r.Spec.Kind == v1alpha1.IsolatePod {
		if why := i.cluster.checkOptIn(r.Namespace, r.NamespaceUID); why != "" {
			refuse(reasonNamespaceNotOptedIn, why)
			return
		}
		if !i.namespaces[r.Namespace].grouped {
			return
		}
	}
	for _, g := range groups {
		index := slices.IndexFunc(g.members, func(m plan.Member) bool { return m.Name == r.Spec.Name })
		if index < 0 || g.kind != r.Spec.Kind || g.namespace != r.Namespace {
			continue
		}
		if obstacle := plan.CheckRemoval(g.members, g.members[index]); obstacle != nil {
			refuse(obstacle.Reason, obstacle.Message)
		} else {
			g.admit(r, reasonIsolationRequested)
		}
		return
	}
	refuse(reasonTargetNotFound, "it does not exist, is not running, or is already isolated. Check its name and cluster")
}

// outOfService returns the UIDs of the isolated pods and nodes, whose labels may not be in the caches yet.
func (i *isolator) outOfService() map[types.UID]bool {
	uids := map[types.UID]bool{}
	for _, r := range i.records {
		if r.OutOfService() {
			uids[r.TargetUID] = true
		}
	}
	return uids
}
