package effector

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tripod.dev/tripod/failover/driver"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// batchObserver observes all replicas of a driver in one call, if the driver supports that. A thousand calls
// per second through a socket cost a tenth of a CPU at each end. Only the reconcile loop uses it.
type batchObserver struct {
	effector *Effector
	work     *sync.WaitGroup
	batches  map[driver.ManyObserver]*batch
}

// batch holds the replicas that one driver observes next.
type batch struct {
	roles    []*agentv1.RoleGrant
	inFlight atomic.Bool
}

// maxBatchSize keeps a response far below gRPC's limit of 4 MiB.
const maxBatchSize = 1000

func newBatchObserver(e *Effector, work *sync.WaitGroup) *batchObserver {
	return &batchObserver{e, work, map[driver.ManyObserver]*batch{}}
}

// add adds a role to the next batch. It returns false for a replica that must be observed alone.
func (t *batchObserver) add(role *agentv1.RoleGrant) bool {
	d, err := t.effector.driver(role)
	many, ok := d.(driver.ManyObserver)
	if err != nil || !ok {
		return false
	}
	if t.batches[many] == nil {
		t.batches[many] = &batch{}
	}
	t.batches[many].roles = append(t.batches[many].roles, role)
	return true
}

// observe observes the batch, unless the batch of an earlier tick is still running.
func (t *batchObserver) observe(ctx context.Context) {
	for many, s := range t.batches {
		roles := s.roles
		s.roles = nil
		if len(roles) == 0 {
			continue
		}
		once(&s.inFlight, t.work, func() {
			for some := range slices.Chunk(roles, maxBatchSize) {
				t.observeBatch(ctx, many, some)
			}
		})
	}
}

// observeBatch dates the observations to the start of the call, because a directive may change a replica meanwhile.
func (t *batchObserver) observeBatch(ctx context.Context, many driver.ManyObserver, roles []*agentv1.RoleGrant) {
	datasets := make([]driver.Dataset, 0, len(roles))
	for _, role := range roles {
		datasets = append(datasets, t.effector.dataset(role))
	}
	started := time.Now()
	for i, o := range many.ObserveMany(ctx, datasets) {
		s := t.effector.replica(keyOf(roles[i].GetDataset()))
		if o != nil {
			s.keep(*o, nil, started)
			t.effector.noteWaiting(s)
			continue
		}
		once(&s.observing, t.work, func() { t.effector.observe(ctx, s, roles[i]) })
	}
}
