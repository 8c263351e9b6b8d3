package storeerr

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	etcderrors "go.etcd.io/etcd/server/v3/etcdserver/errors"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Errors of the store. Where etcd has one for the case it is etcd's, so that
// etcd's clients treat it as they know it.
var (
	// ErrNotLeader: this member does not lead; nothing was proposed.
	ErrNotLeader = etcderrors.ErrNotLeader
	// ErrNoLeader: no leader was found in time; nothing was proposed.
	ErrNoLeader = etcderrors.ErrNoLeader
	// ErrOutcomeUnknown: the leader was lost while the command was under way. It
	// may or may not be committed; only the caller can tell whether to repeat it.
	ErrOutcomeUnknown = etcderrors.ErrTimeoutDueToLeaderFail
	// ErrTimeout: no answer in time. A write may or may not be committed.
	ErrTimeout = etcderrors.ErrTimeout
	// ErrTooLarge: the command is over MaxRequestBytes.
	ErrTooLarge = etcderrors.ErrRequestTooLarge
	// ErrStopped: this member is shutting down.
	ErrStopped = etcderrors.ErrStopped
	// ErrHalted: this member has stopped applying; see the error of Run.
	ErrHalted = errors.New("this hub member's database has stopped applying writes after an error. See the member's log for the cause")
	// ErrLeftBehind is matched by the error of a member whose hub was recovered or
	// restored without it (docs/safety.md#loss-of-quorum): it is read-only for good.
	ErrLeftBehind = errors.New("the hub was recovered or restored without this member, whose data is obsolete")
	// ErrNoSpace: the database is over its quota, or an alarm says so. The error
	// that names a full disk matches it too.
	ErrNoSpace = etcderrors.ErrNoSpace
)

var statusOf = map[error]error{
	mvcc.ErrCompacted: rpctypes.ErrGRPCCompacted,
	mvcc.ErrFutureRev: rpctypes.ErrGRPCFutureRev,

	lease.ErrLeaseNotFound:    rpctypes.ErrGRPCLeaseNotFound,
	lease.ErrLeaseExists:      rpctypes.ErrGRPCLeaseExist,
	lease.ErrLeaseTTLTooLarge: rpctypes.ErrGRPCLeaseTTLTooLarge,

	etcderrors.ErrRequestTooLarge:            rpctypes.ErrGRPCRequestTooLarge,
	etcderrors.ErrTooManyRequests:            rpctypes.ErrTooManyRequests,
	etcderrors.ErrNoLeader:                   rpctypes.ErrGRPCNoLeader,
	etcderrors.ErrNotLeader:                  rpctypes.ErrGRPCNotLeader,
	etcderrors.ErrLeaderChanged:              rpctypes.ErrGRPCLeaderChanged,
	etcderrors.ErrStopped:                    rpctypes.ErrGRPCStopped,
	etcderrors.ErrTimeout:                    rpctypes.ErrGRPCTimeout,
	etcderrors.ErrTimeoutDueToLeaderFail:     rpctypes.ErrGRPCTimeoutDueToLeaderFail,
	etcderrors.ErrTimeoutDueToConnectionLost: rpctypes.ErrGRPCTimeoutDueToConnectionLost,
	etcderrors.ErrTimeoutWaitAppliedIndex:    rpctypes.ErrGRPCTimeoutWaitAppliedIndex,
	etcderrors.ErrUnhealthy:                  rpctypes.ErrGRPCUnhealthy,
	etcderrors.ErrKeyNotFound:                rpctypes.ErrGRPCKeyNotFound,
	etcderrors.ErrNoSpace:                    rpctypes.ErrGRPCNoSpace,
	etcderrors.ErrCorrupt:                    rpctypes.ErrGRPCCorrupt,
	etcderrors.ErrBadLeaderTransferee:        rpctypes.ErrGRPCBadLeaderTransferee,
}

// Status turns an error of this package into the gRPC status that etcd's
// clients expect. Statuses and context errors pass unchanged.
func Status(err error) error {
	if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	if s, ok := statusOf[err]; ok {
		return s
	}
	if _, ok := status.FromError(err); ok {
		return err
	}
	if errors.Is(err, ErrLeftBehind) {
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	if errors.Is(err, ErrBusy) {
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	var full *NoSpaceError
	if errors.As(err, &full) {
		return status.Error(codes.ResourceExhausted, "etcdserver: mvcc: database space exceeded: "+full.Error())
	}
	return status.Error(codes.Unknown, err.Error())
}

// ErrBusy says that the database file of this member is being copied or rewritten.
var ErrBusy = errors.New(
	"this hub member's database is busy with another maintenance task (backup, snapshot or defragmentation). Try again later")

type NoSpaceError struct {
	Path          string
	Free, Reserve uint64
}

func (e *NoSpaceError) Error() string {
	return fmt.Sprintf("the hub member is low on disk space under %s (%d MiB free, %d MiB must stay free). No data is lost. To allow writes again, "+
		"free some space or expand the volume",
		e.Path, e.Free>>20, e.Reserve>>20)
}

func (e *NoSpaceError) Is(target error) bool { return target == ErrNoSpace }

// StartAfresh is the remedy for a member whose own data cannot be trusted.
const StartAfresh = "remove this member's data directory and let it catch up from the others, or restore a backup"

// OfContext tells the caller's own cancellation from the store's time-out.
func OfContext(ctx context.Context) error {
	if cause := context.Cause(ctx); errors.Is(cause, ErrTimeout) {
		return ErrTimeout
	}
	return ctx.Err()
}

// ErrStartAgain is matched by the error of Run when a new Store is to be made at once on
// the same Config: this member's data are not to be used any more, and the other members
// fill it again.
var ErrStartAgain = errors.New("this hub member will restart with an empty database and resynchronize from the other members automatically")

// HowToRejoin is the next step after ErrLeftBehind.
const HowToRejoin = "Add the member again with tripodctl region return or tripodctl hub add. It then saves its data, and rejoins"
