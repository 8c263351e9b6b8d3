package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
)

// A target must not expire keys by itself, however long its mirror is down. It therefore attaches the keys of each source lease
// to a placeholder lease that never expires. A record, attached to the same placeholder, holds the source lease's ID and TTL.
// A promotion moves the keys to a real lease with that ID and TTL.
const (
	placeholderTTL   = 100 * 365 * 24 * 60 * 60
	leaseConcurrency = 64
	leaseRecord      = "id=%x ttl=%d"
	// sweepSize is the least number of placeholders that one sweep examines.
	sweepSize = 64
)

type placeholder struct {
	id          clientv3.LeaseID
	source, ttl int64
}

// leaseTable indexes a target's placeholders. It is not safe for concurrent use.
type leaseTable struct {
	store    Store
	bySource map[int64]placeholder
	sourceOf map[int64]int64
	// created counts the placeholders since the last sweep.
	created int
}

func (s Store) leaseKey(p placeholder) string { return s.Key(fmt.Sprintf("leases/%x", p.source)) }

func (s Store) loadLeases(ctx context.Context, revision int64) (*leaseTable, error) {
	t := &leaseTable{store: s, bySource: map[int64]placeholder{}, sourceOf: map[int64]int64{}}
	start, end := Scope{Prefix: s.Key("leases/")}.Range()
	for more := true; more; {
		r, err := s.get(ctx, start, clientv3.WithRange(end), clientv3.WithRev(revision), clientv3.WithLimit(maxPageKeys))
		if err != nil {
			return nil, fmt.Errorf("cannot read the mirrored leases: %w", err)
		}
		for _, kv := range r.Kvs {
			p := placeholder{id: clientv3.LeaseID(kv.Lease)}
			if _, err := fmt.Sscanf(string(kv.Value), leaseRecord, &p.source, &p.ttl); err != nil {
				return nil, fmt.Errorf("cannot decode the etcd key %s: %w", kv.Key, err)
			}
			t.add(p)
			start = after(kv.Key)
		}
		more = r.More
	}
	return t, nil
}

func (t *leaseTable) add(p placeholder) { t.bySource[p.source], t.sourceOf[int64(p.id)] = p, p.source }

// mirrors reports whether a target key's lease stands for a source key's lease. Both are 0 for keys without a lease.
func (t *leaseTable) mirrors(target, source int64) bool {
	p, found := t.bySource[source]
	return (found || source == 0) && int64(p.id) == target
}

// ensure creates the placeholders that changes need.
func (t *leaseTable) ensure(ctx context.Context, state State, source Store, changes []change) error {
	missing := map[int64]*placeholder{}
	for _, c := range changes {
		if _, found := t.bySource[c.lease]; !found && c.lease != 0 {
			missing[c.lease] = &placeholder{source: c.lease}
		}
	}
	err := concurrently(ctx, slices.Collect(maps.Values(missing)), func(ctx context.Context, p *placeholder) error {
		original, err := source.Client.TimeToLive(ctx, clientv3.LeaseID(p.source))
		if err != nil {
			return err
		}
		if original.GrantedTTL == placeholderTTL {
			// The source is revoking its leases. A mirrored placeholder would become a lease that never expires.
			if current, err := source.Load(ctx); err != nil || !current.IsSource() {
				return cmp.Or(err, ErrNotSource)
			}
		}
		// An expired lease has no TTL. A later revision deletes its keys.
		p.ttl = max(1, original.GrantedTTL)
		return t.store.createPlaceholder(ctx, state, p)
	})
	if err != nil {
		return fmt.Errorf("cannot mirror a lease: %w", err)
	}
	for _, p := range missing {
		t.add(*p)
	}
	t.created += len(missing)
	return nil
}

// createPlaceholder grants the lease, sets p.id, and writes the record.
func (s Store) createPlaceholder(ctx context.Context, state State, p *placeholder) error {
	granted, err := s.Client.Grant(ctx, placeholderTTL)
	if err != nil {
		return err
	}
	p.id = granted.ID
	_, err = s.write(ctx, state, clientv3.OpPut(s.leaseKey(*p), fmt.Sprintf(leaseRecord, p.source, p.ttl), clientv3.WithLease(p.id)))
	return err
}

// sweep removes the placeholders without keys from a random sample, which grows with the rate of new leases.
func (t *leaseTable) sweep(ctx context.Context, state State) error {
	type candidate struct {
		placeholder
		unused bool
	}
	var sample []*candidate
	for _, p := range t.bySource {
		if sample = append(sample, &candidate{placeholder: p}); len(sample) == sweepSize+2*t.created {
			break
		}
	}
	t.created = 0
	err := concurrently(ctx, sample, func(ctx context.Context, c *candidate) error {
		keys, err := t.store.attachedKeys(ctx, c.placeholder)
		if c.unused = err == nil && len(keys) == 0; !c.unused {
			return err
		}
		return t.store.removePlaceholder(ctx, state, c.placeholder)
	})
	for _, c := range sample {
		if c.unused {
			delete(t.bySource, c.source)
			delete(t.sourceOf, int64(c.id))
		}
	}
	return err
}

func (s Store) attachedKeys(ctx context.Context, p placeholder) ([][]byte, error) {
	r, err := s.Client.TimeToLive(ctx, p.id, clientv3.WithAttachedKeys())
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(r.Keys, func(key []byte) bool { return string(key) == s.leaseKey(p) }), nil
}

// removePlaceholder revokes a placeholder that has no keys. A revocation cannot be conditional, so it first deletes the record:
// no later mirror can then find the placeholder and attach a key to it.
func (s Store) removePlaceholder(ctx context.Context, state State, p placeholder) error {
	if _, err := s.write(ctx, state, clientv3.OpDelete(s.leaseKey(p))); err != nil {
		return err
	}
	_, err := s.Client.Revoke(ctx, p.id)
	return err
}

// ActivateLeases gives every mirrored lease its original ID and one full TTL. It can be repeated after a failure.
func (s Store) ActivateLeases(ctx context.Context, state State) error {
	t, err := s.loadLeases(ctx, 0)
	if err != nil {
		return err
	}
	return concurrently(ctx, slices.Collect(maps.Values(t.bySource)), func(ctx context.Context, p placeholder) error {
		if err := s.activate(ctx, state, p); err != nil {
			return fmt.Errorf("cannot activate lease %x: %w", p.source, err)
		}
		return s.removePlaceholder(ctx, state, p)
	})
}

func (s Store) activate(ctx context.Context, state State, p placeholder) error {
	keys, err := s.attachedKeys(ctx, p)
	if err != nil || len(keys) == 0 {
		return err
	}
	id := clientv3.LeaseID(p.source)
	_, err = clientv3.RetryLeaseClient(s.Client).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: p.source, TTL: p.ttl})
	if errors.Is(rpctypes.Error(err), rpctypes.ErrLeaseExist) {
		_, err = s.Client.KeepAliveOnce(ctx, id)
	}
	if err != nil {
		return err
	}
	return s.attach(ctx, state, keys, id)
}

// attach moves keys to a lease, and keeps their values.
func (s Store) attach(ctx context.Context, state State, keys [][]byte, id clientv3.LeaseID) error {
	for chunk := range slices.Chunk(keys, 4*opsPerGroup) {
		var ops []clientv3.Op
		for _, key := range chunk {
			ops = append(ops, clientv3.OpPut(string(key), "", clientv3.WithIgnoreValue(), clientv3.WithLease(id)))
		}
		if _, err := s.write(ctx, state, ops...); err != nil {
			return err
		}
	}
	return nil
}

func concurrently[T any](ctx context.Context, items []T, do func(context.Context, T) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(leaseConcurrency)
	for _, item := range items {
		group.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, requestTimeout)
			defer cancel()
			return do(ctx, item)
		})
	}
	return group.Wait()
}
