package postgresql

import (
	"context"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/failover/guard/postgresql/internal/walserver"
	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/internal/retry"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// A standby that starts while a transaction with more than 64 subtransactions is open cannot build a
// snapshot. It replays, streams and acknowledges WAL, and it can be promoted. But it refuses all connections,
// including those of other standbys, until that transaction ends, which never happens if the primary is lost.
// So the guard reports such a standby's position, and serves its WAL during a failover.

const unqueryablePoll = 50 * time.Millisecond

// unqueryable implements guard.Unqueryable.
type unqueryable struct {
	*place
	state atomic.Pointer[agentv1.UnqueryableStandby]
	// stopServing is nil while no WAL is served.
	stopServing func()
}

func (u *unqueryable) State() *agentv1.UnqueryableStandby { return u.state.Load() }

// begin reports a running standby. watch keeps that report current, and withdraws it when the
// standby accepts connections or ctx ends.
func (u *unqueryable) begin(ctx context.Context, postmaster *process.Process, recovery *recoveryLog) (watch func(context.Context), _ error) {
	onDisk, err := u.walOnDisk(ctx)
	if err != nil {
		return nil, err
	}
	end, timeline := onDisk.End, onDisk.Timeline
	observe := func() *agentv1.UnqueryableStandby {
		streaming, flushed, receiving := recovery.receiver()
		if flushed > end {
			end, timeline = flushed, receiving
		}
		return &agentv1.UnqueryableStandby{Position: end.String(), Timeline: timeline, Streaming: streaming}
	}
	reported := observe()
	u.state.Store(reported)
	return func(ctx context.Context) {
		// The swaps fail if ServeWAL or a later start has taken over the report.
		defer func() { u.state.CompareAndSwap(reported, nil) }()
		for retry.Sleep(ctx, unqueryablePoll) == nil {
			next := observe()
			if ready, _ := u.acceptsConnections(postmaster.Pid); ready || !u.state.CompareAndSwap(reported, next) {
				return
			}
			reported = next
		}
	}, nil
}

// walOnDisk finds the end of the last complete record, and makes the WAL up to there durable. Unlike
// Position, it fails rather than return too little, because a failover compares the result.
func (p *programs) walOnDisk(ctx context.Context) (walserver.WAL, error) {
	c, err := p.control(ctx)
	if err != nil {
		return walserver.WAL{}, err
	}
	history, err := p.history(ctx, c)
	if err != nil {
		return walserver.WAL{}, err
	}
	parent, _ := history.Parent()
	w := walserver.WAL{Directory: p.data("pg_wal"), SystemID: c.system, Timeline: history.Current, End: max(c.redo, c.recovered, parent.LSN)}
	stats, err := p.readLog(ctx, w.Timeline, w.End)
	if stats != nil {
		w.End = max(w.End, stats.end)
	}
	var sizeErr error
	w.SegmentSize, sizeErr = strconv.ParseInt(c.fields["Bytes per WAL segment"], 10, 64)
	if err := errors.Join(err, sizeErr); err != nil {
		return w, fmt.Errorf("cannot find the end of the standby's WAL: %w", err)
	}
	// The WAL receiver syncs each earlier segment before it opens the next.
	last, err := nofollow.Open(w.Segment(w.End - wal.LSN(1)))
	if errors.Is(err, fs.ErrNotExist) {
		return w, nil // no record has arrived on this timeline
	} else if err != nil {
		return w, err
	}
	return w, errors.Join(last.Sync(), last.Close())
}

func (u *unqueryable) ServeWAL(ctx context.Context) error {
	onDisk, err := u.walOnDisk(ctx)
	if err != nil {
		return err
	}
	certificate, err := tls.LoadX509KeyPair(u.served(), u.served())
	if err != nil {
		return fmt.Errorf("cannot load the database's certificate to serve its WAL: %w", err)
	}
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", ":"+strconv.Itoa(u.cfg.Port))
	if err != nil {
		return fmt.Errorf("cannot serve the standby's WAL on the database's port: %w", err)
	}
	server := walserver.Server{WAL: onDisk, Certificate: certificate, User: ReplicationUser, Authenticate: u.isReplicationPassword}
	serving, cancel := context.WithCancel(context.WithoutCancel(ctx))
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		server.Run(serving, listener)
	}()
	u.stopServing = func() { cancel(); <-ended }
	u.state.Store(&agentv1.UnqueryableStandby{Position: onDisk.End.String(), Timeline: onDisk.Timeline, ServingWal: true})
	return nil
}

func (u *unqueryable) StopServingWAL() {
	if u.stopServing != nil {
		u.state.Store(nil)
		u.stopServing()
		u.stopServing = nil
	}
}

// isReplicationPassword accepts the Secret's password, and the last one that the primary accepted. They differ during a rotation.
func (p *volumeFiles) isReplicationPassword(password string) bool {
	inUse, _ := nofollow.ReadFile(p.passfile())
	wanted, err := p.secret("replication-password")
	return subtle.ConstantTimeCompare([]byte(passLine(password)), inUse) == 1 ||
		err == nil && subtle.ConstantTimeCompare([]byte(password), []byte(wanted)) == 1
}
