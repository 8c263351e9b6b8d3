package commandset

import (
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// Keys of the hub's records about itself; see proto/raftlog/v1/record.proto.
const (
	RecordsPrefix   = "/tripod.dev/hub/"
	MembersPrefix   = RecordsPrefix + "members/"
	OperatorsPrefix = RecordsPrefix + "operators/"
	AdmissionPrefix = RecordsPrefix + "admissions/"
	SealKey         = RecordsPrefix + "seal"
)

// PutRecord stores one of the hub's records.
func PutRecord(key string, record proto.Message) Op {
	value, err := proto.MarshalOptions{Deterministic: true}.Marshal(record)
	if err != nil {
		return Op{err: fmt.Errorf("cannot encode record %s: %w", key, err)}
	}
	return Put(&pb.PutRequest{Key: []byte(key), Value: value})
}

func DropRecord(key string) Op { return Delete(&pb.DeleteRangeRequest{Key: []byte(key)}) }

const incarnationsPrefix = RecordsPrefix + "incarnations/"

func IncarnationKeyOf(n uint64) string { return fmt.Sprintf("%s%020d", incarnationsPrefix, n) }
