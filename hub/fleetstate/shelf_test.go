package fleetstate

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/store"
	"tripod.dev/tripod/hub/store/commandset"
	"tripod.dev/tripod/hub/store/storetest"
)

type countingStore struct {
	*store.Store
	ranges int
}

func (s *countingStore) Range(ctx context.Context, prefix string) ([]mvccpb.KeyValue, int64, error) {
	s.ranges++
	return s.Store.Range(ctx, prefix)
}

func (*countingStore) Decrypt(_ context.Context, kv mvccpb.KeyValue) ([]byte, error) {
	return kv.Value, nil
}

func randomWrite(random *rand.Rand) *pb.RequestOp {
	name := fmt.Sprint(random.IntN(12))
	key := []byte(DefaultPrefix + []string{"datasets/", "datasets/", "recoveryruns/"}[random.IntN(3)] + name)
	if random.IntN(4) == 0 { // For the name 1, this also deletes 10 and 11.
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: key, RangeEnd: append(slices.Clone(key), 0xff)}}}
	}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: fmt.Appendf(nil, `{"metadata":{"name":%q}}`, name)}}}
}

// Grants are computed from these objects, so a missed change could let two primaries run.
func TestDatasetsEqualTheStoreAfterRandomWritesAndCompactions(t *testing.T) {
	reader := &countingStore{Store: storetest.Start(t, 1, nil).Leader().Store}
	committed, random, compactions := NewCommitted(reader, DefaultPrefix, Monotonic(), nil), rand.New(rand.NewPCG(1, 2)), 0
	propose := func(op commandset.Op) {
		if _, err := reader.Propose(t.Context(), op); err != nil {
			t.Fatal(err)
		}
	}
	for step := range 150 {
		before := reader.Revision()
		for range 1 + random.IntN(3) {
			propose(commandset.Txn(&pb.TxnRequest{Success: []*pb.RequestOp{randomWrite(random), randomWrite(random)}}))
		}
		if random.IntN(8) == 0 && reader.Revision() > before {
			propose(commandset.Compact(&pb.CompactionRequest{Revision: reader.Revision()}))
			compactions++
		}
		datasets, revision, err := committed.Datasets(t.Context())
		kvs, stored, _ := reader.Store.Range(t.Context(), DefaultPrefix+"datasets/")
		if err != nil || revision != stored || !slices.EqualFunc(datasets, kvs, func(d *v1alpha1.Dataset, kv mvccpb.KeyValue) bool {
			return DefaultPrefix+"datasets/"+d.Name == string(kv.Key) && d.ResourceVersion == fmt.Sprint(kv.ModRevision)
		}) {
			t.Fatalf("in step %d, the %d datasets of revision %d differ from the store's %d of revision %d: %v", step, len(datasets), revision, len(kvs), stored, err)
		}
	}
	if compactions == 0 || reader.ranges != 1+compactions {
		t.Errorf("all datasets were read %d times, want once and after each of %d compactions", reader.ranges, compactions)
	}
}
