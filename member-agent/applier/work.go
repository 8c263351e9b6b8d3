package applier

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"tripod.dev/tripod/internal/controller/workloop"
	"tripod.dev/tripod/internal/retry/backoff"
	"tripod.dev/tripod/syncer/fair"
)

// errNoKind: the cluster's API server does not serve the kind.
var errNoKind = errors.New("the cluster does not serve this kind of object. Install its CRD in the cluster, or add the CRD to a Placement")

// workers is how many objects are worked on at once. Nothing else bounds the rate of requests:
// the cluster's own flow control knows better what it can take.
const workers = 8

// newQueue lets namespaces take turns.
func newQueue() *workloop.Queue[identity] {
	retry := backoff.Exponential{Initial: 200 * time.Millisecond, Max: 30 * time.Second}
	return workloop.NewOrdered("applier", retry, fair.New(func(id identity) string { return id.namespace }))
}

// reconcile brings one object to its desired state.
func (a *Applier) reconcile(ctx context.Context, id identity) error {
	a.mu.Lock()
	o, wanted := a.ledger.orders[id]
	active, settled, fleet := a.active, a.settledLocked(id, o), a.ledger.fleet
	a.mu.Unlock()
	if !wanted || !active {
		return nil
	}
	again := false
	switch {
	case settled:
	case o.tombstone != "":
		again = a.bury(ctx, id, o, fleet)
	case o.manifest != nil:
		again = a.place(ctx, id, o, fleet)
	default:
		again = a.lookAfter(ctx, id, o, fleet)
	}
	a.lookedAt(id)
	if again {
		return workloop.ErrRetry
	}
	return nil
}

// lookedAt notes that an object has been tried since this replica became active.
func (a *Applier) lookedAt(id identity) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.unseen[id] {
		delete(a.unseen, id)
		a.touchLocked()
	}
}

// note records an outcome unless a newer order has come meanwhile.
func (a *Applier) note(id identity, o order, now outcome) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if current, wanted := a.ledger.orders[id]; !wanted || !current.same(o) {
		return
	}
	if !a.outcomes[id].equal(now) {
		a.touchLocked(id)
	}
	if last := a.outcomes[id].object; now.object.GetPodUpdate() != nil && now.object.GetHealthy() && !last.GetHealthy() {
		a.flushLocked() // A release waits for this report.
	}
	a.outcomes[id] = now
	if now.applied != nil {
		a.queueDependentsLocked(id)
	}
	if now.optedOut {
		a.RecheckPodUpdates(id.namespace)
	}
}

// rank orders kinds so that what others need comes first. A wrong order costs a
// retry, nothing more.
var rank = map[string]int{
	"CustomResourceDefinition": 1, "Namespace": 2, "ServiceAccount": 3, "Role": 4, "ClusterRole": 4,
	"RoleBinding": 5, "ClusterRoleBinding": 5, "Secret": 6, "ConfigMap": 6, "PersistentVolumeClaim": 7, "Service": 8,
	"PriorityClass": 2, "StorageClass": 2, "RuntimeClass": 2, "IngressClass": 2, "ResourceQuota": 3, "LimitRange": 3,
	"APIService": 10, "MutatingWebhookConfiguration": 10, "ValidatingWebhookConfiguration": 10,
}

func inOrder(ids []identity) []identity {
	order := func(id identity) int {
		if r, ok := rank[id.kind]; ok {
			return r
		}
		return 9
	}
	slices.SortFunc(ids, func(a, b identity) int {
		return cmp.Or(cmp.Compare(order(a), order(b)), cmp.Compare(a.kind, b.kind),
			cmp.Compare(a.namespace, b.namespace), cmp.Compare(a.name, b.name))
	})
	return ids
}
