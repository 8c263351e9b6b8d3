package store

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"tripod.dev/tripod/hub/store/commandset"
	"tripod.dev/tripod/hub/store/datadir"
	"tripod.dev/tripod/hub/store/failpoint"
	"tripod.dev/tripod/hub/store/fsm"
	"tripod.dev/tripod/hub/store/peering"
	"tripod.dev/tripod/hub/store/settings"
	"tripod.dev/tripod/hub/store/storeerr"
)

// These variables have moved.
//
// Deprecated: use the names on the right.
var (
	Points         = failpoint.Points
	ErrBadSnapshot = fsm.ErrBadSnapshot
)

// These types have moved.
//
// Deprecated: use the names on the right.
type (
	Failpoints = failpoint.Failpoints
	Point      = failpoint.Point
	Response   = fsm.Response
)

// These constants have moved.
//
// Deprecated: use the names on the right.
const (
	AfterApply         = failpoint.AfterApply
	AfterCompact       = failpoint.AfterCompact
	AfterDefragment    = failpoint.AfterDefragment
	AfterLogAppend     = failpoint.AfterLogAppend
	AfterLogSync       = failpoint.AfterLogSync
	AfterRestore       = failpoint.AfterRestore
	AfterSnapshotSave  = failpoint.AfterSnapshotSave
	AfterWatchSend     = failpoint.AfterWatchSend
	BeforeApply        = failpoint.BeforeApply
	BeforeCommit       = failpoint.BeforeCommit
	BeforeCompact      = failpoint.BeforeCompact
	BeforeDefragment   = failpoint.BeforeDefragment
	BeforeLogAppend    = failpoint.BeforeLogAppend
	BeforeLogSync      = failpoint.BeforeLogSync
	BeforeRestore      = failpoint.BeforeRestore
	BeforeSnapshotSave = failpoint.BeforeSnapshotSave
	BeforeWatchSend    = failpoint.BeforeWatchSend
	DuringRestore      = failpoint.DuringRestore
	DuringSnapshotSave = failpoint.DuringSnapshotSave
	ConnectionWindow   = peering.ConnectionWindow
	StreamWindow       = peering.StreamWindow
	DefaultQuota       = settings.DefaultQuota
)

// Compact has moved.
//
// Deprecated: use commandset.Compact.
func Compact(r *pb.CompactionRequest) Op {
	return commandset.Compact(r)
}

// Delete has moved.
//
// Deprecated: use commandset.Delete.
func Delete(r *pb.DeleteRangeRequest) Op {
	return commandset.Delete(r)
}

// LeaseGrant has moved.
//
// Deprecated: use commandset.LeaseGrant.
func LeaseGrant(r *pb.LeaseGrantRequest) Op {
	return commandset.LeaseGrant(r)
}

// LeaseRevoke has moved.
//
// Deprecated: use commandset.LeaseRevoke.
func LeaseRevoke(r *pb.LeaseRevokeRequest) Op {
	return commandset.LeaseRevoke(r)
}

// Put has moved.
//
// Deprecated: use commandset.Put.
func Put(r *pb.PutRequest) Op {
	return commandset.Put(r)
}

// Txn has moved.
//
// Deprecated: use commandset.Txn.
func Txn(r *pb.TxnRequest) Op {
	return commandset.Txn(r)
}

// BackUp has moved.
//
// Deprecated: use datadir.BackUp.
func BackUp(dataDir, file string) (err error) {
	return datadir.BackUp(dataDir, file)
}

// LAN has moved.
//
// Deprecated: use settings.LAN.
func LAN() Timing {
	return settings.LAN()
}

// WAN has moved.
//
// Deprecated: use settings.WAN.
func WAN() Timing {
	return settings.WAN()
}

// Status has moved.
//
// Deprecated: use storeerr.Status.
func Status(err error) error {
	return storeerr.Status(err)
}
